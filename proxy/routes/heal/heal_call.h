/* heal_call.h - runs one of the scripts heal_*.lua on a server, and reads its reply. Healing uses
 * these scripts to repair the writes that a rack of Redis servers has missed.
 *
 * A script is normally sent by its digest (EVALSHA). If the server does not have the script, its
 * text is sent.
 *
 * A node is a proxy that runs as Dynomite, in front of its own server. A node reaches another
 * node's server only through that other node. So a script call may pass through another node. It
 * does not matter which version the other node runs.
 *
 * Threads:   the worker's own.
 * Ownership: a call holds a reference to its server (heal_server.users), and frees itself after its
 *            callback.
 * Errors:    the callback gets them.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H

#include "proxy/routes/heal/healer.h"

/* A command that asks another node whether it runs healing. It is sent to that node's peer port. A
 * node that runs healing answers +OK, and then polls all servers once for their state of healing.
 * Any other node answers with an error. */
#define HEAL_QUESTION "twinring_heals"

/* The dummy key of each call of heal_check.lua, the script that reads and dumps keys. When a node
 * sees this key, it forwards the script on a separate connection (LANE_LOOK), so that slow dumps do
 * not delay clients. */
#define HEAL_CHECK_KEY "twinring-look"

struct heal_args {
	struct scratch text;
	uint32_t count;
};

void heal_arg(struct heal_args *args, struct slice word);
void heal_arg_number(struct heal_args *args, uint64_t number);
/* Append a unique id, which differs from that of every other call in any worker. */
void heal_arg_unique(struct heal_args *args, struct healer *h);

struct heal_reply {
	struct heal_server *server;
	struct slice bytes; /* valid during the callback */
	bool is_good;
	bool is_refused; /* the server works, but answers with an error */
};

typedef void heal_reply_fn(void *ctx, const struct heal_reply *reply);

/* Run `script` on the server `s`, whose `dest` must not be NULL. Takes ownership of the contents of
 * `args`. `fn` is called later, exactly once, unless it is NULL. */
void heal_call(struct heal_server *s, const char *script, struct heal_args *args, heal_reply_fn *fn,
	       void *ctx);
/* Like heal_call(), but sends HEAL_QUESTION. */
void heal_ask_node(struct heal_server *s, heal_reply_fn *fn, void *ctx);
/* Add one operation to the arguments of heal_clear.lua. That script's comments list the values of
 * `what`. If the operation concerns no rack, pass HEAL_RACKS_MAX as `rack`. */
void heal_arg_clear(struct heal_args *args, struct healer *h, const char *what, uint32_t rack,
		    struct slice key, struct slice value);
/* Log a warning about a server's reply or a key, at most every 10 s. */
void heal_warn(const struct heal_server *s, const char *what, struct slice said);

/* Read the next element of an array reply, and advance `*elements`. If the element is missing or
 * has another type, the result is a NULL slice or 0. */
struct slice heal_next_text(struct slice *elements);
uint64_t heal_next_number(struct slice *elements);
struct slice heal_next_elements(struct slice *elements);
/* Copy `text` to the string `to`, which has `room` bytes. A longer text is cut off. */
void heal_keep_text(char *to, size_t room, struct slice text);

#endif

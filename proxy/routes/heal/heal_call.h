/* heal_call.h - runs one of the scripts heal_*.lua on a server, and reads its reply.
 *
 * A script is sent by its digest, and as text only if the server does not have it. Calls also work
 * if the server is behind another node's proxy, whatever the version of that proxy.
 *
 * Threads:   the worker's own.
 * Ownership: a call counts in heal_server.users, and frees itself after its callback.
 * Errors:    the callback gets them.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H

#include "proxy/routes/heal/healer.h"

/* Asks another node whether it heals. It is sent to the port on which that node serves other nodes.
 * A node that heals answers +OK, and then polls all servers once. */
#define HEAL_QUESTION "twinring_heals"

/* The dummy key of each call of heal_look.lua. A node that sees this key forwards the script on
 * LANE_LOOK, a separate connection, so that slow dumps do not delay clients. */
#define HEAL_LOOK_KEY "twinring-look"

struct heal_args {
	struct scratch text;
	uint32_t count;
};

void heal_arg(struct heal_args *args, struct slice word);
void heal_arg_number(struct heal_args *args, uint64_t number);
/* Append a text that is unique to this call. */
void heal_arg_unique(struct heal_args *args, struct healer *h);

struct heal_reply {
	struct heal_server *server;
	struct slice bytes; /* valid during the callback */
	bool is_good;
	bool is_refused; /* the server works, but answers with an error */
};

typedef void heal_reply_fn(void *ctx, const struct heal_reply *reply);

/* Frees `args`. s->dest must not be NULL. `fn` may be NULL; else it is called later, exactly
 * once. */
void heal_call(struct heal_server *s, const char *script, struct heal_args *args, heal_reply_fn *fn,
	       void *ctx);
/* Like heal_call(), but sends HEAL_QUESTION. */
void heal_ask_node(struct heal_server *s, heal_reply_fn *fn, void *ctx);
/* Add one change to the arguments of heal_clear.lua. For no rack, pass HEAL_RACKS_MAX. */
void heal_arg_clear(struct heal_args *args, struct healer *h, const char *what, uint32_t rack,
		    struct slice key, struct slice value);
/* Log a warning about a server's reply or a key, at most every 10 s. */
void heal_warn(const struct heal_server *s, const char *what, struct slice said);

/* Read the next element of a reply. If it is missing or has another type, the result is a NULL
 * slice or 0. */
struct slice heal_next_text(struct slice *elements);
uint64_t heal_next_number(struct slice *elements);
struct slice heal_next_elements(struct slice *elements);
/* Copy as much of a text as fits. */
void heal_keep_text(char *to, size_t room, struct slice text);

#endif

/* heal_call.h - run one of the scripts heal_*.lua at a server, and read its reply.
 *
 * A script goes by its digest, and as text only if the server lacks it. It passes a node's proxy of
 * any version.
 *
 * Threads:   the worker's own.
 * Ownership: a call is one of its server's `users`, and frees itself after its callback.
 * Errors:    the callback gets them.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H

#include "proxy/routes/heal/healer.h"

/* A node that heals answers this command with +OK at its port for other nodes, and polls all
 * stores once. */
#define HEAL_QUESTION "twinring_heals"

/* The key of heal_look.lua. By it, another node knows that the script belongs on LANE_LOOK. */
#define HEAL_LOOK_KEY "twinring-look"

struct heal_args {
	struct scratch text;
	uint32_t count;
};

void heal_arg(struct heal_args *args, struct slice word);
void heal_arg_number(struct heal_args *args, uint64_t number);
/* A text that no other call has. */
void heal_arg_unique(struct heal_args *args, struct healer *h);

struct heal_reply {
	struct heal_server *server;
	struct slice bytes; /* good during the callback */
	bool is_good;
	bool is_refused; /* the server works, but answers with an error */
};

typedef void heal_reply_fn(void *ctx, const struct heal_reply *reply);

/* Frees `args`. `s` has a destination. `fn` comes later, exactly once; it may be NULL. */
void heal_call(struct heal_server *s, const char *script, struct heal_args *args, heal_reply_fn *fn,
	       void *ctx);
/* The same for HEAL_QUESTION. */
void heal_ask_node(struct heal_server *s, heal_reply_fn *fn, void *ctx);
/* Add one change to the arguments of heal_clear.lua. `rack` HEAL_RACKS_MAX: none. */
void heal_arg_clear(struct heal_args *args, struct healer *h, const char *what, uint32_t rack,
		    struct slice key, struct slice value);
/* Warn of what a server has said, or of a key, but not more often than every 10 s. */
void heal_warn(const struct heal_server *s, const char *what, struct slice said);

/* The next of such elements. p is NULL, or the number 0, if it is missing or of another type. */
struct slice heal_next_text(struct slice *elements);
uint64_t heal_next_number(struct slice *elements);
struct slice heal_next_elements(struct slice *elements);
/* Copy as much of a text as fits. */
void heal_keep_text(char *to, size_t room, struct slice text);

#endif

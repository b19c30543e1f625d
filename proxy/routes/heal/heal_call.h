/* heal_call.h - run one of the scripts heal_*.lua at a server, and read its reply.
 *
 * A call takes the connection that clients' writes take, so it stays behind them. It also passes a
 * node's proxy of any version.
 *
 * Threads:   the worker's own.
 * Ownership: a call is one of its server's `users`, and frees itself after its callback.
 * Errors:    the callback gets them.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CALL_H

#include "proxy/routes/heal/healer.h"

struct heal_args {
	struct scratch text;
	uint32_t count;
};

void heal_arg(struct heal_args *args, struct slice word);

struct heal_reply {
	struct heal_server *server;
	struct slice bytes; /* good during the callback */
	bool is_good;
	bool is_refused; /* the server works, but does not run the script */
};

typedef void heal_reply_fn(void *ctx, const struct heal_reply *reply);

/* Which of a server's connections a request takes. */
struct heal_lane {
	uint32_t lane;
	uint8_t dialect;
	bool is_straight; /* it must not overtake the writes that a forwarder has */
};

/* Frees `args`. `s` has a destination. `lane` NULL: any. `fn` comes later, exactly once. */
void heal_call(struct heal_server *s, const char *script, struct heal_args *args,
	       const struct heal_lane *lane, heal_reply_fn *fn, void *ctx);
/* The same for a whole command. An error of the command itself is a good reply. */
void heal_command(struct heal_server *s, const struct op_info *info, struct slice command,
		  const struct heal_lane *lane, heal_reply_fn *fn, void *ctx);
/* Warn of a server's error, but not more often than every 10 s. */
void heal_warn(const struct heal_server *s, const char *what, struct slice error);

/* The next of such elements. p is NULL, or the number 0, if it is missing or of another type. */
struct slice heal_next_text(struct slice *elements);
uint64_t heal_next_number(struct slice *elements);
struct slice heal_next_elements(struct slice *elements);
/* Copy as much of a text as fits. */
void heal_keep_text(char *to, size_t room, struct slice text);

#endif

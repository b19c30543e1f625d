/* exchange.h - sends fixed commands to several Redis servers or Sentinels, and collects the
 * replies.
 *
 * Threads:   one; exchanges_run() blocks.
 * Ownership: everything is in the arena. Pools and logins are borrowed.
 * Errors:    printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_SENTINEL_EXCHANGE_H
#define TWINRING_AGENT_CTL_SENTINEL_EXCHANGE_H

#include "common/base/arena.h"
#include "common/client/server_round.h"

struct exchange_command {
	struct slice request;
	struct slice reply; /* whole; it may be an error */
};

struct exchange {
	const char *address;
	const struct server_spec *server; /* NULL for a Sentinel */
	struct server_peer peer;
	struct {
		struct exchange_command *items;
		size_t count;
	} commands;

	/* Private. */
	struct arena *a;
	struct round_call call;
	size_t reply_count;
};

struct exchanges {
	struct exchange *items;
	size_t count;
};

/* An exchange without commands. */
struct exchange exchange_with(struct arena *a, const struct endpoint *endpoint,
			      const struct server_login *login);
/* One for each instance of the pool's servers with replicas, in the order of the spec. */
struct exchanges exchanges_with_instances(struct arena *a, const struct pool_spec *pool);

/* NULL ends `words`. */
void exchange_add_strings(struct exchange *e, const char *const *words);
/* exchange_add(e, "CLIENT", "LIST") */
#define exchange_add(e, ...) exchange_add_strings(e, RESP_STRINGS(__VA_ARGS__))

/* Sends the commands that have no reply yet. False: a peer has not answered all of them. */
bool exchanges_run(struct exchanges all);
/* The reply to the last command. */
struct slice exchange_reply(const struct exchange *e);
/* Prints the first error reply, and returns true if there is one. */
bool exchange_is_refused(const struct exchange *e, const char *what);

#endif

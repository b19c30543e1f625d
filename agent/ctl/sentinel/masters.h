/* masters.h - the masters that Sentinels or Sentinel listeners name, and the pool of each.
 *
 * Threads:   one; calls block.
 * Ownership: results are in the arena.
 * Errors:    printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_SENTINEL_MASTERS_H
#define TWINRING_AGENT_CTL_SENTINEL_MASTERS_H

#include "agent/ctl/ctl.h"
#include "agent/ctl/sentinel/exchange.h"

struct named_master {
	const char *name;
	const char *sentinel; /* the address that has named this master */
	const char *address;
	const char *process; /* the run_id; "" if the Sentinel has not reached the master */
	const char *pool;    /* "" unless a Sentinel listener has named this master */
	bool is_down;
};

struct named_masters {
	struct named_master *items;
	size_t count;
};

/* False: one of `sentinels` does not answer, or refuses. */
bool masters_ask(struct arena *a, struct exchanges sentinels, struct named_masters *out);
/* The pool that has a server with the master's name, and lists the master among that server's
 * instances. NULL: there is none. */
const char *masters_find_pool(const struct named_master *m, const struct pool_views *views);
/* True if each of `sentinels` is a listener that sends the pool's clients to a working proxy. */
bool masters_lead_to(struct named_masters masters, struct exchanges sentinels, const char *pool);

#endif

/* lease.h - renews the leases of this host's proxies, for as long as the tree confirms that their
 * topology is current.
 *
 * A topology is the configuration of pools and routes that the agent sends to a proxy. A lease
 * tells the proxy for how long it may assume that its topology is current.
 *
 * Threads:   the event loop's thread.
 * Ownership: borrows the follower. Free the store (the connection to the tree) before this struct,
 *            because freeing the store runs the callbacks of requests in flight.
 * Errors:    if the tree does not answer, the leases expire.
 */
#ifndef TWINRING_AGENT_FOLLOW_LEASE_H
#define TWINRING_AGENT_FOLLOW_LEASE_H

#include "agent/follow/follower.h"

enum { LEASE_MS = 60000 }; /* the length of a lease while no pool is in transition */

/* The owner sets the first three fields and leaves the others zero. */
struct lease {
	const struct follower *host;
	void (*on_answer)(void *ctx); /* called when lease_confirm() has succeeded or failed */
	void *ctx;
	struct io_timer timer;
	bool asking;
	uint64_t asking_us; /* when the pending request was sent, by clock_boot_us() */
	uint64_t asked_us;  /* when the last answered request was sent, by clock_boot_us() */
	/* When the answer to that request came, by clock_now_us(); 0 if there is no valid
	 * answer. */
	uint64_t synced_us;
};

/* From now on a timer calls lease_confirm(). */
void lease_start(struct lease *l, struct io_loop *loop);
void lease_stop(struct lease *l);
/* Asks the tree now whether what this agent has read is still current. */
void lease_confirm(struct lease *l);
/* Gives the proxies a lease, if the tree has answered lease_confirm() and this agent's copy of the
 * tree is current. During a transition, the copy counts as current only if the agent has read it
 * after that answer. */
void lease_renew(struct lease *l);

#endif

/* lease.h - renews the leases of this host's proxies for as long as the tree confirms their
 * topology.
 *
 * A lease tells a proxy for how long it may assume that its topology is current.
 *
 * Threads:   the loop's.
 * Ownership: borrows the follower. Free the store first, because that calls the callbacks of
 *            requests in flight.
 * Errors:    without an answer the leases run out.
 */
#ifndef TWINRING_AGENT_FOLLOW_LEASE_H
#define TWINRING_AGENT_FOLLOW_LEASE_H

#include "agent/follow/follower.h"

enum { LEASE_MS = 60000 }; /* while no pool is in transition */

/* The owner sets the first three fields and leaves the others zero. */
struct lease {
	const struct follower *host;
	void (*on_answer)(void *ctx); /* lease_confirm() has succeeded or failed */
	void *ctx;
	struct io_timer timer;
	bool asking;
	uint64_t asking_us; /* when the pending request was sent, by clock_boot_us() */
	uint64_t asked_us;  /* when the last answered request was sent, by clock_boot_us() */
	/* when its answer came, by clock_now_us(); 0: there is no valid answer */
	uint64_t synced_us;
};

/* From now on a timer calls lease_confirm(). */
void lease_start(struct lease *l, struct io_loop *loop);
void lease_stop(struct lease *l);
/* Asks the tree now whether this agent's view is current. */
void lease_confirm(struct lease *l);
/* Gives the proxies a lease, if the last answer and the last reading of the tree allow it. */
void lease_renew(struct lease *l);

#endif

/* registration.h - reports in the tree which topology this host's proxies use.
 *
 * The agent's registration is its node agents/ID. A pool's state changes in steps, such as the
 * phases of a transition. The agent acknowledges each step by writing a node under
 * pools/POOL/barrier/. The coordinator waits for these acknowledgements before it takes the next
 * step.
 *
 * Threads:   the agent's loop.
 * Ownership: borrows the follower.
 * Errors:    none; host->keeper repeats writes to the tree that fail.
 */
#ifndef TWINRING_AGENT_FOLLOW_REGISTRATION_H
#define TWINRING_AGENT_FOLLOW_REGISTRATION_H

#include "agent/follow/dead_proxies.h"
#include "agent/follow/follower.h"
#include "agent/follow/host_clusters.h"
#include "agent/follow/host_faults.h"
#include "agent/follow/host_slowness.h"

/* The owner sets `host` and leaves the other fields zero. */
struct registration {
	const struct follower *host;
	/* The transitions for which this host's proxies have leases (lease.h), as {POOL: EPOCH}.
	 * EPOCH is the number that identifies the pool's transition. */
	json_t *armed;
	json_t *acked;	 /* {POOL: the last acknowledgement that this agent wrote for the pool} */
	bool left;	 /* registration_leave() has deregistered this agent, or is about to */
	bool is_stopped; /* the host is being stopped cleanly (host_stop.h) */
	/* The topology's version at the last cleanup. A cleanup deletes the entries of removed
	 * pools from `armed`, `acked` and barrier/. */
	uint64_t dropped_version;
	struct host_slowness slowness;
	struct host_clusters clusters;
	/* The server restarts that this agent's health checker, the nanny, has detected
	 * (restarts.h). The owner creates this list, and the nanny fills it. */
	json_t *restarts;
	struct host_faults faults;
	struct dead_proxies dead;
};

/* Call it whenever the topology or the state of a proxy may have changed. */
void registration_update(struct registration *r);
/* True if the node agents/ID already has the content of the last update. */
bool registration_is_written(const struct registration *r);
/* Tells any proxies that still run on this host to exit. Once no proxy runs, deletes the
 * registration. Repeat the call until it returns true. */
bool registration_leave(struct registration *r);
void registration_fini(struct registration *r);

#endif

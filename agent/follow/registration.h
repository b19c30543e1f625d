/* registration.h - reports in the tree which topology this host's proxies use. It writes the node
 * agents/ID, and an acknowledgement in each pool's barrier/.
 *
 * Threads:   the loop's.
 * Ownership: borrows the follower.
 * Errors:    the keeper repeats writes that fail.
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
	json_t *armed;	 /* {pool: epoch} of transitions that our proxies have leases for */
	json_t *acked;	 /* {pool: our last acknowledgement of one of its steps} */
	bool left;	 /* registration_leave() has deregistered this agent, or is about to */
	bool is_stopped; /* set by host_stop.c */
	uint64_t dropped_version; /* the topology's version when removed pools were last dropped */
	struct host_slowness slowness;
	struct host_clusters clusters;
	json_t *restarts; /* restarts.h; the owner makes the list, and its nanny fills it */
	struct host_faults faults;
	struct dead_proxies dead;
};

/* Call it whenever the topology or the state of a proxy may have changed. */
void registration_update(struct registration *r);
/* Does agents/ID hold what was reported last? */
bool registration_is_written(const struct registration *r);
/* Stops the proxies of this host, and then deletes the registration. Call it until it returns
 * true. */
bool registration_leave(struct registration *r);
void registration_fini(struct registration *r);

#endif

/* host_stop.h - tell the tree that this host was stopped cleanly, and handle the next start.
 *
 * An agent that stops after its proxies writes "stopped" into agents/ID. Ring changes of caches no
 * longer wait for such a host, so its saved rings may become outdated. A file in state_dir warns
 * the next agent. That agent first registers and then reads the tree. Until then it sends its
 * proxies no topology, unless the tree is unreachable. The proxies wait for that topology: see
 * proxy/process/stop_mark.h.
 *
 * Threads:   the loop's.
 * Ownership: borrows the registration.
 * Errors:    logged; caches then wait for the host as for a silent one.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_STOP_H
#define TWINRING_AGENT_FOLLOW_HOST_STOP_H

#include "agent/follow/registration.h"

struct host_stop {
	struct registration *registration;
	char *mark_path;
	bool was_stopped; /* before this agent started */
	struct io_timer poll;
	uint64_t started_us, registered_us, stop_until_us; /* monotonic; 0: not yet */
};

/* Call it before the first topology is pushed. */
void host_stop_init(struct host_stop *s, struct io_loop *loop, struct registration *registration);
/* Call it when the agent is about to exit. Repeat it until it returns true, which takes at most 2
 * s. */
bool host_stop_announce(struct host_stop *s);
/* Also for a zeroed struct. */
void host_stop_fini(struct host_stop *s);

#endif

/* host_stop.h - tell the tree that this host was stopped cleanly, and handle the next start.
 *
 * An agent that stops after its proxies writes "stopped" into agents/ID. No cache waits for the
 * host then, so its saved rings may be outdated. A file in state_dir tells that to the next agent.
 * That agent sends its proxies no topology until it has registered and then read the tree, or finds
 * the tree unreachable. The proxies wait for it: proxy/process/stop_mark.h.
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
/* The agent is about to exit. Call it until it is true, which takes at most 2 s. */
bool host_stop_announce(struct host_stop *s);
/* Also for a zeroed struct. */
void host_stop_fini(struct host_stop *s);

#endif

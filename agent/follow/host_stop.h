/* host_stop.h - tells the tree that this host was stopped cleanly, and handles the next start.
 *
 * If an agent stops after its proxies have stopped, it writes "stopped" into its registration, the
 * node agents/ID. From then on, the coordinator changes the rings of caches without waiting for
 * this host. So the topology that the agent has saved on disk may become outdated.
 *
 * The agent therefore leaves a file in state_dir as a warning. When the agent starts again and
 * finds the file, it first registers, and then reads the tree. Until both steps are done, the
 * proxies get no topology, and wait (proxy/process/stop_mark.h). If the tree stays unreachable, the
 * agent sends them the saved topology after all.
 *
 * Threads:   the agent's loop.
 * Ownership: borrows the registration.
 * Errors:    logged; ring changes of caches then wait for this host, as for a host that has
 *            crashed.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_STOP_H
#define TWINRING_AGENT_FOLLOW_HOST_STOP_H

#include "agent/follow/registration.h"

struct host_stop {
	struct registration *registration;
	char *mark_path;
	bool was_stopped; /* the previous agent has left the warning file */
	struct io_timer poll;
	/* times on the monotonic clock; each is 0 until it is set */
	uint64_t started_us, registered_us, stop_until_us;
};

/* Call it before the first topology is pushed. */
void host_stop_init(struct host_stop *s, struct io_loop *loop, struct registration *registration);
/* Write "stopped" to the tree if all proxies have been stopped. Call it when the agent is about to
 * exit, and repeat the call until it returns true. That takes at most 2 s. */
bool host_stop_announce(struct host_stop *s);
/* May be called on a zeroed struct. */
void host_stop_fini(struct host_stop *s);

#endif

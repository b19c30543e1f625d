/* host_slowness.h - collects the slow servers that this host's proxies report. The result goes into
 * the agent's registration, its node agents/ID in the tree.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct, and end with host_slowness_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_SLOWNESS_H
#define TWINRING_AGENT_FOLLOW_HOST_SLOWNESS_H

#include <jansson.h>
#include <stdint.h>

struct host_slowness {
	/* the last report of each proxy that has a slow server: {PROXY: {"at_us", "pools"}} */
	json_t *heard;
};

/* Process the "health" event that a proxy has sent to the agent. */
void host_slowness_record(struct host_slowness *h, const char *proxy, const json_t *event,
			  uint64_t now_us);
/* Add the member "slow_servers" to `registration`, if there are any. Also forgets the reports of
 * proxies that have gone silent. */
void host_slowness_report(struct host_slowness *h, uint64_t now_us, json_t *registration);
void host_slowness_fini(struct host_slowness *h);

#endif

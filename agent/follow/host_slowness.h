/* host_slowness.h - collects the slow servers that this host's proxies report, for the node
 * agents/ID.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct, and end with host_slowness_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_SLOWNESS_H
#define TWINRING_AGENT_FOLLOW_HOST_SLOWNESS_H

#include <jansson.h>
#include <stdint.h>

struct host_slowness {
	json_t *heard; /* {PROXY: {"at_us", "pools"}} of the proxies that have a slow server */
};

/* Process a proxy's event "health". */
void host_slowness_note(struct host_slowness *h, const char *proxy, const json_t *event,
			uint64_t now_us);
/* Give `registration` the member "slow_servers", if there are any. It forgets proxies that have
 * gone silent. */
void host_slowness_report(struct host_slowness *h, uint64_t now_us, json_t *registration);
void host_slowness_fini(struct host_slowness *h);

#endif

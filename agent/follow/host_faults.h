/* host_faults.h - collects the faults that this host's proxies report, for the node agents/ID.
 *
 * The report changes at once when a fault begins or ends. If only the percentage of failed requests
 * changes, the report follows only a large difference, and at growing intervals. So an incident
 * costs each host only a few writes to the tree, however long it lasts.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct, and end with host_faults_fini().
 * Errors:    none; faults beyond a limit are left out.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_FAULTS_H
#define TWINRING_AGENT_FOLLOW_HOST_FAULTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct host_faults {
	json_t
	    *heard; /* {PROXY: {"at_us", "faults", "dns_warnings"}} of the proxies that have some */
	json_t *report;		/* {POOL: REPORT}, see fault_list.h; NULL: there is no fault */
	json_t *dns_warnings;	/* {POOL: TEXT}; may be NULL */
	json_t *keys_by_chance; /* {POOL: true}; may be NULL */
	uint64_t made_us;	/* when `report` last changed */
	uint64_t pause_us; /* a change of only the percentage waits this long after `made_us` */
};

/* Process a proxy's event "health". */
void host_faults_note(struct host_faults *h, const char *proxy, const json_t *event,
		      uint64_t now_us);
/* Bring h->report and h->dns_warnings up to date. It forgets proxies that have gone silent. */
void host_faults_update(struct host_faults *h, uint64_t now_us);
void host_faults_fini(struct host_faults *h);

#endif

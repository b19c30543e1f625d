/* host_faults.h - collects the faults that this host's proxies report, for the agent's node
 * agents/ID in the tree. A fault is a reason why requests fail, such as a server that refuses the
 * password.
 *
 * The report changes at once when a fault begins or ends. The percentage of failed requests changes
 * all the time, so small changes of the percentage are ignored. After a large change, the report is
 * updated only after a pause, and each such update doubles the pause. So an incident costs each
 * host only a few writes to the tree, however long it lasts.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct, and end with host_faults_fini().
 * Errors:    none; faults beyond a limit are left out.
 */
#ifndef TWINRING_AGENT_FOLLOW_HOST_FAULTS_H
#define TWINRING_AGENT_FOLLOW_HOST_FAULTS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct host_faults {
	/* The last report of each proxy that has something to report: {PROXY: {"at_us", "faults",
	 * "dns_warnings", "keys_by_chance", "concatenating_scripts"}}. */
	json_t *heard;
	json_t *report;	      /* {POOL: REPORT}, see fault_list.h; NULL: there is no fault */
	json_t *dns_warnings; /* {POOL: TEXT}; may be NULL */
	/* {POOL: true}; may be NULL. A pool is listed if a multi-key command or transaction found
	 * its keys on one server only by chance: the keys had no common hash tag. */
	json_t *keys_by_chance;
	json_t *concatenating_scripts; /* the same for scripts that may build key names */
	uint64_t made_us;	       /* when `report` last changed */
	/* If only the percentage of failed requests has changed, `report` is not updated until this
	 * long after `made_us`. */
	uint64_t pause_us;
};

/* Process the "health" event that a proxy has sent to the agent. */
void host_faults_record(struct host_faults *h, const char *proxy, const json_t *event,
			uint64_t now_us);
/* Bring h->report and the three lists of pools up to date. Also forgets the reports of
 * proxies that have gone silent. */
void host_faults_update(struct host_faults *h, uint64_t now_us);
void host_faults_fini(struct host_faults *h);

#endif

/* fault_log.h - sends the faults that `status` shows to the log and the webhooks, with the same
 * text.
 *
 * Hosts report faults in agents/ID. A fault that has lasted a few seconds is announced, and so is
 * its end. An ejection, or the loss of a primary, has an entry of its own.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct; fault_log_forget() frees what it holds.
 * Errors:    none. A new coordinator announces the present faults again.
 */
#ifndef TWINRING_AGENT_COORDINATE_FAULT_LOG_H
#define TWINRING_AGENT_COORDINATE_FAULT_LOG_H

#include "agent/coordinate/pool/managed_pool.h"

struct fault_log {
	struct mirror_notes notes; /* the nodes of the hosts */
	json_t *reports;	   /* {POOL: [REPORT of each host]}, see fault_list.h */
	json_t *known;		   /* {POOL: {"ERROR SERVER": {"server", "seen_us", "is_told"}}} */
	uint64_t looked_us;
};

/* Call it in each pass, after all pools have been processed. */
void fault_log_note(struct fault_log *l, struct coordination *c);
void fault_log_forget(struct fault_log *l);

#endif

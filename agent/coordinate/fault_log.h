/* fault_log.h - announces faults in the log and through the webhooks, in the same words as
 * `twinringctl status`.
 *
 * A fault is a reason why requests fail, such as a server that refuses the password. Each agent
 * reports its host's faults in its node agents/ID in the tree. The coordinator announces a fault
 * once it has lasted a few seconds, and again when it ends. Ejections and lost primaries are
 * announced by other modules.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct; fault_log_forget() frees what it holds.
 * Errors:    none. A new coordinator announces the present faults again.
 */
#ifndef TWINRING_AGENT_COORDINATE_FAULT_LOG_H
#define TWINRING_AGENT_COORDINATE_FAULT_LOG_H

#include "agent/coordinate/pool/managed_pool.h"

struct fault_log {
	struct mirror_notes changes; /* tracks changes of the hosts' nodes in the tree */
	json_t *reports;	     /* {POOL: [REPORT of each host]}, see fault_list.h */
	/* The present faults: {POOL: {"ERROR SERVER": {"server", "seen_us", "is_told"}}}. "is_told"
	 * means that the fault has been announced. */
	json_t *known;
	uint64_t checked_us;
};

/* Announce the faults that have begun or ended. Call it at the end of each pass of the coordinator
 * over its pools. */
void fault_log_update(struct fault_log *l, struct coordination *c);
void fault_log_forget(struct fault_log *l);

#endif

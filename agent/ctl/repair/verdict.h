/* verdict.h - which rack has the right copy of a key that differs.
 *
 * The rule is that of healing: common/proto/redis/redis_heal.h. This file gathers the evidence for
 * it, and says when a source without proof is good enough for a repair.
 *
 * Threads:   one; calls block.
 * Ownership: everything is borrowed for the call.
 * Errors:    false: the links have failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_VERDICT_H
#define TWINRING_AGENT_CTL_REPAIR_VERDICT_H

#include "agent/ctl/repair/key_verdict.h"

/* Decide the source of each key. Call hints_read_servers() first. */
bool verdicts_reach(struct racks *r, enum repair_rule rule, uint32_t tolerance_ms,
		    struct key_verdict *verdicts, size_t count);

#endif

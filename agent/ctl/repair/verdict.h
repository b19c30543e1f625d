/* verdict.h - when a key differs between racks, chooses the "source": the rack that has the right
 * value.
 *
 * The proxies repair racks automatically, which is called "healing"
 * (common/proto/redis/redis_heal.h). This module chooses the source by the same rule as healing,
 * and gathers the evidence that the rule needs. If the evidence does not prove which rack is right,
 * the racks vote. This module then decides whether the vote's result is safe enough for a repair.
 *
 * Sampling (sample.h) finds servers that have lost their data. It takes some keys from the other
 * racks, and checks whether the server has them too. A server that has lost its data must be
 * "filled": its keys are copied from the other racks.
 *
 * Threads:   one; calls block.
 * Ownership: everything is borrowed for the call.
 * Errors:    verdicts_reach() returns false if a connection or request has failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_VERDICT_H
#define TWINRING_AGENT_CTL_REPAIR_VERDICT_H

#include "agent/ctl/repair/key_verdict.h"

/* Decide the source of each key. Call hints_read_servers() first. */
bool verdicts_reach(struct racks *r, enum repair_rule rule, uint32_t tolerance_ms,
		    struct key_verdict *verdicts, size_t count);

#endif

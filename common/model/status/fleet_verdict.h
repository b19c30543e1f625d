/* fleet_verdict.h - judges a whole status: each pool by pool_verdict.h, then the hosts, and then
 * what comes first of all. `status --check` succeeds if the fleet's word is good.
 *
 * Threads:   one.
 * Ownership: the verdicts are in the status's arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_FLEET_VERDICT_H
#define TWINRING_COMMON_MODEL_STATUS_FLEET_VERDICT_H

#include "common/model/status/fleet_status.h"

/* Sets f->verdict, and the verdict of each pool. Call it again after a change of the status. */
void fleet_judge(struct fleet_status *f);

#endif

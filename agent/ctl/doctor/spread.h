/* spread.h - how evenly a pool's keys and memory are spread, and what one more server would move.
 *
 * Threads:   one.
 * Ownership: results are new references.
 * Errors:    what is not known is null.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_SPREAD_H
#define TWINRING_AGENT_CTL_DOCTOR_SPREAD_H

#include "agent/ctl/doctor/checkup.h"

/* {keys, memory}. Each is {server, ratio}: the server that has the most for its weight, and that
 * amount divided by its fair share. */
json_t *spread_of(const struct checked_pool *pool);
/* {percent, keys, bytes}: what would move if a server of average weight were added. */
json_t *spread_growth(const struct checked_pool *pool);

#endif

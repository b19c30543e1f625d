/* ejection_times.h - estimates when a silent server will be ejected, in a pool that has a gutter.
 * With a gutter, the other servers stand in for the silent one, so the coordinator may delay the
 * ejection for up to `gutter_ms`.
 *
 * Threads:   any.
 * Ownership: the results are in the status's arena.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_EJECTION_TIMES_H
#define TWINRING_AGENT_VIEW_EJECTION_TIMES_H

#include "agent/view/view.h"

/* Sets p->next_ejections. `p` must already have its faults, votes and gutter. */
void ejection_times_add(const struct pool_view *v, struct fleet_status *f, struct pool_status *p);

#endif

/* neighbour_guard.h - refuses a change of a cache's ring that would delete another cache's keys.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    are printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_NEIGHBOUR_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_NEIGHBOUR_GUARD_H

#include "agent/ctl/ctl.h"
#include "agent/view/view.h"

/* Call it for a change that moves keys. Sets *confirm_out if the caller must add `confirm_loss` to
 * the spec. Without that the coordinator would wait. */
enum ctl_exit neighbour_guard(struct ctl *c, const struct pool_view *now,
			      const struct pool_spec *wanted, bool lose_keys, bool *confirm_out);

#endif

/* neighbour_guard.h - refuses a change of a cache's ring that would delete another cache's keys.
 *
 * Two caches are "neighbours" if they share a server. When keys move, the coordinator cannot tell
 * which cache a key belongs to, so it may delete the neighbour's keys too.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    are printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_NEIGHBOUR_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_NEIGHBOUR_GUARD_H

#include "agent/ctl/ctl.h"
#include "agent/view/view.h"

/* Call this if keys will move when the pool `now` is changed to `wanted`. If a neighbour could lose
 * keys, the result is CTL_REFUSED, except in these cases:
 * - `lose_keys` is true, or the change only replaces dead servers. The function then sets
 *   *confirm_out, and the caller must add `confirm_loss` to the spec. Without that option the
 *   coordinator would not begin the change.
 * - The spec in the tree already asks for the risky change, and `wanted` adds no further risk. */
enum ctl_exit neighbour_guard(struct ctl *c, const struct pool_view *now,
			      const struct pool_spec *wanted, bool lose_keys, bool *confirm_out);

#endif

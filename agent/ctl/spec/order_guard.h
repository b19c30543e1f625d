/* order_guard.h - keeps a new spec from ending a restore or a split as a side effect.
 *
 * Both are recorded in the pool's spec, so an operator's file or an earlier spec lacks them.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed.
 * Errors:    false; the reason is printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_ORDER_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_ORDER_GUARD_H

#include "agent/view/view.h"

bool order_guard_allows(const struct pool_view *now, const struct pool_spec *wanted);

#endif

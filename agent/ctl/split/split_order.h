/* split_order.h - an operator's order to split a database off a pool, and its withdrawal.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPLIT_SPLIT_ORDER_H
#define TWINRING_AGENT_CTL_SPLIT_SPLIT_ORDER_H

#include "agent/ctl/split/target_spec.h"

/* If this split is already under way, only wait for it. */
enum ctl_exit split_begin(struct ctl *c, const struct split_order *order);
/* Take the database out of the source's spec, and remove the new pool. */
enum ctl_exit split_abort(struct ctl *c, const char *source);

#endif

/* split_order.h - an operator's order to split a database off a pool, and its withdrawal.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPLIT_SPLIT_ORDER_H
#define TWINRING_AGENT_CTL_SPLIT_SPLIT_ORDER_H

#include "agent/ctl/ctl.h"

struct split_order {
	const char *source, *target; /* names of pools */
	uint32_t database;
	const char *const
	    *instances; /* "HOST:PORT" or "HOST:PORT RACK"; the first is the primary */
	uint32_t instance_count;
	bool waits;
};

/* If this split is already under way, only wait for it. */
enum ctl_exit split_begin(struct ctl *c, const struct split_order *order);
/* Take the database out of the source's spec, and remove the new pool. */
enum ctl_exit split_abort(struct ctl *c, const char *source);

#endif

/* reach_guard.h - print how many stored keys an edit of routes or `databases` would make
 * unreachable.
 *
 * Threads:   one; calls block, also while servers are asked how many keys they have.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_REACH_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_REACH_GUARD_H

#include "agent/ctl/ctl.h"
#include "agent/view/cost.h"

/* A member that is NULL is not changed by the edit. */
struct reach_edit {
	json_t *routes;		       /* all routes after the edit */
	const struct topology *coming; /* pools that are about to be created */
	const struct spec *spec;       /* the new spec of one pool */
	const struct pool_spec *was;   /* that pool as it was before it was removed */
};

/* Print a line for each pool or route whose clients would not find stored keys any more. *cost
 * becomes COST_UNREACHABLE with the largest such loss. It is unchanged if there is none. */
enum ctl_exit reach_price(struct ctl *c, const struct reach_edit *edit, struct cost *cost);

/* As reach_price(), for a new spec of the pool `now`. */
enum ctl_exit reach_price_of_spec(struct ctl *c, const struct pool_view *now,
				  const struct spec *wanted, struct cost *cost);

/* As reach_price(), but returns CTL_REFUSED if stored keys become unreachable and `lose_keys` is
 * false. */
enum ctl_exit reach_guard(struct ctl *c, const struct reach_edit *edit, bool lose_keys);

#endif

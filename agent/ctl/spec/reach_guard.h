/* reach_guard.h - estimates how many keys in storage pools would become unreachable if routes, or
 * the option `databases`, were edited. Such keys stay on their servers, but clients look for them
 * elsewhere.
 *
 * Threads:   one; calls block, also while servers are asked how many keys they have.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_REACH_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_REACH_GUARD_H

#include "agent/ctl/ctl.h"
#include "agent/view/cost.h"

/* Describes the edit. Members that do not apply are NULL. */
struct reach_edit {
	json_t *routes;		       /* all routes after the edit */
	const struct topology *coming; /* pools that are about to be created */
	const struct spec *spec;       /* the new spec of one pool */
	/* If `spec` recreates a pool that was removed earlier: the ring that the pool had before
	 * its removal. */
	const struct pool_spec *was;
};

/* Print a line for each pool or route whose clients would no longer find stored keys. Set *cost to
 * the largest of these losses, with the kind COST_UNREACHABLE. If there is no loss, leave *cost
 * unchanged. */
enum ctl_exit reach_price(struct ctl *c, const struct reach_edit *edit, struct cost *cost);

/* As reach_price(), for a new spec of the pool `now`. */
enum ctl_exit reach_price_of_spec(struct ctl *c, const struct pool_view *now,
				  const struct spec *wanted, struct cost *cost);

/* As reach_price(), but returns CTL_REFUSED if stored keys become unreachable and `lose_keys` is
 * false. */
enum ctl_exit reach_guard(struct ctl *c, const struct reach_edit *edit, bool lose_keys);

#endif

/* split_change.h - which changes of a spec begin a split, and which pool can take the database.
 *
 * A pool with `distribution: single` stores all its databases on its own server. So a new entry in
 * its `databases` must wait until that database has been copied to the pool that the entry names.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    false, with the reason in *why_out.
 */
#ifndef TWINRING_AGENT_CHANGE_SPLIT_CHANGE_H
#define TWINRING_AGENT_CHANGE_SPLIT_CHANGE_H

#include "common/base/err.h"
#include "common/model/pool/spec.h"

/* The first database that the change takes off the pool's server, or NULL. `from` may be NULL. */
const struct database_spec *split_change_find(const struct pool_spec *from,
					      const struct pool_spec *to);
/* True if the pool's `databases` leads to `target`, which was split off that pool. */
bool split_change_is_done(const struct pool_spec *source, const struct pool_spec *target);
/* Checks a change for which split_change_find() has a result. `target` is the spec of the pool
 * that is to get the database. */
bool split_change_is_valid(const struct pool_spec *from, const struct spec *to,
			   const struct spec *target, struct err_at *why_out);

#endif

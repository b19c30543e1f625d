/* single_change.h - which changes a pool with `distribution: single` allows.
 *
 * Such a pool uses all databases of one server, but a transition can move the keys of only one
 * database. So the pool never has a transition, and no change may replace its server. This includes
 * the change that sets or removes `distribution: single`.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    false, with the reason in *why_out.
 */
#ifndef TWINRING_AGENT_CHANGE_SINGLE_CHANGE_H
#define TWINRING_AGENT_CHANGE_SINGLE_CHANGE_H

#include "common/base/err.h"
#include "common/model/pool/topology.h"

/* Checks a change of a pool from `from` (NULL for a new pool) to `to`. If `from` or `to` has
 * `distribution: single`, the servers must stay the same; returns false if they do not. A change of
 * replicas is allowed. */
bool single_change_keeps_server(const struct pool_spec *from, const struct pool_spec *to,
				struct err_at *why_out);

/* True if `from` or `to` has `distribution: single`, and each key of database 0 stays where it is.
 * Call it only for a change that keeps the server. With only one server, a change of the hash or
 * the distribution moves no key. */
bool single_change_is_in_place(const struct pool_spec *from, const struct pool_spec *to);

/* True if the change removes `distribution: single`. `from` may be NULL. */
bool single_change_removes_option(const struct pool_spec *from, const struct pool_spec *to);

/* True if `distribution: single` may be removed, because only database 0 has keys. `info` is the
 * text of the primary's INFO. If INFO could not be read, `info` is empty and `failure` says why. */
bool single_change_hides_no_keys(struct slice info, const char *failure, struct err_at *why_out);

#endif

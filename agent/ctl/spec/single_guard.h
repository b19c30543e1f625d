/* single_guard.h - checks changes against the rules of `distribution: single`, so that twinringctl
 * refuses an invalid change before the coordinator does.
 *
 * Such a pool has one Redis server, and lets clients use all its databases. Its keys never move.
 *
 * Threads:   one. It may wait some seconds for the pool's primary.
 * Ownership: arguments are borrowed.
 * Errors:    see each function.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_SINGLE_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_SINGLE_GUARD_H

#include "agent/ctl/ctl.h"

/* For the commands that change a ring. If the pool has `distribution: single`, print advice on
 * stderr and return CTL_REFUSED. */
enum ctl_exit single_guard_ring_change(const struct pool_view *now);

/* Returns false if `wanted` would share a server with another pool, and either of the two pools has
 * `distribution: single`. */
bool single_guard_neighbours(const struct pool_views *all, const struct pool_view *now,
			     const struct pool_spec *wanted, struct err_at *why_out);

/* Returns false if `wanted` drops `distribution: single` while the server has keys outside database
 * 0. Those keys would become unreachable. If the primary does not answer this host, returns true
 * and leaves the check to the coordinator. */
bool single_guard_databases(const struct pool_view *now, const struct pool_spec *wanted,
			    struct err_at *why_out);

/* True if `wanted` maps a database to a pool that was not made for a split, so that the keys of
 * that database would be unreachable. Prints that on stderr. */
bool single_guard_hides_database(struct ctl *c, const struct pool_view *now,
				 const struct spec *wanted);

#endif

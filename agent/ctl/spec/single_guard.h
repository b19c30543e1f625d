/* single_guard.h - refuses at once what the coordinator would refuse because of `distribution:
 * single`.
 *
 * Threads:   one. It may wait some seconds for the pool's primary.
 * Ownership: arguments are borrowed.
 * Errors:    see each function.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_SINGLE_GUARD_H
#define TWINRING_AGENT_CTL_SPEC_SINGLE_GUARD_H

#include "agent/ctl/ctl.h"

/* For the commands that change a ring. CTL_REFUSED, with the advice on stderr: the pool has
 * `distribution: single`. */
enum ctl_exit single_guard_ring_change(const struct pool_view *now);

/* False: `wanted` and another pool would share a server, and one of the two has `distribution:
 * single`. */
bool single_guard_neighbours(const struct pool_views *all, const struct pool_view *now,
			     const struct pool_spec *wanted, struct err_at *why_out);

/* False: `wanted` drops `distribution: single`, and keys outside database 0 would become
 * unreachable. If the primary does not answer from here, only the coordinator decides. */
bool single_guard_databases(const struct pool_view *now, const struct pool_spec *wanted,
			    struct err_at *why_out);

#endif

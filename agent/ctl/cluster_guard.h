/* cluster_guard.h - refuses commands that would change the servers of a Redis Cluster, and tells
 * the user which of Redis' own tools to use instead.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_CLUSTER_GUARD_H
#define TWINRING_AGENT_CTL_CLUSTER_GUARD_H

#include "agent/ctl/ctl.h"

/* Returns CTL_REFUSED if the pool is a Redis Cluster. The spec in `now` decides that; if there is
 * no spec, the current ring does. */
enum ctl_exit cluster_guard(const struct ctl_command *command, const struct pool_view *now);

/* Warn if the change from `from` to `to` replaces all seeds of a Redis Cluster, because the new
 * seeds may belong to another Cluster. Seeds are the addresses in `servers`, from which proxies
 * discover the Cluster. `from` may be NULL. */
void cluster_guard_seeds(const struct pool_spec *from, const struct pool_spec *to);

#endif

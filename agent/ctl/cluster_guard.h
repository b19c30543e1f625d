/* cluster_guard.h - refuse the commands that would change the servers of a Redis Cluster, and name
 * the Cluster's own tool for the job.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_CLUSTER_GUARD_H
#define TWINRING_AGENT_CTL_CLUSTER_GUARD_H

#include "agent/ctl/ctl.h"

/* CTL_REFUSED: the pool is a Redis Cluster. This is judged by its spec if that was read, else by
 * its ring. */
enum ctl_exit cluster_guard(const struct ctl_command *command, const struct pool_view *now);

/* Warn if a Redis Cluster keeps none of its seeds: the new seeds may belong to another Cluster.
 * `from` may be NULL. */
void cluster_guard_seeds(const struct pool_spec *from, const struct pool_spec *to);

#endif

/* publish.h - builds snapshots of the topology, and hands them to the workers.
 *
 * The topology describes all pools and their servers. A snapshot is an immutable form of a
 * topology. The workers use it to route requests.
 *
 * Threads:   main only.
 * Ownership: struct proxy holds the newest snapshot. A snapshot is freed when the last request that
 *            uses it has ended.
 * Errors:    enum err, with place and reason in *where_out. The current topology stays active.
 */
#ifndef TWINRING_PROXY_PROCESS_PUBLISH_H
#define TWINRING_PROXY_PROCESS_PUBLISH_H

#include "proxy/process/state.h"

/* Route by `t` from now on. Always takes ownership of `t`. On failure, the current topology stays
 * active. */
enum err proxy_apply(struct proxy *p, struct topology *t, struct err_at *where_out);
/* Call it when an authorized peer, such as the agent, has confirmed that the active topology is up
 * to date. If the proxy had treated the topology as stale, this function publishes a new
 * snapshot. */
enum err proxy_confirm(struct proxy *p, struct err_at *where_out);
/* True if the proxy refuses to use some pool or server, because the topology is or may be out of
 * date. */
bool proxy_is_fenced(const struct proxy *p);
/* True if every worker routes by the newest snapshot. */
bool proxy_all_adopted(const struct proxy *p);
/* Build a snapshot of p->topology, and hand it to all workers. */
enum err proxy_publish(struct proxy *p, struct err_at *where_out);
/* As proxy_publish(), but an error goes to the log. */
void proxy_publish_or_log(struct proxy *p);
/* Handles the message MAIN_SNAPSHOT_DEAD: frees a snapshot that nothing uses any more. */
void proxy_on_snapshot_dead(struct proxy *p, struct snapshot *s);

#endif

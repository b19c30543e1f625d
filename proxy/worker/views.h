/* views.h - creates a worker's view of a snapshot.
 *
 * A *snapshot* is an immutable version of the topology, which all workers share. A *view* is a
 * snapshot together with one worker's *destinations* (struct dest), which hold that worker's
 * connections to each server. If a server is also in the previous snapshot, the new view keeps the
 * connections to that server.
 *
 * If two snapshots share a pool, their views share that pool's destinations. So creating a view
 * visits only the servers of pools that have changed.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_VIEWS_H
#define TWINRING_PROXY_WORKER_VIEWS_H

#include "proxy/session/worker_state.h"

/* Takes over the caller's reference to `s`. The new view has one reference, which view_unref()
 * drops. */
struct snapshot_view *worker_new_view(struct worker *w, struct snapshot *s);
/* Stops sending requests to each primary and replica of `old` that has lost its role in `newest`,
 * by calling dest_depose(). */
void view_depose_old_instances(const struct snapshot_view *old, const struct snapshot *newest);
/* Call it when the worker exits. Drops the worker's reference to its newest view. */
void view_close(struct snapshot_view *v);

#endif

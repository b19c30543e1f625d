/* views.h - makes a worker's view of a snapshot. Servers that stay keep their connections.
 *
 * Views share the destinations of a pool that their snapshots share, so a new view visits only the
 * servers of pools that have changed.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_WORKER_VIEWS_H
#define TWINRING_PROXY_WORKER_VIEWS_H

#include "proxy/session/worker_state.h"

/* Takes the caller's reference to `s`. The view has one reference: view_unref(). */
struct snapshot_view *worker_new_view(struct worker *w, struct snapshot *s);
/* dest_depose() each primary and replica of `old` that has lost this role in `newest`. */
void view_depose_old_copies(const struct snapshot_view *old, const struct snapshot *newest);
/* The worker exits: drop its reference to its newest view. */
void view_close(struct snapshot_view *v);

#endif

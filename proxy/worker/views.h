/* views.h - makes a worker's view of a snapshot. Servers that stay keep their connections.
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

#endif

/* ejection_times.h - estimates when a silent server will be ejected, in a pool that has a gutter.
 * With a gutter, the other servers stand in for the silent one, so the coordinator may delay the
 * ejection for up to `gutter_ms`.
 *
 * The pool's status gets "next_ejections": {SERVER: {"at": MS, "stays_because": TEXT}}. "at" is the
 * estimated Unix time of the ejection. If the server will not be ejected, "at" is null and
 * "stays_because" says why. Otherwise "stays_because" is null.
 *
 * Threads:   the thread that owns the store client; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    none. A JSON member that has the wrong type is treated as missing.
 */
#ifndef TWINRING_AGENT_VIEW_EJECTION_TIMES_H
#define TWINRING_AGENT_VIEW_EJECTION_TIMES_H

#include "agent/view/view.h"

/* True if the gutter works for all clients on one host. A silent server may then stay in the ring
 * for `gutter_ms` without harm to this host. `agent` is the content of the host's node agents/ID.
 * The coordinator decides by the same rule. */
bool host_can_wait_for_server(const struct pool_spec *ring, const json_t *agent);
/* Add "next_ejections" to `pool`, one pool of the status document `report`. `pool` must already
 * have its faults, votes and gutter. */
void ejection_times_add(struct store_client *c, const struct pool_view *v, const json_t *report,
			json_t *pool);

#endif

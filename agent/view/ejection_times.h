/* ejection_times.h - works out when a silent server will be ejected, in a pool where other servers
 * stand in for it meanwhile (the "gutter").
 *
 * The pool's status gets "next_ejections": {SERVER: {"at": MS, "stays_because": TEXT}}. One of the
 * two members is null. "at" is Unix time, and is an estimate from the nannies' settings.
 *
 * Threads:   that of the client, whose calls block.
 * Ownership: arguments are borrowed.
 * Errors:    none; members of another type count as missing.
 */
#ifndef TWINRING_AGENT_VIEW_EJECTION_TIMES_H
#define TWINRING_AGENT_VIEW_EJECTION_TIMES_H

#include "agent/view/view.h"

/* True if this host lets a silent server stay in the ring for `gutter_ms`. `agent`: its
 * registration. The coordinator decides by the same rule. */
bool host_can_wait_for_server(const struct pool_spec *ring, const json_t *agent);
/* `pool` must already have its faults, votes and gutter. `report`: the whole status. */
void ejection_times_add(struct store_client *c, const struct pool_view *v, const json_t *report,
			json_t *pool);

#endif

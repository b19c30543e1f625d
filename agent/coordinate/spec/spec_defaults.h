/* spec_defaults.h - gives the spec in the tree the defaults that depend on the rest of the tree.
 *
 * These depend on the routes above the pool, and on the active pool. If the routes change, or a new
 * release has other defaults, the coordinator applies the spec once more, although its text is the
 * same.
 *
 * Threads:   the agent's loop.
 * Ownership: the coordination owns `route_uses`; spec_defaults_forget() frees it.
 * Errors:    routes that cannot be parsed count as none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPEC_DEFAULTS_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPEC_DEFAULTS_H

#include "agent/coordinate/pool/managed_pool.h"

/* `current` is the pool in force, or NULL. False: the spec must wait, because the routes or the
 * hosts have not been read yet. */
bool spec_defaults_fit(struct managed_pool *mp, const struct pool_spec *current);
/* True if an option that the spec omits has another value in force. */
bool spec_defaults_differ(const struct managed_pool *mp, const struct pool_spec *current);
void spec_defaults_forget(struct coordination *c);

#endif

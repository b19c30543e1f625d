/* new_settings.h - warns if a new server or replica is configured differently from the pool's
 * existing servers.
 *
 * Threads:   one. Blocks for REDIS_QUERY_MS at most.
 * Ownership: the pools are borrowed.
 * Errors:    a server whose settings cannot be read is not compared.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_NEW_SETTINGS_H
#define TWINRING_AGENT_CTL_SPEC_NEW_SETTINGS_H

#include "common/model/pool/spec.h"

/* The pool changes from `from` to `wanted`. Check each address that the change adds, and print the
 * warnings. Does nothing if `from` is NULL. */
void new_settings_warn(const struct pool_spec *from, const struct spec *wanted);

#endif

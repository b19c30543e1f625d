/* new_addresses.h - finds mistyped and repeated addresses that an edit brings into a pool.
 *
 * A mistake that the pool has already does not count, so that it prevents no other change.
 *
 * Threads:   any; the function is pure.
 * Ownership: arguments are borrowed.
 * Errors:    false, with the first mistake in *why_out.
 */
#ifndef TWINRING_AGENT_CHANGE_NEW_ADDRESSES_H
#define TWINRING_AGENT_CHANGE_NEW_ADDRESSES_H

#include "common/model/pool/topology.h"

/* `old` is NULL for a new pool, which may repeat an address: twemproxy allows that. */
bool new_addresses_check(const struct pool_spec *old, const struct pool_spec *wanted,
			 struct err_at *why_out);

#endif

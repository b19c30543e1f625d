/* restore_change.h - a pool keeps its ring while it has the option `restoring`, because the restore
 * writes each key to the server that the ring named at its beginning.
 *
 * Threads:   any; the function is pure.
 * Ownership: arguments are borrowed.
 * Errors:    false, with the reason in *why_out.
 */
#ifndef TWINRING_AGENT_CHANGE_RESTORE_CHANGE_H
#define TWINRING_AGENT_CHANGE_RESTORE_CHANGE_H

#include "common/base/err.h"
#include "common/model/pool/topology.h"

/* `from` is NULL for a new pool. */
bool restore_change_keeps_ring(const struct pool_spec *from, const struct pool_spec *to,
			       struct err_at *why_out);

#endif

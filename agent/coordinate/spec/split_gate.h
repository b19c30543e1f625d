/* split_gate.h - holds the specs of both pools back while a database is being split off.
 *
 * ../split/README.md describes the split, and says when each spec is applied.
 *
 * Threads:   the agent's loop.
 * Ownership: nothing is kept.
 * Errors:    a split that is not possible refuses the source's spec.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPLIT_GATE_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPLIT_GATE_H

#include "agent/coordinate/pool/managed_pool.h"

enum { SPLIT_GATE_WAIT_SIZE = 400 };

/* True if the pool is the target of a split, and its instances do not have the database yet. Both
 * functions set `waits_for` as apply_spec_waits_for() describes. */
bool split_gate_holds_target(const struct managed_pool *mp, char waits_for[SPLIT_GATE_WAIT_SIZE]);
/* The source's spec maps a new database. True if both specs allow that split. */
bool split_gate_admits_source(struct managed_pool *mp, const struct pool_spec *current,
			      char waits_for[SPLIT_GATE_WAIT_SIZE]);

#endif

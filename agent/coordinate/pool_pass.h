/* pool_pass.h - one pass of the coordinator over one pool.
 *
 * A pass compares what operators want (the spec) with what is in force, and takes the next step. It
 * never waits: it ends after it has begun a write, and a later pass continues.
 *
 * The barrier tells which agents have applied a state. The walker takes the pool through a
 * transition, and runs jobs on the servers for it.
 *
 * Threads:   the event loop's thread.
 * Ownership: borrows the pool.
 * Errors:    written to the pool's status.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_PASS_H
#define TWINRING_AGENT_COORDINATE_POOL_PASS_H

#include "agent/coordinate/pool/managed_pool.h"

/* Reads the spec and the state from the mirror, and begins at most one write of the state. The
 * coordinator calls it again whenever a node changes or a write ends. */
void pool_pass(struct managed_pool *mp);

#endif

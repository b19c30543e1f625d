/* split_cleanup.h - flushes the source's copy of a database that has moved, when that is safe.
 *
 * Threads, ownership, errors: as split.h.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_CLEANUP_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_CLEANUP_H

#include "agent/coordinate/split/split.h"

/* The source maps the database. The node is deleted once the source's copy is empty, also if an
 * operator has flushed it. */
void split_cleanup_run(struct split *s);

#endif

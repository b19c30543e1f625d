/* peak_query.h - asks the Redis servers of two rings for their memory use, and estimates each
 * server's "peak": the most memory that it will use during the ring change (see peaks.h).
 *
 * Threads:   one. Blocks for a few seconds at most.
 * Ownership: as in peaks.h.
 * Errors:    a server that does not answer has no peak. The coordinator checks again in the
 *            transition's first phase.
 */
#ifndef TWINRING_AGENT_VIEW_PEAK_QUERY_H
#define TWINRING_AGENT_VIEW_PEAK_QUERY_H

#include "agent/view/peaks.h"

/* The caller need not set q.memory_of. `filled` is a JSON object or NULL; it names each server that
 * gets a new address to which its keys have already been copied. For memcached the result is
 * empty. */
void peak_query(struct peak_question q, const json_t *filled, struct peaks *out);

#endif

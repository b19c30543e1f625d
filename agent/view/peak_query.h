/* peak_query.h - ask the Redis servers of two rings for their memory, and estimate each server's
 * peak during the ring change (peaks.h).
 *
 * Threads:   one. Blocks for a few seconds at most.
 * Ownership: as in peaks.h.
 * Errors:    a server that does not answer has no peak. The coordinator asks again in PREPARE.
 */
#ifndef TWINRING_AGENT_VIEW_PEAK_QUERY_H
#define TWINRING_AGENT_VIEW_PEAK_QUERY_H

#include "agent/view/peaks.h"

/* `q` needs no `memory_of`. `filled`: as for compare_moves() in key_moves.h. For memcached the
 * result is empty. */
void peak_query(struct peak_question q, const json_t *filled, struct peaks *out);

#endif

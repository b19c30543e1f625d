/* index_query.h - asks a pool's Redis servers for their search indexes, and finds the indexes that
 * a new spec would lose. A ring change moves keys to other servers, but the indexes that cover
 * those keys stay behind (index_loss.h).
 *
 * Threads:   one. If servers are silent, the call blocks for up to four times INDEX_QUERY_MS.
 * Ownership: the pools are borrowed, and the result points into `from`.
 * Errors:    a server that does not answer counts as having no index. The coordinator checks again
 *            before it moves keys.
 */
#ifndef TWINRING_AGENT_VIEW_INDEX_QUERY_H
#define TWINRING_AGENT_VIEW_INDEX_QUERY_H

#include "agent/view/index_loss.h"

enum { INDEX_QUERY_MS = 1500 };

/* The caller frees *out with index_loss_fini(). */
void index_query(const struct pool_spec *from, const struct pool_spec *to, struct index_loss *out);

#endif

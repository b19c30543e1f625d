/* index_query.h - ask the servers which search indexes a new spec would leave behind.
 *
 * Threads:   one. Blocks while servers are silent: for INDEX_LOOK_MS in each of up to four steps.
 * Ownership: the pools are borrowed, and the result points into `from`.
 * Errors:    a server that does not answer counts as having no index. The coordinator asks again.
 */
#ifndef TWINRING_AGENT_VIEW_INDEX_QUERY_H
#define TWINRING_AGENT_VIEW_INDEX_QUERY_H

#include "agent/view/index_loss.h"

enum { INDEX_LOOK_MS = 1500 };

/* The caller frees *out with index_loss_fini(). */
void index_query(const struct pool_spec *from, const struct pool_spec *to, struct index_loss *out);

#endif

/* splitter.h - takes a pool through the split of one database. README.md describes the steps.
 *
 * Threads:   the agent's loop.
 * Ownership: the coordinator owns the struct, and frees it with free() after splitter_forget().
 * Errors:    splitter_describe() says what a split waits for.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLITTER_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLITTER_H

#include "agent/coordinate/split/split.h"

struct split *splitter_new(struct managed_pool *mp);
void splitter_forget(struct managed_pool *mp);
/* A pass of a pool that has a state. */
void splitter_run(struct managed_pool *mp, const struct split_pass *pass);
bool splitter_is_active(const struct managed_pool *mp);
/* `split` of pools/P/status: a new reference, or NULL if there is no split. */
json_t *splitter_describe(const struct managed_pool *mp);

#endif

/* restarts.h - a list of the server restarts that a nanny has noticed in the last few minutes. A
 * nanny is an agent that probes servers.
 *
 * The list is [{"pool", "server", "process", "at"}]. The agent publishes the list in the node
 * agents/ID of the tree (the fleet's shared state). "process" identifies the restarted process, so
 * all nannies report the same value for one restart. "at" is the Unix time in ms at which this
 * nanny noticed the restart.
 *
 * Threads:   any.
 * Ownership: the caller owns the list.
 * Errors:    none; a full list drops its oldest entry. Members of a wrong type count as missing.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_RESTARTS_H
#define TWINRING_COMMON_MODEL_POOL_RESTARTS_H

#include <jansson.h>

#include "common/model/pool/topology.h"

enum { RESTARTS_KEPT_MS = 600000 };

/* Does nothing if `list` is NULL. */
void restarts_record(json_t *list, const char *pool, const char *server, const char *process);
void restarts_drop_old(json_t *list, uint64_t wall_ms);
/* Add each restarted server of `ring` to `servers`, as {SERVER: time of its latest restart}. `ring`
 * may be NULL. */
void restarts_of_pool(const json_t *list, const struct pool_spec *ring, json_t *servers);

#endif

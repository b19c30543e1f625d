/* replica_text.h - primaries and replicas in an operator's words.
 *
 * `pool` is one of the pools of status_json.h. It has the member "replicated" if it has replicas.
 *
 * Threads:   one.
 * Ownership: returned documents are new references.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_REPLICA_TEXT_H
#define TWINRING_AGENT_VIEW_REPLICA_TEXT_H

#include <jansson.h>
#include <stdbool.h>

enum replica_trouble {
	REPLICAS_NO_PRIMARY,
	REPLICAS_UNPROTECTED,
	/* a warning about one instance, although its server has a primary and is protected */
	REPLICAS_WARNING,
};

enum { REPLICAS_SUM_MAX = 64 };

/* A list of sentences about the servers that have this trouble. */
json_t *replica_lines(const json_t *pool, enum replica_trouble trouble);
/* False: a server with replicas has no primary, or is not protected. */
bool replicas_are_good(const json_t *pool);
bool replicas_lack_primary(const json_t *pool, const char *server);
/* ", 3 protected by replicas"; "" for a pool without replicas. */
void replicas_sum(const json_t *pool, char out[REPLICAS_SUM_MAX]);

/* Print a table of all instances, if a server has replicas. `pools`: results of servers_json(). */
void replicas_print(const json_t *pools);

#endif

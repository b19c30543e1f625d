/* redis_query.h - asks several Redis instances, once, for their role, their label and their number
 * of keys. The label is a key that names the pool and the server to which a Redis belongs.
 *
 * Threads:   one. Blocks for REDIS_QUERY_MS at most.
 * Ownership: the pool and the servers are borrowed. redis_query_fini() frees the result.
 * Errors:    an address that does not answer has the reason in `why`.
 */
#ifndef TWINRING_AGENT_VIEW_REDIS_QUERY_H
#define TWINRING_AGENT_VIEW_REDIS_QUERY_H

#include <jansson.h>

#include "common/client/redis_role.h"
#include "common/client/server_round.h"

enum { REDIS_QUERY_MS = 1500 };

struct redis_query {
	/* The caller sets the next four fields, and zeroes all others. */
	const struct server_spec *server; /* supplies the credentials */
	struct endpoint endpoint;
	bool tries_commands; /* test whether the coordinator's commands are allowed */
	bool reads_settings;

	char *info;    /* the text of INFO; NULL if there was no answer */
	char why[160]; /* set if `info` is NULL */
	struct redis_role role;
	struct label label;    /* zeroed if the Redis has no label */
	uint64_t keys;	       /* the number of keys in all databases */
	const char *forbidden; /* a command that the Redis refuses, or NULL */
	json_t *settings;      /* with `reads_settings`: the result of redis_settings_read() */

	/* Private. */
	struct round_call call;
	uint32_t answers;
};

/* Ask all `count` addresses at the same time. Nothing is changed at any of them. */
void redis_query_all(const struct pool_spec *pool, struct redis_query *queries, uint32_t count);
/* True if the Redis is loading its data, so that its label cannot be read. */
bool redis_query_is_loading(const struct redis_query *query);
void redis_query_fini(struct redis_query *query);

#endif

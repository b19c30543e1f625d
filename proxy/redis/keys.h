/* keys.h - KEYS and RANDOMKEY; DBSIZE and FLUSHDB where servers cannot answer them alone.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_KEYS_H
#define TWINRING_PROXY_REDIS_KEYS_H

#include "proxy/session/client_state.h"

/* KEYS and RANDOMKEY; DBSIZE while keys move; in a database that is a key prefix, DBSIZE and
 * FLUSHDB. */
void client_answer_keys(struct client_conn *c, const struct route *entry,
			const struct command *cmd);

#endif

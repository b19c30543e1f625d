/* keys.h - commands that need the keys of all servers of a pool, or of one key prefix.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_KEYS_H
#define TWINRING_PROXY_REDIS_KEYS_H

#include "proxy/session/client_state.h"

/* Answers KEYS and RANDOMKEY. This function also answers DBSIZE while keys move between servers,
 * and both DBSIZE and FLUSHDB if the client's database is implemented as a key prefix
 * (prefix.h). */
void client_answer_keys(struct client_conn *c, const struct route *entry,
			const struct command *cmd);

#endif

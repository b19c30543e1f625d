/* keys.h - commands that need the keys of all servers of a pool, or of one key prefix.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_KEYS_H
#define TWINRING_PROXY_REDIS_KEYS_H

#include "proxy/session/client_state.h"

/* Answers KEYS and RANDOMKEY. While keys move between servers, this function also answers DBSIZE.
 * If the client's database is implemented as a key prefix (prefix.h), it always answers DBSIZE and
 * FLUSHDB. */
void client_answer_keys(struct client_conn *c, const struct route *entry,
			const struct command *cmd);

#endif

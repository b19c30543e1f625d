/* prefix.h - clients whose database is a key prefix: the option `databases`.
 *
 * The parser has already added the prefix to their requests: resp_prefix.h. This module removes it
 * from the replies. A client may SELECT another database while a reply is in flight, so each
 * request remembers the length of its prefix.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_PREFIX_H
#define TWINRING_PROXY_REDIS_PREFIX_H

#include "proxy/session/client_state.h"

/* The limits with which codec_resp_prefixed parses this client's requests. `limits` are the
 * pool's. */
struct codec_limits client_prefix_limits(const struct client_conn *c,
					 const struct codec_limits *limits);
/* Answer a command that must be rewritten for such a database, or whose reply may contain keys.
 * False: the command takes the usual path. */
bool client_answer_prefixed(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Give the client this answer to the command `id`, with the keys as the client knows them. */
void client_tell_keys(struct request *req, uint16_t id, const struct answer *a);

#endif

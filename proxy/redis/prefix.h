/* prefix.h - emulates Redis databases with key prefixes. The option `databases` can map a database
 * number to a prefix. After a client has selected that database, all its keys get the prefix.
 *
 * The parser has already added the prefix to the keys of each request (resp_prefix.h). This module
 * removes the prefix from the keys in replies. By the time a reply arrives, the client may have
 * selected another database. So each request remembers the length of the prefix that it was sent
 * with.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_PREFIX_H
#define TWINRING_PROXY_REDIS_PREFIX_H

#include "proxy/session/client_state.h"

/* Returns a copy of the pool's `limits` that includes the client's prefix. Use the copy to parse
 * the client's requests with codec_resp_prefixed. */
struct codec_limits client_prefix_limits(const struct client_conn *c,
					 const struct codec_limits *limits);
/* Call it for a client whose database is a key prefix. It handles the commands that must be
 * rewritten for the prefix, and those whose reply may contain keys. Returns false for any other
 * command, which the caller then sends as usual. */
bool client_answer_prefixed(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);
/* Removes the prefix from the keys in `a`, the answer to the command `id`, and gives the result to
 * the client. */
void client_tell_keys(struct request *req, uint16_t id, const struct answer *a);

#endif

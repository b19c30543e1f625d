/* slot_policy.h - the retry policy for one slot of a Redis Cluster. It follows MOVED and ASK, and
 * retries requests that a node has refused.
 *
 * The retry queue (queue.h) keeps each request, and sends a copy, called a *try*. A try goes to the
 * slot's owner, or to the node that a redirection has named.
 *
 * A script can write, and then return an error that looks like a redirection. Retrying that script
 * would run it twice. So if the reply to a script is a redirection that the proxy did not expect,
 * the proxy first sends the same node a *check*: an EXISTS of the script's keys. If the EXISTS
 * succeeds, the node does serve those keys, so the redirection was not real: the script has run,
 * and has returned that error. The client then gets the error as the script's result.
 *
 * Threads:   the worker's own.
 * Ownership: as queue.h.
 * Errors:    a write that may have run gets its error at once, and is never sent again.
 */
#ifndef TWINRING_PROXY_RETRY_SLOT_POLICY_H
#define TWINRING_PROXY_RETRY_SLOT_POLICY_H

#include "common/proto/redis/resp_commands.h"
#include "proxy/retry/queue.h"

extern const struct retry_policy slot_policy;

/* True for a multi-key request or a transaction. Such a request can be overtaken while its slot is
 * migrating: a node that has only some of the keys refuses the request, but may still run the
 * client's next request. */
static inline bool slot_request_is_wide(const struct request *req)
{
	return req->key_count > 1 || req->info->shape == REPLY_T_EXEC;
}

/* `was` is a pool in any snapshot of the topology, possibly an old one. Returns the same pool in
 * the worker's newest snapshot, or NULL if that Cluster has been removed. */
const struct server_pool *slot_pool_now(const struct core *core, const struct server_pool *was);

#endif

/* slot_policy.h - the retry policy for one slot of a Redis Cluster.
 *
 * A try goes to the slot's owner, or to the node that a redirection has named.
 *
 * A script can write, and then return the words of a redirection. So a node that was thought to
 * serve gets an EXISTS of the script's keys first. If it answers that, the script has run, and its
 * client gets the error.
 *
 * Threads, ownership: as queue.h.
 * Errors:    a write that may have run gets its error at once, and is never sent again.
 */
#ifndef TWINRING_PROXY_RETRY_SLOT_POLICY_H
#define TWINRING_PROXY_RETRY_SLOT_POLICY_H

#include "common/proto/redis/resp_commands.h"
#include "proxy/retry/queue.h"

extern const struct retry_policy slot_policy;

/* While its slot moves, a node may refuse such a request and run the next one. */
static inline bool slot_request_is_wide(const struct request *req)
{
	return req->key_count > 1 || req->info->shape == REPLY_T_EXEC;
}

/* The Cluster of `was` in the newest view; NULL: it is gone. */
const struct server_pool *slot_pool_now(const struct core *core, const struct server_pool *was);

#endif

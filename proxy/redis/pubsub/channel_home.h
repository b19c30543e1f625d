/* channel_home.h - which node of a Redis Cluster gives us the messages of a channel.
 *
 * A Cluster passes each PUBLISH on to all its nodes, so a subscription at every node would bring
 * each message many times. All proxies subscribe and publish at one node instead, the owner of the
 * last slot that is served; so the numbers of PUBLISH and PUBSUB are right. A shard channel is at
 * the owner of its own slot. Keyspace notifications do not leave their node, and come from all of
 * them.
 *
 * When the last slot moves, the old owner keeps delivering the messages of the channels that it
 * has.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results point into the pool.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_CHANNEL_HOME_H
#define TWINRING_PROXY_REDIS_PUBSUB_CHANNEL_HOME_H

#include "proxy/core/server_pool.h"

static inline uint32_t channel_slot(const struct pool_slots *slots, struct slice name,
				    bool is_shard_channel)
{
	return is_shard_channel ? slot_of_key(name) : slots->channels_slot;
}

/* The id of no server: the Cluster has not reported its slots yet. */
#define CHANNEL_HOME_UNKNOWN UINT64_MAX

/* Returns the node's pool_server.id. 0: the pool is not a Cluster, so every server has messages. */
static inline uint64_t channel_home(const struct server_pool *pool, struct slice name,
				    bool is_shard_channel)
{
	if (pool == NULL || pool->slots == NULL) return 0;
	if (!pool->slots->are_known) return CHANNEL_HOME_UNKNOWN;
	return pool->servers[pool->slots->owners[channel_slot(pool->slots, name, is_shard_channel)]]
	    .id;
}

#endif

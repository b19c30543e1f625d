/* channel_home.h - which node of a Redis Cluster gives us the messages of a channel.
 *
 * A Cluster passes each PUBLISH on to all its nodes, so a subscription at every node would bring
 * each message many times. Instead, all proxies subscribe and publish at one node, the owner of the
 * highest slot that is served. That also makes the subscriber counts of PUBLISH and PUBSUB correct.
 * A shard channel is at the owner of its own slot. Keyspace notifications do not leave their node,
 * so they are subscribed to at every node.
 *
 * When the highest slot moves, its old owner keeps delivering the messages of its existing
 * subscriptions.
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

/* Matches no server. Used until the Cluster has reported its slots. */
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

/* channel_home.h - chooses the node of a Redis Cluster at which the proxy subscribes to a channel.
 *
 * A Cluster passes each PUBLISH on to all its nodes, so a proxy that subscribed at every node would
 * get each message many times. Instead, all proxies subscribe and publish at one node: the owner of
 * the highest assigned slot. A node counts only its own subscribers, so this also makes the counts
 * of PUBLISH and PUBSUB correct. Two kinds of channel use other nodes. For a shard channel
 * (SSUBSCRIBE), the proxy uses the node that owns the channel's slot. Keyspace notifications do not
 * leave their node, so the proxy subscribes to them at every node.
 *
 * When the highest slot moves to another node, the subscriptions at the old node keep working,
 * because the Cluster still passes each PUBLISH on to the old node.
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

/* A result of channel_home() that matches no server. channel_home() returns it until the Cluster
 * has reported its slots. */
#define CHANNEL_HOME_UNKNOWN UINT64_MAX

/* Returns the pool_server.id of the channel's node. Returns 0 if the pool is not a Cluster;
 * messages can then come from any server. */
static inline uint64_t channel_home(const struct server_pool *pool, struct slice name,
				    bool is_shard_channel)
{
	if (pool == NULL || pool->slots == NULL) return 0;
	if (!pool->slots->are_known) return CHANNEL_HOME_UNKNOWN;
	return pool->servers[pool->slots->owners[channel_slot(pool->slots, name, is_shard_channel)]]
	    .id;
}

#endif

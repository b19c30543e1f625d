/* shard_census.h - PUBSUB SHARDCHANNELS and SHARDNUMSUB in a Redis Cluster.
 *
 * Each node knows only the shard channels of its own slots. So all primaries are asked at once, and
 * their answers are merged.
 *
 * Threads:   the worker's own.
 * Ownership: the state is freed when the last node has answered.
 * Errors:    if a node fails, the client gets that node's error.
 */
#ifndef TWINRING_PROXY_REDIS_PUBSUB_SHARD_CENSUS_H
#define TWINRING_PROXY_REDIS_PUBSUB_SHARD_CENSUS_H

#include "proxy/core/request.h"

/* Sends `req` to all primaries. `req` must be PUBSUB SHARDCHANNELS or SHARDNUMSUB, and its pool
 * must be a Cluster. `req` gets exactly one answer, after this function has returned. */
void shard_census_send(struct request *req);

#endif

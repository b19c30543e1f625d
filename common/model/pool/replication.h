/* replication.h - what the settings of a pool say about its primaries and replicas.
 *
 * A server of the ring has one or more instances (`copy` in identifiers). Instance 0 is its `host`
 * and `port`, the others are its `replicas`. The order says nothing about which instance is the
 * primary now.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results borrow their texts from the pool or the server.
 * Errors:    none. replication_check.h checks the settings.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_REPLICATION_H
#define TWINRING_COMMON_MODEL_POOL_REPLICATION_H

#include "common/model/pool/own_names.h"
#include "common/model/pool/topology.h"

/* The coordinator starts the progress counter (REDIS_PROGRESS_KEY) at this value or higher. So a
 * lower counter is meaningless: it was recreated after a flush, or under a coordinator of release
 * 0.2.0. */
#define PROGRESS_MIN 1000000000000000

/* The prefix of the client names of the coordinator's connections to the instances. Writing a new
 * epoch mark to a server closes other connections, but leaves these open. */
#define COORDINATOR_CLIENT_PREFIX "twinring-coordinator"

enum { COPIES_MAX = REPLICAS_MAX + 1 };

/* A primary that is blocked by a slow command is replaced only after this time. */
enum { BUSY_PRIMARY_MS = 15000 };

/* The values in force, with their defaults. `write_copies_min` and `reads` are plain fields. */
enum promoted_by pool_promoted_by(const struct pool_spec *p);
uint32_t pool_write_copies(const struct pool_spec *p);

/* A `timeout_ms` that is longer than a failover takes at default settings. 0: the pool has no
 * replicas. */
uint32_t pool_failover_timeout_ms(const struct pool_spec *p);
/* The same, but if the coordinator promotes, long enough for BUSY_PRIMARY_MS too. */
uint32_t pool_stall_timeout_ms(const struct pool_spec *p);
/* The pool's `timeout_ms` minus the part that allows for a busy primary. The time limits for
 * replicas, hosts and held requests are derived from this value. */
uint32_t pool_plain_timeout_ms(const struct pool_spec *p);

/* The coordinator stops waiting for a replica that takes longer than this to confirm a write. */
uint32_t pool_confirm_ms(const struct pool_spec *p);

/* True with `promoted_by: agent` and `operator`: the coordinator sets up replication, and the
 * server's label (label.h) names the primary. */
bool pool_is_coordinated(const struct pool_spec *p);

/* True if the primary of `s` has to be discovered. That is so if `s` has `replicas`. It is also so
 * if `promoted_by` is `sentinel` or `other`, where the replicas need not be listed. Any other
 * server is used as in a pool without replicas. */
bool server_is_replicated(const struct pool_spec *p, const struct server_spec *s);
/* True if server_is_replicated() is true for any server of this ring. */
bool pool_is_replicated(const struct pool_spec *p);

/* True if a key that moves to or from `s` must have reached a replica before the move continues.
 * Proxies and the mover, which moves keys in the background, follow the same rule. The rule also
 * holds with `write_copies: 1`: a ring change must not lose keys that were stored long ago. */
bool server_moves_wait_for_replica(const struct pool_spec *p, const struct server_spec *s);

/* The first setting for replicas that the pool or one of its servers has, such as "replicas" or
 * "reads". NULL: it has none, so a program that does not support replicas can use the pool. */
const char *pool_replication_setting(const struct pool_spec *p);

/* Iterate over all instances: for (i = 0; i < server_copy_count(s); i++) server_copy_at(s, i). */
uint32_t server_copy_count(const struct server_spec *s);
struct replica_spec server_copy_at(const struct server_spec *s, uint32_t index);
/* The index of the instance with this endpoint, or -1. */
int server_copy_index(const struct server_spec *s, const struct endpoint *endpoint);
/* True if both servers have the same instances in the same order, with the same racks. */
bool server_copies_equal(const struct server_spec *a, const struct server_spec *b);
/* True if an instance of `a` has the address of an instance of `b`. */
bool servers_share_address(const struct server_spec *a, const struct server_spec *b);
/* True if `a` and `b`, servers of two rings of `pool`, are one Redis server: they have an address
 * in common, or they are the same master at the Sentinels. */
bool servers_share_data(const struct pool_spec *pool, const struct server_spec *a,
			const struct server_spec *b);

static inline bool pool_has_sentinel_auth(const struct pool_spec *p)
{
	return p->sentinel_user != NULL || p->sentinel_password != NULL ||
	       p->sentinel_password_file != NULL || p->sentinel_password_env != NULL;
}

#endif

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

/* The coordinator starts the progress counter above this. So a lower one was recreated after a
 * flush, or under a coordinator of release 0.2.0, and says nothing. */
#define PROGRESS_MIN 1000000000000000

/* How the names of the coordinator's connections to the instances begin. A new mark leaves them
 * open.
 */
#define COORDINATOR_CLIENT_PREFIX "twinring-coordinator"

enum { COPIES_MAX = REPLICAS_MAX + 1 };

/* A slow command may keep a primary from answering for this long before it is replaced. */
enum { BUSY_PRIMARY_MS = 15000 };

/* The values in force, with their defaults. `write_copies_min` and `reads` are plain fields. */
enum promoted_by pool_promoted_by(const struct pool_spec *p);
uint32_t pool_write_copies(const struct pool_spec *p);

/* A `timeout_ms` that is longer than a failover takes at default settings. 0: the pool has no
 * replicas. */
uint32_t pool_failover_timeout_ms(const struct pool_spec *p);
/* One that also outlasts a busy primary, if the coordinator promotes. */
uint32_t pool_stall_timeout_ms(const struct pool_spec *p);
/* The pool's `timeout_ms` without the part that is for a busy primary. The waits for replicas,
 * hosts and holds follow this time. */
uint32_t pool_plain_timeout_ms(const struct pool_spec *p);

/* The coordinator gives up a replica that needs longer to confirm a write. */
uint32_t pool_confirm_ms(const struct pool_spec *p);

/* True with `promoted_by: agent` and `operator`: the coordinator sets up replication, and the
 * label names the primary. */
bool pool_is_coordinated(const struct pool_spec *p);

/* True if the primary of `s` has to be searched for: `s` has `replicas`, or `promoted_by` is
 * `sentinel` or `other`, where the replicas need not be listed. Other servers are used as they are
 * in a pool without replicas. */
bool server_is_replicated(const struct pool_spec *p, const struct server_spec *s);
/* True if server_is_replicated() is true for any server of this ring. */
bool pool_is_replicated(const struct pool_spec *p);

/* True if a key that moves to or from `s` must have reached a replica before the move continues.
 * Proxies and the mover follow the same rule. It also holds with `write_copies: 1`: a ring change
 * must not lose keys that were stored long ago. */
bool server_moves_wait_for_replica(const struct pool_spec *p, const struct server_spec *s);

/* The first setting for replicas that the pool or one of its servers has, such as "replicas" or
 * "reads". NULL: it has none, so programs that do not know replicas understand all of it. */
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

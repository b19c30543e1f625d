/* replication.h - what the settings of a pool say about its primaries and replicas.
 *
 * A server of the ring has one or more instances. Instance 0 is at the server's `host` and `port`.
 * The other instances are those listed under `replicas`. The order says nothing about which
 * instance is the primary now.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results borrow their texts from the pool or the server.
 * Errors:    none. replication_check.h checks the settings.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_REPLICATION_H
#define TWINRING_COMMON_MODEL_POOL_REPLICATION_H

#include "common/model/pool/own_names.h"
#include "common/model/pool/topology.h"

/* The progress counter (REDIS_PROGRESS_KEY) grows with writes, and shows which instance has the
 * newest data. The coordinator initializes the counter to at least PROGRESS_MIN. But if a flush has
 * deleted the counter, the counter starts from zero. So a
 * value below PROGRESS_MIN says nothing about how new the data is. */
#define PROGRESS_MIN 1000000000000000

/* The coordinator's connections to the instances have client names with this prefix. When a ring
 * change moves to its next step, the coordinator kills the server's client connections. It
 * recognizes its own connections by this prefix, and keeps them. */
#define COORDINATOR_CLIENT_PREFIX "twinring-coordinator"

enum { INSTANCES_MAX = REPLICAS_MAX + 1 };

/* How long a slow command may block a primary before the coordinator replaces that primary. */
enum { BUSY_PRIMARY_MS = 15000 };
/* The same for a primary that answers -BUSY, and so is known to run a script. */
enum { SCRIPT_PRIMARY_MS = 120000 };

/* The effective values of these options, with defaults applied. `write_copies_min` and `reads` need
 * no such function: read their fields directly. */
enum promoted_by pool_promoted_by(const struct pool_spec *p);
uint32_t pool_write_copies(const struct pool_spec *p);

/* Outlasts a failover by Sentinel, whose `down-after-milliseconds` is 30000 by default. */
enum { SENTINEL_FAILOVER_MS = 45000 };

/* Returns the timeout from which other time limits, such as pool_confirm_ms(), are derived. A
 * pool's `timeout_ms` may include extra time, so that requests can wait while a slow command blocks
 * the primary. That extra time should not lengthen the other limits. So in a pool whose replicas
 * the coordinator promotes, this function subtracts up to BUSY_PRIMARY_MS from `timeout_ms`. The
 * subtraction never takes the value below 5000, which outlasts a failover. For example,
 * 3000 stays 3000, anything from 5000 to 20000 gives 5000, and 30000 gives 15000. For any other
 * pool, the result is `timeout_ms`. */
uint32_t pool_plain_timeout_ms(const struct pool_spec *p);

/* The coordinator stops waiting for a replica that takes longer than this to confirm a write. */
uint32_t pool_confirm_ms(const struct pool_spec *p);

/* True if `promoted_by` is `agent` or `operator`. The coordinator then sets up replication, and
 * writes a key that names the primary: the server's label (label.h). */
bool pool_is_coordinated(const struct pool_spec *p);

/* True if `s` may have several instances, so that its primary has to be discovered. That is the
 * case if `s` lists `replicas`. With `promoted_by: sentinel` or `other`, the result is true for
 * every server, because such a pool need not list its replicas. If the result is false, `s` is used
 * like a server of a pool without replicas. */
bool server_is_replicated(const struct pool_spec *p, const struct server_spec *s);
/* True if server_is_replicated() is true for any server of this ring. */
bool pool_is_replicated(const struct pool_spec *p);

/* During a ring change, proxies and the coordinator move keys between servers. True if moving a key
 * to or from `s` must wait until a replica of `s` has that change. The wait applies even with
 * `write_copies: 1`, because a ring change must not lose keys that were stored long ago. */
bool server_moves_wait_for_replica(const struct pool_spec *p, const struct server_spec *s);

/* Returns the name of the first replication setting that the pool or one of its servers uses, such
 * as "replicas" or "reads". Returns NULL if there is none; a program without support for replicas
 * can then use the pool. */
const char *pool_replication_setting(const struct pool_spec *p);

/* Iterate over all instances: for (i = 0; i < server_instance_count(s); i++) server_instance_at(s,
 * i). */
uint32_t server_instance_count(const struct server_spec *s);
struct replica_spec server_instance_at(const struct server_spec *s, uint32_t index);
/* The index of the instance with this endpoint, or -1. */
int server_instance_index(const struct server_spec *s, const struct endpoint *endpoint);
/* True if both servers have the same instances in the same order, with the same racks. */
bool server_instances_equal(const struct server_spec *a, const struct server_spec *b);
/* True if an instance of `a` has the address of an instance of `b`. */
bool servers_share_address(const struct server_spec *a, const struct server_spec *b);
/* True if `a` and `b`, which come from the old and the new ring of `pool`, are the same Redis
 * server. That is so if they share an address, or have the same master name at the Sentinels. */
bool servers_share_data(const struct pool_spec *pool, const struct server_spec *a,
			const struct server_spec *b);

static inline bool pool_has_sentinel_auth(const struct pool_spec *p)
{
	return p->sentinel_user != NULL || p->sentinel_password != NULL ||
	       p->sentinel_password_file != NULL || p->sentinel_password_env != NULL;
}

#endif

/* server_pool.h - one pool as a snapshot holds it, and a snapshot as one worker sees it.
 *
 * A pool has its servers, its ring, its codec, its counters.
 *
 * Ownership: built by main, immutable, read by every worker until the last snapshot that has it
 * dies. A pool that does not change is part of one snapshot after the other.
 */
#ifndef TWINRING_PROXY_CORE_SERVER_POOL_H
#define TWINRING_PROXY_CORE_SERVER_POOL_H

#include "common/model/pool/gutter_check.h"
#include "common/model/pool/label.h"
#include "common/model/pool/server_set.h"
#include "common/model/pool/topology.h"
#include "common/net/net.h"
#include "common/ring/slot.h"
#include "proxy/core/core.h"
#include "proxy/core/failure_policy.h"

struct dest;
struct host_name;
struct pending_list;
struct pool_dests;
struct route;
struct snapshot;

/* Counts who still uses a snapshot. */
struct snapshot_life {
	uint32_t refs; /* atomic: one per worker that still uses it, one of main's */
	struct snapshot *snapshot;
	/* Called on the thread that drops the last reference; main frees it from there. */
	void (*on_unused)(void *ctx, struct snapshot *s);
	void *ctx;
};

void snapshot_life_ref(struct snapshot_life *life);
void snapshot_life_unref(struct snapshot_life *life);

struct instance_address {
	struct net_addr addr;
	char *host; /* its certificate must have this name */
};

/* One copy of a server with replicas, as the search has found it: snapshot/searches.h. Or a node of
 * a Redis Cluster: snapshot/cluster_servers.h. */
struct server_copy {
	char *host; /* its certificate must have this name; NULL: there is no primary */
	char process[LABEL_PROCESS_MAX]; /* its run_id; in a Cluster its node id */
	uint64_t search;		 /* for MAIN_DOUBT */
	bool is_replica;
	bool is_lost; /* no copy answers and no failover is coming, so requests fail at once */
	/* Only of the primary: */
	uint64_t term;
	uint32_t tenure;		 /* from search_state */
	char history[LABEL_PROCESS_MAX]; /* its master_replid */
	struct instance_address *others; /* [other_count]: all listed instances but this one */
	uint32_t other_count;
	struct pool_server *replicas; /* [replica_count]: those that may be read */
	uint32_t replica_count;
	uint32_t preferred_count;   /* reads try so many of them before the primary */
	uint32_t replica_dest_base; /* replica i is destination replica_dest_base + i */
	/* Only in a Cluster: */
	const char *ip, *hostname; /* by which other nodes may name it; borrowed, or NULL */
	uint32_t slot_count;
	bool has_failed;    /* as the other nodes say */
	uint32_t last_slot; /* if it has any */
};

/* The slots of a pool that is a Redis Cluster. */
struct pool_slots {
	bool are_known;	     /* false: its servers are the seeds, and must get no request */
	bool has_lost_owner; /* a primary with slots has no address, and is none of its servers */
	bool has_lost_shard; /* a server with slots has `is_lost` */
	bool is_down;	     /* cluster_state:fail */
	bool is_rebalancing; /* slots are moving, or have moved in the last seconds */
	uint32_t channels_slot;	     /* its owner has the channels: redis/pubsub/channel_home.h */
	uint32_t moving_count;	     /* slots whose keys are on two nodes */
	uint64_t digest;	     /* of the owners */
	uint64_t calm_digest;	     /* the same, but 0 during a rebalance */
	struct server_set replicas;  /* all that have not failed, named by their primaries */
	uint16_t owners[SLOT_COUNT]; /* indexes of servers; any server if the slot has no owner */
	uint8_t moving[SLOT_COUNT / 8]; /* a bit for each slot that counts in `moving_count` */
};

static inline bool pool_slot_is_moving(const struct pool_slots *slots, uint32_t slot)
{
	return slots->moving[slot / 8] >> slot % 8 & 1;
}

/* Why a request must not go straight to a server. They share one word, so one test finds that there
 * is none. All but the first are set only in a pool with a gutter. */
enum server_alarm {
	ALARM_LATE = 1,		/* a count: server/conn/late_writes.h */
	ALARM_MARKED = 1 << 18, /* a count: workers that have it marked down */
	ALARM_FLUSH = 1 << 29,	/* it has missed a flush */
	ALARM_NOTES = 1 << 30,	/* spool/pending_deletes.h */
	ALARMS_LATE = ALARM_MARKED - 1,
	ALARMS_DOWN = ALARM_FLUSH - 1, /* a late write, or marked down */
	ALARMS_AWAY = ALARM_NOTES - 1, /* the same, or a missed flush */
};

/* What all workers know about the current outage of a server in a pool with a gutter. The fields
 * are atomic, and zero between outages. */
struct server_outage {
	uint64_t since_us; /* when it got one of ALARMS_DOWN */
	/* The end of the agent's verdict that other hosts reach the server: process/unreached.h. */
	uint64_t cut_off_until_us;
	uint64_t reached_us; /* when it last answered a probe */
	bool is_refused;     /* its latest failure was a refused connection */
	bool is_told;	     /* the log has said that it outlasts `gutter_ms` */
};

struct pool_server {
	const struct server_spec *spec;
	struct net_addr addr;	/* len 0: the name does not resolve (yet)                       */
	struct host_name *name; /* all its addresses, up to date; NULL: the host is numeric */
	uint64_t id;		/* same id: same host and credentials; never reused          */
	struct stats_server *stats;
	uint32_t *alarms;	    /* atomic, the same while `id` is: enum server_alarm; or NULL */
	uint32_t *lag_count;	    /* the same: connections that lag, server/conn/conn_confirm.h */
	struct pending_list *notes; /* one reference; NULL: its pool has no gutter */
	struct server_outage *outage; /* lives as long as `notes`; NULL without `notes` */
	/* With replicas: the copy at `addr`, and `name` is NULL. In a Cluster: the node. Else
	 * NULL. */
	struct server_copy *copy;
};

/* For a server with `notes`. */
static inline uint32_t pool_server_alarms(const struct pool_server *server)
{
	return __atomic_load_n(server->alarms, __ATOMIC_ACQUIRE);
}

/* For a server with `notes`: how long it has been down, or 0. */
static inline uint64_t pool_server_down_us(const struct pool_server *server, uint64_t now_us)
{
	const uint64_t since_us = __atomic_load_n(&server->outage->since_us, __ATOMIC_RELAXED);
	return since_us != 0 && since_us < now_us ? now_us - since_us : 0;
}

/* True if this host cannot reach the server, but other hosts can. */
static inline bool pool_server_is_cut_off(const struct pool_server *server, uint64_t now_us)
{
	return server->outage && !server->spec->ejected &&
	       now_us < __atomic_load_n(&server->outage->cut_off_until_us, __ATOMIC_RELAXED) &&
	       (pool_server_alarms(server) & ALARMS_DOWN);
}

/* The name that TLS checks. */
static inline const char *pool_server_host(const struct pool_server *server)
{
	return server->copy ? server->copy->host : server->spec->endpoint.host;
}

struct server_pool {
	uint64_t serial; /* of the first snapshot that has it */
	const struct pool_spec *spec;
	const struct codec *codec;
	struct codec_limits limits;
	struct ring *ring;
	struct tls_context *tls;     /* to the servers; NULL: none                   */
	struct pool_server *servers; /* [spec->server_count]                         */
	uint32_t dest_base;	     /* server i is destination dest_base + i        */
	uint32_t dest_count;	     /* its servers, then the replicas that are read */
	uint32_t lanes;		     /* connections a worker may hold to each server */
	uint64_t unheard_max_bytes;  /* for each connection: conn_takes_async() */
	struct stats_pool *stats;
	struct stats_user **users; /* [user_count], as in pool_users() */
	uint32_t user_count;
	struct route *root; /* where its requests enter; NULL: of a pool that is still to come */
	const struct server_pool *next; /* as it is to become; NULL: stable                      */
	bool in_transition;		/* it, or the pool that it is the next of, is          */
	uint32_t plain_timeout_ms;	/* pool_plain_timeout_ms() */
	bool has_replicas;		/* in this ring, or in the other one of its transition */
	bool reads_replicas;		/* `reads: near` or `replicas` */
	bool has_local_cache;
	/* It is fenced, or its Cluster is down. Its keys may change where no cache hears of it. */
	bool serves_nothing;
	/* For caches. While the first stays the same, so do the ring and all servers. The second
	 * also covers the slots of a Cluster. */
	uint64_t servers_digest, placement_digest;
	/* Copies from struct dialect, for the path of a request. */
	bool counts_results, shares_connections, arithmetic_errors_stay, groups_errors;
	bool failures_say_err;
	enum on_server_error on_failure; /* spec->on_error, or ON_ERROR_ERR; for the codec */
	/* Redis, when there may be an agent: read the label of each server that we connect to */
	bool checks_labels;
	bool is_labelled;    /* a store whose servers have all been given their label */
	bool needs_labels;   /* the topology may be too old to serve by without one  */
	bool asks_first;     /* nobody is served yet: one worker asks all servers now */
	const char *cluster; /* the topology's lineage; "" when it comes from a file */
	const struct pool_spec *label_spec; /* whose epoch counts: the pool, also for its `next` */
	char ring_label[LABEL_RING_CHARS + 1]; /* label_ring() of `ring` without ejections */
	const struct route *failover;	 /* takes the keys of ejected servers; NULL: none does */
	struct route *gutter;		 /* of the ring in force; NULL: `gutter_ms` is 0 */
	const struct pool_slots *slots;	 /* NULL: the pool is no Redis Cluster */
	const struct route *slots_route; /* of a Cluster: `root` without its fence */
	struct failure_policy policy;
};

/* True if the pool's errors say whether a request has run: server/base/outcome.h. */
static inline bool pool_tells_outcome(const struct server_pool *pool)
{
	return pool->policy.retries;
}

/* True if a request may wait for long, so that it matters when its client gives up: for a primary,
 * for the next phase of a transition, or for a stalled server with `gutter_on_hangup`. */
static inline bool pool_makes_wait(const struct server_pool *pool)
{
	return pool_tells_outcome(pool) || pool->in_transition || pool_watches_hangups(pool->spec);
}

/* A topology does not name a pool's mode. False: the pool is known to be more than a cache. */
static inline bool pool_may_be_cache(const struct server_pool *pool)
{
	return !pool->is_labelled && !pool->has_replicas && pool->slots == NULL;
}

/* True if a key may go from one of its servers to another. */
static inline bool pool_moves_keys(const struct server_pool *pool)
{
	return pool->in_transition || (pool->slots != NULL && pool->slots->is_rebalancing);
}

/* NULL: connections to this server of the pool are plain. */
static inline struct tls_context *pool_server_tls(const struct server_pool *pool,
						  const struct pool_server *server)
{
	return server->spec->is_plain ? NULL : pool->tls;
}

/* A snapshot as one worker sees it: with the worker's destinations. The worker holds a reference to
 * the newest, and each request to the one that it is routed by. When the last reference is gone, no
 * request that was routed by that snapshot is in flight here any more. */
struct snapshot_view {
	struct snapshot *snapshot;
	const struct server_pool *const *pools; /* [pool_count], the snapshot's */
	uint32_t pool_count;
	/* [dest_room]; server i of a pool is dests[dest_base + i]. Between pools there may be
	 * NULLs: loop with view_next_dest(). */
	struct dest **dests;
	uint32_t dest_room;
	bool has_cluster;	   /* some pool has `slots` */
	bool has_waits;		   /* some pool is a pool_makes_wait() */
	struct pool_dests **owned; /* worker/views.c: one for each pool of the snapshot */
	uint32_t refs;
	void (*on_unused)(struct snapshot_view *v);
	struct core *core;
};

static inline void view_unref(struct snapshot_view *v)
{
	if (--v->refs == 0) v->on_unused(v);
}

/* The next destination from number *place on, which it advances; NULL: there is no more. */
static inline struct dest *view_next_dest(const struct snapshot_view *v, uint32_t *place)
{
	while (*place < v->dest_room)
		if (v->dests[(*place)++]) return v->dests[*place - 1];
	return NULL;
}

/* Where requests of the pool of this name enter, or NULL. */
const struct route *view_pool_root(const struct snapshot_view *v, const char *pool);

#endif

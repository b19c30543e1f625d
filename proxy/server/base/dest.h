/* dest.h - the data of a destination: one server as one worker sees it. Begin with destination.h.
 *
 * Threads:   its worker's own.
 * Ownership: a member with "private:" belongs to those files alone; tests/lint/private.py checks.
 * Errors:    none; this header has only types and questions.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_DEST_H
#define TWINRING_PROXY_SERVER_BASE_DEST_H

#include "common/base/list.h"
#include "common/proto/redis/redis_clock.h"
#include "common/proto/redis/redis_progress.h"
#include "proxy/core/request.h"
#include "proxy/server/base/quirks.h"
#include "proxy/server/health/health.h"

/* Does a memcached know the meta commands? Only asked when a client uses them:
 * proxy/worker/worker.h. From then on each new connection asks first, as another program may have
 * taken the server's place. */
enum dest_meta {
	DEST_META_UNASKED,
	DEST_META_ASKED,
	DEST_META_KNOWN,
	DEST_META_LACKING,
	DEST_META_SILENT, /* it cannot be reached: the next connection asks */
};

/* Why requests do not go straight to a connection. */
enum dest_detour {
	DETOUR_NONE,
	DETOUR_READS,	/* replicas may answer them: retry/replica_reads.h */
	DETOUR_SLOTS,	/* a node of a Redis Cluster */
	DETOUR_DEPOSED, /* dest_depose() */
};

/* The part of a local cache that stands before one server: cache/local_cache.h. */
struct dest_cache {
	/* For a read that a pool's ring has led here. False: the server must answer it. */
	bool (*take_read)(struct dest_cache *cache, struct request *req);
	/* Sees each request for the server. Sends the reads that `req` must not overtake. */
	void (*keep_order)(struct dest_cache *cache, const struct request *req);
};

struct dest {
	struct core *core;
	const struct server_pool *pool; /* of the newest snapshot that names it */
	const struct pool_server *server;
	struct server_slot *stats;
	uint64_t id; /* pool_server.id */
	uint32_t refs;
	uint8_t detour;	      /* enum dest_detour */
	uint8_t meta;	      /* enum dest_meta */
	bool sees_replies;    /* it has failed, or mcrouter's results are counted */
	struct health health; /* private: health */
	struct conn **lanes;  /* [lane_count]; NULL: not connected */
	uint32_t lane_count;
	uint32_t fast_count_max; /* `inflight_max` if clients share one lane, else 0: dest_send() */
	uint32_t primary_count_max; /* the same for a primary with replicas */
	uint32_t *alarms;	    /* dest_alarms() */
	struct dest_cache *cache;   /* or NULL */
	struct conn *probe;	    /* a connection that is being tried */
	struct io_timer probe_timer;
	LIST_HEAD(, conn) quarantine;
	uint32_t lost_write_wait_us; /* probes must be good for so long; 0: no write is lost */
	uint32_t breaks;	     /* connections that an error or the server has ended */
	uint64_t broken_us;	     /* when the last of those ended */
	struct quirks quirks;
	struct net_addr addr;	 /* of a name: the one that all of this was learnt from */
	bool has_one_address;	 /* so every proxy uses `addr` */
	uint32_t address_skip;	 /* for dial_next() */
	uint64_t unheard_log_us; /* the log may tell of dropped requests again from then on */
	struct {
		bool writes, reads, moves; /* their replies wait for a replica */
		bool counts;		   /* progress_is_kept() */
		uint8_t copies;		   /* twinring:copies, as last read; 0: not known */
		struct prover *prover;	   /* conn/proof.h; or NULL */
		uint64_t lagged_us;	   /* when this worker last saw late confirmations */
		uint64_t log_us; /* the log may tell of a refused check again from then on */
	} confirms;
	uint64_t doubted_us;		     /* when it last sent MAIN_DOUBT */
	struct snapshot_life *last_snapshot; /* see dest_retire(); NULL: the newest view has it */
	struct {
		struct label *label; /* what the server said last; NULL: it has none, or ... */
		bool has_told;	     /* ... false: it has not been asked */
		bool is_awaited;     /* counted in core.servers.labels_awaited */
	} told;			     /* private: dest_facts */
	struct {
		uint64_t asked_us; /* when the open question was asked; 0: there is none */
		uint64_t until_us; /* the server is not asked again before then */
		uint32_t version;  /* redis_version.h */
		bool is_lacking;   /* it has refused the last HELLO 3 */
		bool owes_version; /* ... and has not been asked for INFO since */
	} resp3;		   /* private: dest_facts */
	struct {
		enum progress_way way;
		uint64_t retry_us; /* INCR is tried again from then on */
		bool has_warned;
	} counter; /* private: progress */
	struct {
		struct abandoned_conn *items;
		uint32_t count;
	} abandoned; /* private: conn_abandoned */
	struct {
		uint64_t in_queue_bytes, out_queue_bytes; /* as they stand in `stats` */
		LIST_ENTRY(dest) connected;		  /* in core.servers, if ... */
		bool is_connected;
	} gauges; /* private: dest_lanes */
	struct {
		uint64_t records_id;	  /* of a cache that keys move to: see redis_import.h */
		struct redis_clock clock; /* of a server that keys move to */
		uint32_t clock_breaks;	  /* `breaks` when it was asked */
		bool gives_texts;	  /* as a source: its last key was a short string */
		/* As a source: the mark under which it did not know BLESS. An upgrade cannot matter
		 * under this mark, because clients do not write to moving keys at their source. */
		char lacks_bless_at[32];
	} imports; /* private: proxy/routes/moving */
	struct {
		bool is_refusing; /* its last word was -CLUSTERDOWN or -LOADING */
		bool has_had_try; /* a retry queue has sent it a request */
	} retries;		  /* private: proxy/retry retry_hooks */
	struct {
		uint16_t *numbers; /* of the database that has each group of lanes */
		uint32_t count;
	} databases; /* private: database_lanes */
	struct garbage garbage;
	struct conn *first_lanes[]; /* [pool->lanes]: `lanes`, until an own lane is used */
};

static inline enum dest_state dest_state(const struct dest *d)
{
	return health_state(&d->health);
}

static inline const struct failure_policy *dest_policy(const struct dest *d)
{
	return &d->pool->policy;
}

/* True if a replica may take over: the server has replicas, or is a node of a Cluster. */
static inline bool dest_can_fail_over(const struct dest *d)
{
	return d->server->copy != NULL;
}

static inline void dest_ref(struct dest *d)
{
	d->refs++;
}

/* True while confirmations of this server are late, in any worker: conn_confirm.h. */
static inline bool dest_replica_lags(const struct dest *d)
{
	const uint32_t *count = d->server->lag_count;
	return count != NULL && __atomic_load_n(count, __ATOMIC_RELAXED) > 0;
}

/* enum server_alarm, of all workers. */
static inline uint32_t dest_alarms(const struct dest *d)
{
	return __atomic_load_n(d->alarms, __ATOMIC_RELAXED);
}

/* Connections with late writes, and workers with lost ones: late_writes.h. */
static inline uint32_t dest_late_count(const struct dest *d)
{
	return dest_alarms(d) & ALARMS_LATE;
}

/* How much longer than reads the writes to this server wait. */
static inline uint64_t dest_write_extra_us(const struct dest *d)
{
	return d->server->spec->is_own_store ? 0 : dest_policy(d)->write_extra_us;
}

/* Lanes are numbered so: those that clients share, the same for RESP3, and then pairs of both
 * kinds: for looks, and in turn for an own lane and for database_lanes.h. An own
 * lane is for one client at a time, whose server has to remember something of it (WATCH). Requests
 * with via = dest_own_choice() go there, and to no other connection if that one is closed before
 * they are sent. redis/transaction/own_lanes.h lends them. */
static inline struct lane_choice dest_own_choice(uint32_t own, uint8_t dialect)
{
	return (struct lane_choice){ .dialect = dialect, .kind = LANE_OWN, .own = own & 0x7fff };
}

/* The first lane of own lane 0. */
static inline uint32_t dest_first_own_lane(const struct dest *d)
{
	return 2 * (d->pool->spec->server_connections + 1);
}

static inline bool dest_lane_is_own(const struct dest *d, uint32_t lane)
{
	return lane >= dest_first_own_lane(d) && (lane - dest_first_own_lane(d)) % 4 < 2;
}

static inline bool dest_lane_is_for_looks(const struct dest *d, uint32_t lane)
{
	return lane / 2 == d->pool->spec->server_connections;
}

static inline uint8_t dest_lane_dialect(const struct dest *d, uint32_t lane)
{
	if (lane >= 2 * d->pool->spec->server_connections) return 2 + (lane & 1);
	return lane < d->pool->spec->server_connections ? 2 : 3;
}

#endif

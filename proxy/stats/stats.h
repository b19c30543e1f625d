/* stats.h - the metrics of all workers: kept by name, summed when somebody asks.
 *
 * Threads:   get and unref on the main thread only. A worker writes only its own slot of each
 *            entry, and any thread may sum the slots of an entry that it holds.
 * Ownership: the main thread owns `struct stats`. A snapshot holds references to the entries of
 *            its pools and servers, so that counters outlive a reload, and go when the name is
 *            gone.
 * Errors:    none; without memory the process aborts.
 */
#ifndef TWINRING_PROXY_STATS_STATS_H
#define TWINRING_PROXY_STATS_STATS_H

#include "common/proto/codec.h"
#include "common/base/metric.h"
#include "common/base/memory.h"
#include "proxy/stats/mcrouter.h"
#include "proxy/stats/wait_watch.h"

/* clang-format off */
enum pool_metric {
#define POOL(name)   POOL_##name,
#define SERVER(name)
#define WORKER(name)
#define METRIC(scope, name, type, help) scope(name)
#include "proxy/stats/metrics.def"

	POOL_METRIC_MAX
};
enum server_metric {
#undef POOL
#undef SERVER
#define POOL(name)
#define SERVER(name) SERVER_##name,
#include "proxy/stats/metrics.def"

	SERVER_METRIC_MAX
};
enum worker_metric {
#undef SERVER
#undef WORKER
#define SERVER(name)
#define WORKER(name) WORKER_##name,
#include "proxy/stats/metrics.def"

	WORKER_METRIC_MAX
};
#undef METRIC
#undef POOL
#undef SERVER
#undef WORKER
/* clang-format on */

/* What the memcached servers of a pool have told one worker: memcached/server_sums.h. */
struct server_sums {
	uint64_t asked_us; /* 0: never */
	uint32_t awaited;
	struct json_t *values; /* or NULL */
};

/* One worker's share; on cache lines of its own. */
struct pool_slot {
	uint64_t m[POOL_METRIC_MAX];
	struct hist latency;	     /* request parsed to reply ready */
	uint64_t *commands;	     /* requests by op_info.id, codec->op_count entries */
	uint64_t *command_us;	     /* their time, from arrival to reply; the same entries */
	struct error_counts *errors; /* error_counts.h; or NULL */
	struct server_sums sums;
} __attribute__((aligned(64)));

enum { RECENT_REPLIES = 64 };

struct server_slot {
	uint64_t m[SERVER_METRIC_MAX];
	struct hist latency; /* queued for the server to its reply read */
	/* Only when the program is called mcrouter: */
	uint64_t results[RESULT_MAX];
	uint64_t recent_latency; /* a moving average in us, times RECENT_REPLIES; 0: no reply yet */
} __attribute__((aligned(64)));

struct worker_slot {
	uint64_t m[WORKER_METRIC_MAX];
	uint64_t mcrouter[COUNT_OF_WORKERS]; /* enum mcrouter_count */
} __attribute__((aligned(64)));

/* What slowness.h remembers about one server. */
struct slowness {
	uint64_t subject;	    /* the fault_state.subject that this is about */
	uint64_t since_ms;	    /* Unix time; 0: the server is not slow */
	uint64_t told_us;	    /* when the next two got their values */
	uint32_t mean_us, peers_us; /* as they are reported */
	uint8_t steps;		    /* a bit for each slow step; the newest is the lowest */
};

enum { COMMAND_NOTES = 6, COMMAND_NOTE_US = 10000000 }; /* samples that cover a minute */

struct command_sample;
struct fault_state;
struct heavy;
struct history;
struct kept_info;
struct notable;
struct recent;
struct scripts;

struct stats_pool {
	char *name;
	const struct codec *codec;
	struct pool_slot *slots;     /* [worker] */
	struct notable *notable;     /* its slow requests and hot keys */
	struct heavy *heavy;	     /* its busiest clients and largest values */
	struct fault_state *faults;  /* of the proxy itself, and what clients get: faults.h */
	struct refusals *refusals;   /* refusals.h */
	struct hit_watch *hit_watch; /* main only: hit_watch.h */
	struct hit_history *history; /* main only: history.h; NULL: no read yet */
	uint64_t *at_reset;	     /* atomic: since_reset.h */
	struct recent *recent;	     /* main only: recent.h */
	/* Main only: command_times.h. The newest is first; NULL: not made yet. */
	struct command_sample *command_notes[COMMAND_NOTES];
	/* Main only: what the log has last said of a rack that needs a repair. */
	uint64_t logged_differing_keys, logged_flagged_servers;
	uint64_t local_cache_limit_bytes; /* main only; 0: the pool has no local cache */
	struct json_t *cluster; /* main only: process/cluster_status.h; NULL: no Redis Cluster */
	uint32_t redis_version; /* atomic: what HELLO has named last; 0: nothing yet */
	uint32_t workers;
	struct stats_pool *next;      /* private to this folder from here */
	struct stats_server *servers; /* in the order they came: hh.next */
	struct stats_user *users;     /* the same: user_stats.h */
	struct stats *owner;	      /* NULL: replaced, or the registry is gone */
	uint32_t refs;
	bool
	    fails_open; /* atomic, the workers': `tko_upper` keeps servers from being marked down */
};

struct stats_server {
	char *name;		    /* ring name */
	struct server_slot *slots;  /* [worker]  */
	struct fault_state *faults; /* faults.h */
	UT_hash_handle hh;	    /* private to this folder from here: by name, in its pool */
	struct stats_pool *pool;
	uint32_t refs;
	uint32_t last_error;	 /* atomic: enum err */
	uint64_t failures;	 /* atomic: see stats_server_fail() */
	bool is_cluster_node;	 /* atomic: it has answered as a node of a Redis Cluster */
	struct json_t *copies;	 /* main only: process/replica_report.h; NULL: it has no replicas */
	struct history *history; /* main only: history.h; NULL: no request yet */
	struct recent *recent;	 /* main only: recent.h */
	struct slowness slowness; /* main only */
	struct wait_watch wait_watch;
};

struct stats {
	uint32_t workers;
	struct worker_slot *slots; /* [worker]                                        */
	struct stats_pool *pools;  /* in order of creation; one per name              */
	uint64_t retired_total;	   /* connections ever made by entries that are gone  */
	struct scripts *scripts;
	struct kept_info *kept_info; /* any thread: shared/kept_info.h */
};

/* The rows of metrics.def. */
extern const struct metric_info stats_pool_metrics[POOL_METRIC_MAX];
extern const struct metric_info stats_server_metrics[SERVER_METRIC_MAX];
extern const struct metric_info stats_worker_metrics[WORKER_METRIC_MAX];

/* Zeroed, on cache lines of its own. Running out of memory aborts. */
void *stats_alloc(size_t count, size_t size);

struct stats *stats_new(uint32_t workers);
void stats_free(struct stats **s);

struct worker_slot *stats_worker(struct stats *s, uint32_t worker);
/* Those of all pools: scripts.h */
struct scripts *stats_scripts(struct stats *s);

/* Find or create; each call takes a reference, and a server's entry holds one on its pool's. A pool
 * that changes protocol gets new counters. Running out of memory aborts. */
struct stats_pool *stats_pool_get(struct stats *s, const char *name, const struct codec *codec);
struct stats_server *stats_server_get(struct stats_pool *p, const char *ring_name);
void stats_pool_unref(struct stats_pool *p);
void stats_server_unref(struct stats_server *s);

uint64_t stats_pool_sum(const struct stats_pool *p, enum pool_metric m);
uint64_t stats_server_sum(const struct stats_server *s, enum server_metric m);
/* All keys that reads did not find. */
uint64_t stats_pool_missed_keys(const struct stats_pool *p);
/* Requests of this kind: op_info.id. */
uint64_t stats_pool_commands(const struct stats_pool *p, uint32_t op_id);
uint64_t stats_server_replies_in_time(const struct stats_server *s);
/* All answers' times together. */
uint64_t stats_server_latency_us(const struct stats_server *s);
/* Count `n` failures of the server. Returns how many there are in a row, of all workers together:
 * a reply in time to any worker ends the row. Any thread. */
uint32_t stats_server_fail(struct stats_server *s, enum err e, uint32_t n);
/* The failures in a row; *last_out is the reason of the latest one. */
uint32_t stats_server_failures(const struct stats_server *s, enum err *last_out);
uint64_t stats_worker_sum(const struct stats *s, enum worker_metric m);
/* Sums over all workers. The histogram is written over. */
void stats_pool_latency(const struct stats_pool *p, struct hist *out);
void stats_server_latency(const struct stats_server *s, struct hist *out);

/* Connections with clients and servers, now and ever. */
struct stats_connections {
	uint64_t current, total;
};
struct stats_connections stats_connections(const struct stats *s);

/* What only the process knows; read when stats are shown. Main thread. */
struct stats_process {
	uint64_t started_us; /* wall clock */
	const char *config_file;
	bool config_ok;	       /* the last reload was accepted            */
	uint64_t config_at_us; /* when a configuration was last accepted  */
	uint64_t config_reloads, config_failures;
	uint64_t topology_version;
	bool ready, draining;
	bool fenced;	      /* does not serve all: proxy_is_fenced()      */
	bool lacks_store;     /* its own store is away: dialect.store_pool */
	bool store_is_behind; /* healing fills or mends that store */
	bool unsaved;	      /* the topology is not kept for the next start */
	bool nutcracker;      /* called by that name: the JSON port has twemproxy's keys only */
};

#endif

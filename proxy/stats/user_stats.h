/* user_stats.h - what the connections of one configured user have sent and received.
 *
 * Threads:   get, unref and the samples on the main thread only. A worker writes only its own slot.
 * Ownership: a snapshot holds a reference for each user of its pools, so that counters outlive a
 *            reload. It also holds the pool's entry, which must stay as long.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_STATS_USER_STATS_H
#define TWINRING_PROXY_STATS_USER_STATS_H

#include "proxy/stats/stats.h"

enum user_metric {
	USER_requests,
	USER_errors,
	USER_request_bytes,
	USER_response_bytes,
	USER_delays,
	USER_METRIC_MAX
};

extern const struct metric_info stats_user_metrics[USER_METRIC_MAX];

struct user_slot {
	alignas(64) uint64_t m[USER_METRIC_MAX];
};

struct user_sample {
	uint64_t at_us; /* 0: not taken yet */
	uint64_t m[USER_METRIC_MAX];
};

struct stats_user {
	char *name;
	struct stats_pool *pool;
	UT_hash_handle hh; /* by name, in its pool */
	uint32_t refs;
	struct user_sample samples[COMMAND_NOTES]; /* the newest first */
	alignas(64) uint64_t next_turn_ns;	   /* atomic: session/pace.h */
	struct user_slot slots[];		   /* [worker] */
};

/* Finds or creates the entry, and takes a reference. */
struct stats_user *stats_user_get(struct stats_pool *pool, const char *name);
void stats_user_unref(struct stats_user *u);
uint64_t stats_user_sum(const struct stats_user *u, enum user_metric m);

/* Samples the users of a pool if that is due. Call it every few seconds; `now_us` is monotonic. */
void stats_users_step(struct stats_pool *pool, uint64_t now_us);
/* The growth of a counter per second, over the last minute. */
double stats_user_per_s(const struct stats_user *u, enum user_metric m, uint64_t now_us);

#endif

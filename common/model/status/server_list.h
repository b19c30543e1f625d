/* server_list.h - the servers of a pool with their shares, states and traffic: what `servers`,
 * `top` and the web page show below the pool's verdict.
 *
 * Threads:   one.
 * Ownership: a list is in the arena, and points to the pool's status.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_SERVER_LIST_H
#define TWINRING_COMMON_MODEL_STATUS_SERVER_LIST_H

#include "common/model/status/pool_status.h"
#include "common/model/status/traffic.h"

enum server_standing {
	STANDING_UP,
	STANDING_FAILING, /* it has a fault, or a proxy of this host does not use it now */
	STANDING_OUT,
	STANDING_RETURNING,
	STANDING_JOINING,
	STANDING_LEAVING,
};

extern const char *const server_standing_words[];

struct server_status {
	const char *server, *address, *pod;
	int64_t weight;
	enum server_standing state;
	int64_t since_ms;
	const char *why;
	struct maybe_real share_percent, next_share_percent;
	struct server_traffic *traffic; /* NULL: nothing was measured */
	struct gutter_status *gutter;

	bool has_shard;	  /* it is a Redis whose replicas are known */
	bool has_primary; /* at least shard.primary is known */
	struct shard_status shard;

	bool has_slots; /* it is a shard of a Redis Cluster */
	int64_t slots;
	json_t *slot_ranges;
	const char *slot_text;
};

struct server_list {
	const char *pool;
	const struct pool_status *status;
	struct pool_traffic traffic;
	struct {
		struct server_status *items;
		size_t count;
	} servers; /* while keys move, also those that join */
};

struct server_lists {
	struct server_list *items;
	size_t count;
};

/* Counting the shares of a ring takes milliseconds, so a screen that is drawn again keeps them
 * here. Begin with a zeroed one, and end with share_cache_fini(). */
struct share_cache {
	struct cached_shares *pools;
};

/* Call it after each screen. It forgets all if pools have been removed. */
void share_cache_trim(struct share_cache *cache, size_t pool_count);
void share_cache_fini(struct share_cache *cache);

struct server_sources {
	const struct pool_spec *now;  /* NULL: no ring is in force */
	const struct pool_spec *next; /* the ring after the transition; or NULL */
	/* The same as rings, if the caller has built them already. */
	const struct ring *now_ring, *next_ring;
	const json_t *traffic;	   /* of all pools (ctlmsg.h); or NULL */
	struct share_cache *cache; /* or NULL */
	int64_t version;	   /* the pool's shares hold for as long as this stays the same */
};

struct server_list server_list_of(struct arena *a, const struct pool_status *status,
				  const struct server_sources *from);
/* The list of `servers --json`, as a new reference. Call fleet_judge() first. */
json_t *server_lists_json(struct server_lists lists);

#endif

/* tree_handle.h - a handle of a tree of routes, for the files of tree.h only. */
#ifndef TWINRING_PROXY_ROUTES_TREE_HANDLE_H
#define TWINRING_PROXY_ROUTES_TREE_HANDLE_H

#include "common/base/scratch.h"
#include "common/proto/memcached/codec_mc.h"
#include "proxy/routes/tree.h"

/* Where a kind of command goes from a handle while all is well, whatever its key is. It saves
 * asking each handle on the way, and hashing the key once more for each that fails over. */
struct tree_shortcut {
	const struct route *pool; /* a PoolRoute; NULL: there is no shortcut */
	/* A handle on the way that fails over after an error of the server; or NULL. */
	const struct tree_route *watcher;
	bool is_for_unheard; /* also for requests that no client waits for */
};

struct tree_route {
	struct route base;
	const struct route_spec *spec;
	struct route_spec *owned; /* the whole tree's, which the top handle frees; or NULL    */
	char *said;		  /* ROUTE_ERROR: the error's text                            */
	uint32_t fixed;		  /* ROUTE_HOST_ID, ROUTE_REGION: which child, or the default;
				   * ROUTE_KEY_SPLIT: which copy;
				   * ROUTE_SLOW_START: how many servers are in `shared`  */
	uint8_t *by_op; /* ROUTE_OPERATION, ROUTE_GROUP: each operation's child; `count`: none */
	bool has_spool; /* a SpoolRoute is somewhere below */
	/* Only the answer tells whether the servers below are up: several are asked, or for another
	 * key. */
	bool has_several;
	bool has_steps; /* it is a BigValueRoute, or one is somewhere below */
	/* Of all workers, atomic. ROUTE_RATE_LIMIT: [ROUTE_KINDS]; ROUTE_LEVELS: a counter;
	 * ROUTE_SLOW_START: [WARMTH_FIELDS] for each server */
	uint64_t *shared;
	uint64_t *cells; /* failover_cell_count() for each worker, which alone uses them; or NULL */
	struct tree_shortcut *shortcuts; /* [op_count of the codec], or NULL */
	uint32_t more_parents;		 /* a handle with a name can be the child of several */
	bool is_finished;		 /* the first of them has set what depends on the pool */
	uint32_t count;
	const struct route *to[]; /* [count]: handles, or where requests of a pool enter */
};

extern const struct route_ops tree_ops;

/* NULL: it is no handle of a tree, but a pool or a server. */
static inline const struct tree_route *tree_of(const struct route *r)
{
	return r->type == &tree_ops ? (const struct tree_route *)r : NULL;
}

/* What a handle knows of a request. */
struct ask {
	const struct op_info *info;
	struct slice key, head;
	const struct snapshot_view *view;
	bool is_unheard; /* no client waits for the answer */
	uint64_t lot;	 /* RandomRoute: the same for all keys of a request; 0: draw one */
};

/* The handle that has to see such a request, or where it enters a pool. */
const struct route *tree_descend(const struct route *r, const struct ask *ask);

/* Send the whole request to this child. */
void tree_pass(const struct tree_route *t, uint32_t child, struct request *req);

static inline bool tree_is_redis(const struct tree_route *t)
{
	return t->base.pool->codec->protocol == PROTOCOL_REDIS;
}

/* Does a route that changes lifetimes have to see such a command? */
bool tree_sets_lifetime(const struct tree_route *t, const struct op_info *info);

/* Which part of a key routes hash. */
const struct hash_cut *tree_cut(const struct tree_route *t);

/* Would the request be sent to a server now, and not fail at once? */
bool tree_is_up(const struct route *r, const struct ask *ask);
/* `req` passes this route by, as it is not up: mcrouter counts that as a result of its server. */
void tree_count_passed(const struct route *r, const struct ask *ask, const struct request *req);

/* Where requests of a pool enter, behind handles that have one child. */
const struct route *tree_pool_below(const struct route *r);
/* Which server of that pool has the key? UINT32_MAX: that is open. */
uint32_t tree_server(const struct route *r, const struct ask *ask);

/* KeySplitRoute: append the name of this copy of the key. */
void name_copy(struct slice key, uint32_t copy, struct scratch *out);
/* KeySplitRoute: does such a request go to all copies of its key? */
bool asks_all_copies(const struct route_spec *s, const struct op_info *info, struct slice head);

/* Does the region `name` fit the pattern? A "*" stands for any text without a slash. */
bool region_fits(struct slice pattern, const char *name);
/* Several regions may have the same route, which must get a request only once. Is `child` not yet
 * in the list `asked`? Then it is added. */
bool region_is_new(const struct route *child, struct slice key, struct scratch *asked);
/* Of the children that a prefix fits, the one whose answer counts: the default one, else the first
 * in the same region as the default, else the first in the file. t->count: none fits. */
uint32_t region_nearest(const struct tree_route *t, struct slice prefix);
/* Who gets keys with an unknown prefix: `/region/fallback/`, or the default; t->count: nobody. */
uint32_t region_instead(const struct tree_route *t, struct slice region);

/* WarmUpRoute, L1L2CacheRoute: is this a read that may have to ask the warm child? */
bool warm_up_takes(const struct route_spec *s, const struct ask *ask);
/* BigValueRoute, L1L2SizeSplitRoute: is this a value that does not stay whole in the first child?
 */
bool big_is_split(const struct route_spec *s, const struct ask *ask);

/* --- tree_admin.c: parts of route_tree_trace() ----------------------------------------------- */

/* The server that has the key in this pool, or both servers of a key that moves. */
json_t *trace_pool(const struct route *pool, const struct ask *ask);
/* Add "why" to `way`, the trace of this child, if the handle has a choice. */
void trace_explain(const struct tree_route *t, uint32_t child, const struct ask *ask, json_t *way);

/* --- tree_limit.c ---------------------------------------------------------------------------- */

enum route_kind route_kind_of(const struct tree_route *t, const struct op_info *info);
enum { WARMTH_READS, WARMTH_HITS, WARMTH_IS_COLD, WARMTH_FIELDS };
/* RateLimitRoute: may one more go now? It counts if so. */
bool route_rate_allows(const struct tree_route *t, const struct op_info *info, uint64_t now_us);

/* --- tree_failover.c ------------------------------------------------------------------------- */

uint32_t failover_cell_count(const struct route_spec *s);
/* Does such a command go on to the next child when a server is marked down? */
bool failover_passes_dead(const struct tree_route *t, const struct op_info *info);
/* Can the keys of one request fail over together? */
bool failover_takes_together(const struct tree_route *t, const struct op_info *info);
/* Write the children into order_out[t->count] as such a request would visit them now: at least the
 * first `wanted`, if there are so many. Returns how many. */
uint32_t failover_order(const struct tree_route *t, const struct ask *ask, uint32_t wanted,
			uint16_t *order_out);
/* Let `t` see the answer, if it is an error; the caller sends the request to the first child's
 * server. False: the request needs a fan, as it is too large to be copied. */
bool failover_watch(const struct tree_route *t, struct request *req);

/* --- tree_redis.c ---------------------------------------------------------------------------- */

/* As the functions of route_ops. */
bool redis_send_all(const struct tree_route *t, struct request *req, const struct command *cmd);
bool redis_send_keys(const struct route *r, struct request *req, const struct command *cmd);
void redis_locate_keys(const struct route *r, const struct command *cmd,
		       const struct snapshot_view *view, const struct route **out);
/* The handle for a key's part of a request: for a server, also behind handles that have to see it.
 */
const struct route *tree_find_leg(const struct route *r, const struct ask *ask);
/* A handle for the part of a request that goes to this pool. Good as long as the request is split.
 */
const struct route *pool_leg(struct core *core, const struct route *pool);

/* --- tree_fan.c: handles that have to see the request ---------------------------------------- */

/* Answer `req`, by asking the children as the handle wants it. */
void fan_begin(const struct tree_route *t, struct request *req);
/* The same for a request whose keys all go to this child first, where `to` takes them together. */
void fan_begin_keys(const struct tree_route *t, struct request *req, uint32_t child,
		    const struct route *to);
/* Answer as if there were nothing. */
void fan_say_empty(struct request *req);
/* Answer with an error, in the words of its protocol. */
void fan_say_error(struct request *req, const char *text);
/* `head` with the lifetime of the handle. The caller frees `out`. */
struct slice fan_put_exptime(const struct route_spec *s, const struct op_info *info,
			     struct slice head, struct scratch *out);

#endif

/* route_spec.h - named routes: trees that say to which servers a request goes.
 *
 * A topology keeps them as JSON, as they were written. Here they are checked, and turned into specs
 * that the proxy builds its handles from. One table (route_spec.c) has the kinds of routes and what
 * each takes; names and meanings are mcrouter's.
 *
 * A route is written as a mapping with `type`, or as text: "Type", "Type|first argument", or the
 * name of another route.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a spec owns all below it.
 * Errors:    are reported with their place.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_SPEC_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_SPEC_H

#include "common/base/scratch.h"
#include "common/model/routes/route_policy.h"
#include "common/model/pool/topology.h"

enum route_type {
	ROUTE_POOL,
	/* One of the children gets the request. */
	ROUTE_HASH,
	ROUTE_RANDOM,
	ROUTE_HOST_ID,
	ROUTE_PREFIX,
	ROUTE_REGION,
	ROUTE_OPERATION,
	ROUTE_GROUP,
	/* One after the other. */
	ROUTE_FAILOVER,
	ROUTE_FAILOVER_EXPTIME,
	ROUTE_LATEST,
	ROUTE_MISS_FAILOVER,
	ROUTE_WARM_UP,
	ROUTE_LEVELS,
	/* All of them. */
	ROUTE_ALL_SYNC,
	ROUTE_ALL_ASYNC,
	ROUTE_ALL_INITIAL,
	ROUTE_ALL_FASTEST,
	ROUTE_ALL_MAJORITY,
	/* Others. */
	ROUTE_EXPTIME,
	ROUTE_KEY,
	ROUTE_KEEP_PREFIX,
	ROUTE_KEY_SPLIT,
	ROUTE_BIG_VALUE,
	ROUTE_BY_SIZE,
	ROUTE_MIGRATE,
	ROUTE_SHADOW,
	ROUTE_SPOOL,
	ROUTE_RATE_LIMIT,
	ROUTE_TURNS,
	ROUTE_SLOW_START,
	ROUTE_LATENCY,
	ROUTE_LOGGING,
	ROUTE_NULL,
	ROUTE_DEV_NULL,
	ROUTE_ERROR,
	ROUTE_TYPE_MAX
};

/* Kinds of commands that have rates and failover errors of their own. */
enum route_kind { ROUTE_GETS, ROUTE_SETS, ROUTE_DELETES, ROUTE_OTHERS, ROUTE_KINDS };

struct route_rate {
	double per_s; /* 0: as many as come                    */
	double burst; /* so many at once, after a quiet second */
};

/* Places in route_spec.numbers, of routes that have several. */
enum { FAILOVER_TAG, FAILOVER_EXPTIME, LATEST_COUNT = FAILOVER_EXPTIME };
enum { MIGRATE_START_S, MIGRATE_INTERVAL_S };
enum { SPLIT_COPIES, SPLIT_ALL_SYNC, SPLIT_FIRST_HIT };
enum { WARM_EXPTIME, WARM_KEEPS_EXPTIME };
enum { LEVELS_EXPTIME, LEVELS_NONE_EXPTIME, LEVELS_NONE_PERIOD };
enum { BIG_CHUNK_BYTES, BIG_AT_ONCE };
enum { SIZE_BYTES, SIZE_EXPTIME, SIZE_FAILED_EXPTIME, SIZE_BOTH };
enum { LATENCY_BEFORE_MS, LATENCY_AFTER_MS, LATENCY_TOTAL_MS };
enum { ROUTE_NUMBERS_MAX = 4 };

/* ROUTE_SLOW_START: when is a server cold, and how much does it get? Parts of 1. */
struct route_warmth {
	double cold_below, warm_from; /* hits of all reads */
	double least, step;	      /* of all reads: least + step * hits */
	double reads;		      /* so many, before anything is known */
};

struct route_spec;

struct route_child {
	char *when; /* a prefix, an operation, a group; NULL: in all other cases, or always */
	struct route_spec *route;
};

struct route_spec {
	enum route_type type;
	char *name;	/* the text that stands for the route; NULL: it is a mapping */
	char *text;	/* the pool, the answer, what is hashed with the key; or NULL */
	char *replaced; /* ROUTE_KEY: a prefix that goes; or NULL                      */
	char *suffix;	/* ROUTE_KEY: what is added to the key; or NULL                */
	char *region;	/* ROUTE_KEY: the key's new routing prefix; NULL: it stays     */
	/* Seconds, how many children and so on, in the order of the table in route_spec.c; of what
	 * is true or false 1 or 0. */
	uint32_t numbers[ROUTE_NUMBERS_MAX];
	bool is_second;		      /* of two words, the second was chosen: `min`, or `default` */
	uint32_t errors[ROUTE_KINDS]; /* 1 << enum route_error */
	double keys[2];		      /* from, below: a part of all keys                          */
	char **listed;		      /* ROUTE_SHADOW: only these keys, sorted; NULL: any */
	uint32_t listed_count;
	double fraction;     /* of all requests                                          */
	uint32_t servers[2]; /* from, below: of the pool's, by their place               */
	struct route_rate rates[ROUTE_KINDS]; /* none of ROUTE_OTHERS */
	struct route_warmth warmth;
	struct route_hash hash;		 /* ROUTE_HASH; ROUTE_LATEST: weights only */
	struct failover_policy failover; /* those that fail over                   */
	struct route_child *children;	 /* in their order */
	uint32_t count;
};

static inline bool route_fails_over(enum route_type type)
{
	return type == ROUTE_FAILOVER || type == ROUTE_FAILOVER_EXPTIME || type == ROUTE_LATEST;
}

/* ROUTE_EXPTIME, ROUTE_FAILOVER_EXPTIME: the lifetime in seconds; 0: for ever, less: expired. */
static inline int32_t route_exptime(const struct route_spec *s)
{
	return (int32_t)s->numbers[s->type == ROUTE_EXPTIME ? 0 : FAILOVER_EXPTIME];
}

/* Of the same two: does a shorter lifetime stay as it is? */
static inline bool route_only_shortens(const struct route_spec *s)
{
	return s->is_second || s->type == ROUTE_FAILOVER_EXPTIME;
}

/* As in configurations: "PoolRoute". */
const char *route_type_name(enum route_type type);
bool route_is_type(const char *name);

/* What a key in the mapping of a route holds, for those who write such mappings. */
enum route_value {
	ROUTE_VALUE_NONE,    /* the type has no such key  */
	ROUTE_VALUE_PLAIN,   /* a text, a number, a list  */
	ROUTE_VALUE_ROUTE,   /* one route                 */
	ROUTE_VALUE_ROUTES,  /* several                   */
	ROUTE_VALUE_CHOICES, /* a mapping of words to one */
};
enum route_value route_value_of(const char *type, const char *key);
/* The key that "Type|..." stands for; NULL: there is no such type, or it takes nothing. */
const char *route_first_key(const char *type);

/* The tree called `name` of a topology that was checked; NULL: there is none. */
struct route_spec *route_spec_get(const struct topology *t, const char *name);
void route_spec_free(struct route_spec **s);

/* The pool that the route `name` asks first, borrowed from `t`: it decides what clients of the
 * route may do. NULL: there is no such route, or it has no pool, or Redis pools where it cannot. */
const struct pool_spec *route_first_pool(const struct topology *t, const char *name);

/* Append the name that the ModifyKeyRoute `s` gives to `key`. */
void route_modify_key(const struct route_spec *s, struct slice key, struct scratch *out);

/* Is there such a one in the route `name`? */
bool route_has_type(const struct topology *t, const char *name, enum route_type type);

/* Check the mapping NAME -> route against t's pools and keep it in t->routes. */
void topology_read_routes(struct topology *t, const struct node *routes, struct report *r);
/* The same for the tree's: one that is wrong, or whose pool was removed, is left out, and the log
 * says why. It must not keep the pools from all proxies. */
void topology_read_good_routes(struct topology *t, const struct node *routes);
/* Check one more and add it as `name`; at `n` is the route. It may name those of `routes`, which
 * may be NULL. */
void topology_read_route(struct topology *t, const char *name, const struct node *n,
			 const struct node *routes, struct report *r);

/* The section of the manual, in Markdown. */
void route_types_document(FILE *out);

#endif

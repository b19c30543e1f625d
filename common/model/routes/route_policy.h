/* route_policy.h - how a route picks among its children: by a hash of the key, and after a failure.
 *
 * Names and results are mcrouter's, so that a key fails over to the same server as there.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: both structs are part of a route_spec, which calls their _fini().
 * Errors:    are reported with their place.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_POLICY_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_POLICY_H

#include "common/model/document/settings.h"
#include "common/ring/hash.h"

/* --- by a hash ----------------------------------------------------------------------------- */

enum route_hash_kind {
	ROUTE_CH3,
	ROUTE_CRC32,
	ROUTE_WEIGHTED_CH3,
	ROUTE_WEIGHTED_CH4,
	ROUTE_RENDEZVOUS,
	ROUTE_WEIGHTED_RENDEZVOUS,
	ROUTE_CONST_SHARD,
};

struct route_hash {
	enum route_hash_kind kind;
	uint32_t count;		   /* of children                       */
	struct hash_rival *rivals; /* [count]: their tags and weights   */
};

/* Read `hash_func`, `weights` and `tags` of the mapping `n`, for so many children. */
void route_hash_read(struct route_hash *h, const struct node *n, uint32_t count, struct report *r);
void route_hash_fini(struct route_hash *h);
/* The child for this key. `salt` is hashed behind the key; NULL: none. */
uint32_t route_hash_choose(const struct route_hash *h, struct slice key, const char *salt);

/* --- after a failure ----------------------------------------------------------------------- */

/* What `failover_errors` can name. */
enum route_error {
	ROUTE_ERROR_TKO,     /* the server is marked down, so it was not asked */
	ROUTE_ERROR_TIMEOUT, /* no answer in time                              */
	ROUTE_ERROR_CONNECT, /* no connection, or it broke                     */
	ROUTE_ERROR_BUSY,    /* too many requests wait for it already          */
	ROUTE_ERROR_REMOTE,  /* it answered with an error                      */
	ROUTE_ERROR_MAX
};

/* Read a list of their names. Returns a bit for each: 1 << enum route_error. */
uint32_t route_errors_read(const struct node *n, struct report *r);

/* The order of the children behind the first, which always comes first. */
enum failover_order {
	ORDER_AS_WRITTEN,
	ORDER_LEAST_FAILURES,
	ORDER_BY_SALTS, /* DeterministicOrderPolicy: the key is hashed with "2", "3" ... */
	ORDER_RENDEZVOUS,
};

/* All zero: as written, without a limit. */
struct failover_policy {
	enum failover_order order;
	uint32_t children_max; /* a request visits so many, dead ones included; 0: all        */
	uint32_t errors_max;   /* a request ends at so many errors, `tko` not counted; 0: any */
	uint32_t uncounted;    /* more errors that do not count: 1 << enum route_error        */
	/* The orders that depend on the key take child i + 1 for server i of the first child's
	 * pool, and leave out the server that has just failed. True: they are other servers. */
	bool has_other_servers;
	struct route_hash hash;
	/* `failover_limit`: each request earns `rate` failovers, and `burst` can be saved up. */
	bool is_limited;
	double rate, burst;
};

/* Read `failover_policy` and `failover_limit` of the route `n`, which has so many children. */
void failover_policy_read(struct failover_policy *p, const struct node *n, uint32_t count,
			  struct report *r);
void failover_policy_fini(struct failover_policy *p);

static inline bool failover_policy_needs_key(const struct failover_policy *p)
{
	return p->order == ORDER_BY_SALTS || p->order == ORDER_RENDEZVOUS;
}

/* What the order of one request depends on. */
struct failover_case {
	struct slice key;	  /* the part that is hashed                                */
	uint32_t server;	  /* of the first child's pool; UINT32_MAX: not known       */
	const uint64_t *failures; /* ORDER_LEAST_FAILURES: of each child, in a row          */
	uint32_t wanted;	  /* orders by the key may stop after so many children      */
};

/* Write the children into order_out[count] in the order in which they are asked. Returns how many.
 */
uint32_t failover_policy_order(const struct failover_policy *p, const struct failover_case *c,
			       uint32_t count, uint16_t *order_out);

#endif

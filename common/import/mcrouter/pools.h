/* pools.h - the pools and servers of mcrouter's file, as our own pools.
 *
 * In mcrouter a route says how the keys of a pool are hashed; here the pool says it. Each way in
 * which routes use a pool of theirs therefore becomes one pool of ours.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the struct borrows all nodes and texts. It owns the names of the pools that it made.
 * Errors:    go into the report, and the conversion goes on.
 */
#ifndef TWINRING_COMMON_IMPORT_MCROUTER_POOLS_H
#define TWINRING_COMMON_IMPORT_MCROUTER_POOLS_H

#include "common/import/mcrouter/macros.h"

struct bad_pool;
struct made_pool;

/* The caller fills in all above `made`. */
struct mcrouter_pools {
	const struct mcrouter_options *o; /* NULL: there is no command line */
	struct report *r;
	struct sources *sources;
	const char *region;	  /* the default one: "/region/cluster/" */
	const struct node *given; /* `pools` of mcrouter's file, or NULL */
	struct node *own;	  /* `pools` of our document */
	struct made_pool *made;	  /* one for each child of `own` */
	struct node *others;  /* pools that stand in a route or in a file of their own, by name */
	struct bad_pool *bad; /* pools of the file that have errors */
	uint64_t work;	      /* bytes that were converted, in pools and routes */
};

void mcrouter_pools_fini(struct mcrouter_pools *p);

/* Call it first: check each pool of the file `doc`, and make our pool for its usual use. As in
 * mcrouter, the errors of a pool count only if a route uses it. */
void mcrouter_pools_put_all(struct mcrouter_pools *p, const struct node *doc);
/* Call it after the routes: warn of the bad pools that no route uses. If no pool of ours was made,
 * add one without servers, which holds the options that apply to clients. */
void mcrouter_pools_finish(struct mcrouter_pools *p, const struct node *doc);

/* For parts of the file whose errors may not count, and so go into a report of their own. */
const char *mcrouter_first_error(const struct report *part);
void mcrouter_report_again(struct report *to, const struct report *part);

/* A short file can use a part of itself again and again, so the work has a limit. Count `n`. false:
 * the limit is reached, which is reported once. */
bool mcrouter_may_convert(struct mcrouter_pools *p, const struct node *n);
bool mcrouter_is_at_limit(const struct mcrouter_pools *p);

/* The name of a pool that is written out in a route; NULL: it has none. */
const char *mcrouter_inline_pool_name(const struct node *n);
/* The pool of this name in the file; if there is none, `otherwise`. */
const struct node *mcrouter_pool_known(const struct mcrouter_pools *p, const char *name,
				       const struct node *otherwise);
/* The pool of this name, which may be "file:PATH", for a route that uses it. NULL: it is missing or
 * bad, which is reported. */
const struct node *mcrouter_pool_find(const struct mcrouter_pools *p, const char *name,
				      const struct node *at);
/* A key of a pool, or of the pools that it inherits from; NULL: none has the key. */
const struct node *mcrouter_pool_get(const struct mcrouter_pools *p, const struct node *pool,
				     const char *key);
/* Do its servers get keys with their routing prefix? */
bool mcrouter_pool_keeps_prefix(const struct mcrouter_pools *p, const struct node *pool);
/* Requests to a pool without servers go nowhere. */
bool mcrouter_pool_is_empty(const struct mcrouter_pools *p, const struct node *pool);
/* The route that stands for such a pool, as a text. */
const char *mcrouter_pool_if_empty(const struct mcrouter_pools *p, const struct node *pool);

/* How a route uses a pool. */
struct mcrouter_pool_use {
	const struct node *pool;
	const char *hash;	    /* mcrouter's word for it                   */
	const struct node *weights; /* with a hash that has some; or NULL       */
	const struct node *tags;    /* or NULL                                  */
	const struct node *only;    /* one of its servers; NULL: all */
};

/* The use by a route that says nothing about hashing. */
struct mcrouter_pool_use mcrouter_pool_usual_use(const struct mcrouter_pools *p,
						 const struct node *pool);
/* Can one pool of ours do this? Not if a server is a route, if only some speak TLS, or if no weight
 * is 1. A HashRoute over the single servers can. */
bool mcrouter_pool_fits(struct mcrouter_pools *p, const struct mcrouter_pool_use *u);
/* The name of our pool for this use, which is made if there is none yet. It is called `name`; if
 * that is taken, a number is added. */
const char *mcrouter_pool_for(struct mcrouter_pools *p, const char *name,
			      const struct mcrouter_pool_use *use, const struct node *at);

#endif

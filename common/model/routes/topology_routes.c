#include "common/model/routes/topology_routes.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_defaults.h"
#include "common/model/pool/redis_users.h"
#include "common/model/pool/topology_check.h"

/* --- pools by name --------------------------------------------------------------------------- */

/* Routes may name pools millions of times, and topology_pool() looks at each pool. */
struct pool_index {
	const struct topology *topology;
	const struct pool_spec **sorted;
	uint32_t count;
};

static int compare_pools(const void *a, const void *b)
{
	return strcmp((*(const struct pool_spec *const *)a)->name,
		      (*(const struct pool_spec *const *)b)->name);
}

static int compare_name_with_pool(const void *name, const void *pool)
{
	return strcmp(name, (*(const struct pool_spec *const *)pool)->name);
}

/* The caller frees `sorted`. */
static struct pool_index index_pools(const struct topology *t)
{
	struct pool_index pools = { t, xcalloc(t->pool_count + 1, sizeof(struct pool_spec *)), 0 };
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].name) pools.sorted[pools.count++] = &t->pools[i];
	qsort(pools.sorted, pools.count, sizeof(struct pool_spec *), compare_pools);
	return pools;
}

static const struct pool_spec *find_pool(const struct pool_index *pools, const char *name)
{
	const struct pool_spec *const *found = bsearch(
	    name, pools->sorted, pools->count, sizeof(struct pool_spec *), compare_name_with_pool);
	return found ? *found : NULL;
}

static void check_pool(const void *index, const char *name, const struct node *n, struct report *r)
{
	const struct pool_index *pools = index;
	/* In a file without pools they are the agent's to name. */
	if (pools->count > 0 && !find_pool(pools, name))
		topology_report_no_pool(pools->topology, name, n, r);
}

/* The pool of a PoolRoute; NULL for other routes, and for a pool that is missing. */
static const struct pool_spec *pool_of(const struct pool_index *pools, const struct route_spec *s)
{
	return s->type == ROUTE_POOL && s->options.pool.name
		   ? find_pool(pools, s->options.pool.name)
		   : NULL;
}

/* --- one route ---------------------------------------------------------------------------------
 */

const struct pool_spec *route_spec_first_pool(const struct topology *t, const struct route_spec *s)
{
	const struct pool_spec *p = NULL;
	if (s->type == ROUTE_POOL)
		return s->options.pool.name ? topology_pool(t, slice_of(s->options.pool.name))
					    : NULL;
	for (uint32_t i = 0; i < s->count && !p; i++)
		p = route_spec_first_pool(t, s->children[i].route);
	return p;
}

/* Proxies heal the Redis pools below such a route, with notes that they store there. */
static bool has_copies(const struct route_spec *s)
{
	const union route_options *o = &s->options;
	return s->type == ROUTE_RACKS || (s->type == ROUTE_ALL_SYNC && o->all_sync.has_copies) ||
	       (s->type == ROUTE_ALL_INITIAL && o->all_initial.has_copies) ||
	       (s->type == ROUTE_ALL_FASTEST && o->all_fastest.has_copies) ||
	       (s->type == ROUTE_ALL_MAJORITY && o->all_majority.compare == COMPARE_BYTES);
}

/* A default gutter gives way to a replicating route. */
static bool has_stated_gutter(const struct pool_spec *p)
{
	return p->gutter_ms > 0 && !p->has_default_gutter;
}

/* Why a pool of the tree cannot be a copy, or NULL. The caller frees it.
 * `healed_by`: the first route with copies above `s`, or NULL. */
static char *copy_misfit(const struct pool_index *pools, const struct route_spec *s,
			 const struct route_spec *healed_by)
{
	const struct pool_spec *p = pool_of(pools, s);
	char *why = NULL;
	if (p && healed_by && pool_is_cluster(p))
		return xasprintf("pool '%.60s' is a Redis Cluster, and cannot be a replica below "
				 "%s: replicas are healed with Twinring's internal keys",
				 p->name, route_rules[healed_by->type].name);
	if (p && healed_by && pool_is_single(p))
		return xasprintf("pool '%.60s' has 'distribution: single', and cannot be a replica "
				 "below %s: replicas are healed in one database only",
				 p->name, route_rules[healed_by->type].name);
	if (p && healed_by && has_stated_gutter(p))
		return xasprintf("pool '%.60s' is a replica below %s, and a gutter would hide the "
				 "writes that it misses: set its 'gutter_ms: 0'",
				 p->name, route_rules[healed_by->type].name);
	if (!healed_by && has_copies(s)) healed_by = s;
	for (uint32_t i = 0; i < s->count && !why; i++)
		why = copy_misfit(pools, s->children[i].route, healed_by);
	return why;
}

/* Why the route itself is not for Redis, or NULL. The caller frees it. */
static char *redis_misfit(const struct route_spec *s)
{
	const struct route_rule *rule = &route_rules[s->type];
	if (rule->memcached_only) return xasprintf("%s is for pools of memcached only", rule->name);
	ROUTE_PARAM_FOREACH (p, rule)
		if (p->memcached_only && route_param_number(p, &s->options) > 0)
			return xasprintf("'%s' is for pools of memcached only", p->key);
	return rule->redis_misfit ? xstrdup(rule->redis_misfit(s)) : NULL;
}

/* Why requests of this protocol cannot go through the tree, or NULL. The caller frees it.
 * `is_copy`: a route above it has copies, so copy_misfit() has seen it. */
static char *route_misfit(const struct pool_index *pools, const struct route_spec *s,
			  enum protocol protocol, bool is_copy)
{
	const struct pool_spec *p = pool_of(pools, s);
	const bool is_redis = protocol == PROTOCOL_REDIS,
		   names_operations = route_rules[s->type].spread == SPREAD_BY_OPERATION;
	if (p && p->protocol != protocol) return xstrdup("its pools have different protocols");
	char *why = is_redis ? redis_misfit(s) : NULL;
	if (!why && !is_copy && has_copies(s)) why = copy_misfit(pools, s, NULL);
	for (uint32_t i = 0; i < s->count && !why; i++) {
		const char *when = names_operations ? s->children[i].when : NULL;
		if (when &&
		    !(is_redis ? redis_command_exists(when) : route_is_memcached_operation(when)))
			return xasprintf("'%.60s' is an operation that its pools do not have",
					 when);
		why = route_misfit(pools, s->children[i].route, protocol, is_copy || has_copies(s));
	}
	return why;
}

static bool route_fits(const struct topology *t, const struct route_spec *s, enum protocol protocol)
{
	struct pool_index pools = index_pools(t);
	char *why = route_misfit(&pools, s, protocol, false);
	const bool fits = why == NULL;
	free(why);
	free(pools.sorted);
	return fits;
}

/* --- the routes of a document ---------------------------------------------------------------- */

struct routes_reader {
	struct topology *topology;
	struct pool_index pools;
	struct route_book book;
	bool is_at_limit; /* the last route has passed one */
};

static struct routes_reader reader_begin(struct topology *t, const struct node *routes)
{
	return (struct routes_reader){ t, index_pools(t), route_book_of_nodes(routes), false };
}

static void reader_end(struct routes_reader *in)
{
	free(in->pools.sorted);
	route_book_fini(&in->book);
}

static void read_one(struct routes_reader *in, const char *name, const struct node *n,
		     struct report *r)
{
	struct topology *t = in->topology;
	const struct route_names names = { &in->book, check_pool, &in->pools,
					   redis_command_exists };
	const uint32_t before = r->error_count;
	struct route_spec *s = route_spec_read(n, &names, r, &in->is_at_limit);
	/* The pools of an agent may change. Then such a route leads nowhere, and all others do. */
	const bool must_fit = s && r->error_count == before && r->unknown_keys == UNKNOWN_REFUSED;
	const struct pool_spec *first = must_fit ? route_spec_first_pool(t, s) : NULL;
	char *why = first ? route_misfit(&in->pools, s, first->protocol, false) : NULL;
	if (why) report_error(r, n, AT_VALUE, "%s", why);
	free(why);
	route_spec_free(&s);
	if (r->error_count > before) return;
	if (!t->routes) t->routes = json_object();
	json_object_set_new(t->routes, name, node_to_json(n));
}

void topology_read_route(struct topology *t, const char *name, const struct node *n,
			 const struct node *routes, struct report *r)
{
	struct routes_reader in = reader_begin(t, routes);
	read_one(&in, name, n, r);
	reader_end(&in);
}

void topology_read_routes(struct topology *t, const struct node *routes, struct report *r)
{
	if (!settings_expect(routes, NODE_MAP, "routes", r)) return;
	if (routes->count > ROUTES_MAX) {
		report_limit(r, routes, AT_VALUE, "there may be %d routes at most", ROUTES_MAX);
		return;
	}
	struct routes_reader in = reader_begin(t, routes);
	for (const struct node *n = routes->first; n && !in.is_at_limit; n = n->next)
		if (topology_check_name(n, AT_KEY, n->key, "route", r)) read_one(&in, n->key, n, r);
	reader_end(&in);
}

void topology_read_routes_again(struct topology *t, const struct node *routes, struct report *r)
{
	struct routes_reader in = reader_begin(t, routes);
	for (const struct node *n = routes->first; n && !in.is_at_limit; n = n->next)
		if (json_object_get(t->routes, n->key)) read_one(&in, n->key, n, r);
	reader_end(&in);
}

void topology_read_good_routes(struct topology *t, const struct node *routes)
{
	if (routes->kind != NODE_MAP || routes->count > ROUTES_MAX) {
		log_warn("all routes are left out: they must be a mapping, with %d at most",
			 ROUTES_MAX);
		return;
	}
	struct routes_reader in = reader_begin(t, routes);
	/* One report for all: after many errors it saves the time for hints. */
	struct report r = { 0 };
	NODE_FOREACH (child, routes) {
		if (topology_check_name(child, AT_KEY, child->key, "route", &r))
			read_one(&in, child->key, child, &r);
		struct err_at first;
		if (!json_object_get(t->routes, child->key) &&
		    report_outcome(&r, &first) != ERR_NONE)
			log_warn("the route '%.80s' is left out: %s", child->key, first.why);
		r.count = 0;
	}
	report_fini(&r);
	reader_end(&in);
}

/* --- routes that were checked ---------------------------------------------------------------- */

static void accept_pool(const void *pools, const char *name, const struct node *n, struct report *r)
{
	(void)pools, (void)name, (void)n, (void)r;
}

static struct route_spec *spec_get(struct route_book *book, const char *name)
{
	struct report r = { .unknown_keys = UNKNOWN_IGNORED };
	const struct route_names names = { book, accept_pool, NULL, redis_command_exists };
	const struct node *n = route_book_find(book, name);
	struct route_spec *s = n ? route_spec_read(n, &names, &r, NULL) : NULL;
	report_fini(&r);
	return s;
}

struct route_spec *route_spec_get(const struct topology *t, const char *name)
{
	struct route_book book = route_book_of_json(t->routes);
	struct route_spec *s = spec_get(&book, name);
	route_book_fini(&book);
	return s;
}

bool route_count_use(struct route_book *book, const char *name)
{
	struct route_spec *s = spec_get(book, name);
	route_spec_free(&s);
	return book->values <= ROUTE_VALUES_MAX;
}

const struct pool_spec *route_first_pool(const struct topology *t, const char *name)
{
	struct route_spec *s = route_spec_get(t, name);
	const struct pool_spec *p = s ? route_spec_first_pool(t, s) : NULL;
	if (p && !route_fits(t, s, p->protocol)) p = NULL;
	route_spec_free(&s);
	return p;
}

bool routes_allow_anywhere(const struct pool_spec *pool)
{
	return !pool_is_cluster(pool) && !pool_is_single(pool) && !has_stated_gutter(pool);
}

bool routes_allow_pool(json_t *routes, const struct pool_spec *pool, struct err_at *where_out)
{
	const struct pool_index alone = { .sorted = &pool, .count = 1 };
	struct route_book book = route_book_of_json(routes);
	char *why = NULL;
	const char *name;
	json_t *unused;
	if (routes_allow_anywhere(pool)) return true;
	json_object_foreach (routes, name, unused) {
		struct route_spec *s = spec_get(&book, name);
		why = s ? copy_misfit(&alone, s, NULL) : NULL;
		route_spec_free(&s);
		if (!why) continue;
		snprintf(where_out->where, sizeof(where_out->where), "route %.100s", name);
		snprintf(where_out->why, sizeof(where_out->why), "%s", why);
		break;
	}
	const bool allow = why == NULL;
	free(why);
	route_book_fini(&book);
	return allow;
}

/* What this route does with its children; bits of enum pool_use. */
static unsigned uses_of_route(const struct route_spec *s)
{
	const enum route_spread spread = route_rules[s->type].spread;
	if (has_copies(s)) return POOL_BELOW_REPLICATION | POOL_BELOW_FAILOVER;
	if (spread == SPREAD_ALL || spread == SPREAD_WRITES_TO_ALL || s->type == ROUTE_ALL_ASYNC)
		return POOL_BELOW_REPLICATION;
	const bool fails_over = s->type == ROUTE_FAILOVER || s->type == ROUTE_FAILOVER_EXPTIME ||
				s->type == ROUTE_LATEST || s->type == ROUTE_MISS_FAILOVER;
	return fails_over ? POOL_BELOW_FAILOVER : 0;
}

static void add_uses(json_t *found, const struct route_spec *s, unsigned above)
{
	const char *pool = s->type == ROUTE_POOL ? s->options.pool.name : NULL;
	if (pool != NULL && above != 0)
		json_object_set_new(found, pool, json_integer(routes_uses_of(found, pool) | above));
	for (uint32_t i = 0; i < s->count; i++)
		add_uses(found, s->children[i].route, above | uses_of_route(s));
}

json_t *routes_find_uses(json_t *routes)
{
	struct route_book book = route_book_of_json(routes);
	json_t *found = json_object(), *unused;
	const char *name;
	json_object_foreach (routes, name, unused) {
		struct route_spec *s = spec_get(&book, name);
		if (s != NULL) add_uses(found, s, 0);
		route_spec_free(&s);
	}
	route_book_fini(&book);
	return found;
}

unsigned routes_uses_of(const json_t *uses, const char *pool)
{
	return (unsigned)json_integer_value(json_object_get(uses, pool));
}

const struct pool_spec *route_stand_in_pool(const struct topology *t, const char *name,
					    enum protocol protocol)
{
	struct route_spec *s = route_spec_get(t, name);
	const bool needs_one =
	    s && !route_spec_has_type(s, ROUTE_POOL) && route_fits(t, s, protocol);
	route_spec_free(&s);
	for (uint32_t i = 0; needs_one && i < t->pool_count; i++)
		if (t->pools[i].protocol == protocol) return &t->pools[i];
	return NULL;
}

bool route_has_type(const struct topology *t, const char *name, enum route_type type)
{
	struct route_spec *s = route_spec_get(t, name);
	const bool has = s && route_spec_has_type(s, type);
	route_spec_free(&s);
	return has;
}

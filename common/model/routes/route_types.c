#include "common/model/routes/route_types.h"

#include <stddef.h>

/* --- hooks for individual route types ------------------------------------------------------- */

static bool is_among(const char *word, const char *const *words)
{
	while (*words && strcmp(*words, word) != 0) words++;
	return *words != NULL;
}

/* The list includes "flushall", so an OperationSelectorRoute may name a child for that operation.
 * Doing so has no effect: as in mcrouter, `flush_all` always goes to every pool of the route
 * tree. */
bool route_is_memcached_operation(const char *name)
{
	static const char *const operations[] = { "get",    "gets",    "gat",	   "gats",
						  "set",    "add",     "replace",  "cas",
						  "append", "prepend", "delete",   "touch",
						  "incr",   "decr",    "flushall", NULL };
	return is_among(name, operations);
}

static bool is_operation(const char *word, route_command_fn *is_redis_command)
{
	return route_is_memcached_operation(word) || is_redis_command(word);
}

static bool is_group(const char *word, route_command_fn *is_redis_command)
{
	static const char *const groups[] = { "get_like", "update_like", "delete_like",
					      "arithmetic_like", NULL };
	(void)is_redis_command;
	return is_among(word, groups);
}

static void hash_finish(struct route_spec *s, const struct node *n, struct report *r)
{
	route_hash_read(&s->options.hash.function, n, s->count, r);
}

static void hash_fini(struct route_spec *s)
{
	route_hash_fini(&s->options.hash.function);
}

static void failover_finish(struct route_spec *s, const struct node *n, struct report *r)
{
	failover_policy_read(&s->options.failover.base.policy, n, s->count, r);
}

static void failover_fini(struct route_spec *s)
{
	failover_policy_fini(&s->options.failover.base.policy);
}

static void latest_finish(struct route_spec *s, const struct node *n, struct report *r)
{
	route_hash_read(&s->options.latest.weights, n, s->count, r);
	failover_finish(s, n, r);
	if (failover_policy_needs_key(&s->options.latest.base.policy))
		report_error(r, n, AT_VALUE,
			     "the order of a LatestRoute depends on the host: use a FailoverRoute "
			     "for this policy");
}

static void latest_fini(struct route_spec *s)
{
	route_hash_fini(&s->options.latest.weights);
	failover_fini(s);
}

static void warm_up_finish(struct route_spec *s, const struct node *n, struct report *r)
{
	(void)r;
	if (node_get(n, "exptime")) s->options.warm_up.keeps_exptime = false;
}

static void shadow_finish(struct route_spec *s, const struct node *n, struct report *r)
{
	const uint32_t *servers = s->options.shadow.servers;
	(void)n, (void)r;
	s->needs_pool = servers[0] > 0 || servers[1] < UINT32_MAX;
}

static bool spool_has_no_effect(const struct route_spec *s)
{
	return s->options.spool.delete_policy == DELETE_POLICY_FAILOVER;
}

static void racks_check(const struct route_spec *s, const struct node *n, struct report *r)
{
	/* rack_route() makes up to seven routes for each rack, and all must fit into one route
	 * tree. */
	enum { RACKS_MAX = 512 };
	if (s->count > RACKS_MAX) {
		report_limit(r, n, AT_VALUE, "a RacksRoute may have %d racks at most", RACKS_MAX);
		return;
	}
	for (uint32_t i = 0; i < s->count; i++) {
		const struct route_spec *child = s->children[i].route;
		if (child->type != ROUTE_POOL || !child->options.pool.name) {
			report_error(r, n, AT_VALUE,
				     "each child of a RacksRoute must be a PoolRoute");
			return;
		}
		for (uint32_t k = 0; k < i; k++)
			if (strcmp(s->children[k].route->options.pool.name,
				   child->options.pool.name) == 0)
				report_error(r, n, AT_VALUE,
					     "the RacksRoute has pool '%.60s' twice",
					     child->options.pool.name);
	}
}

static void region_check(const struct route_spec *s, const struct node *n, struct report *r)
{
	const char *wanted = s->options.region.default_prefix;
	bool found = false;
	for (uint32_t i = 0; i < s->count; i++) {
		const char *when = s->children[i].when;
		found |= wanted && strcmp(when, wanted) == 0;
		if (!route_is_region(when))
			report_error(r, n, AT_VALUE, "'%.60s' is not like /region/cluster/", when);
	}
	if (wanted && !found)
		report_error(r, n, AT_VALUE, "'default' is none of its 'routes': %.60s", wanted);
}

static void majority_check(const struct route_spec *s, const struct node *n, struct report *r)
{
	if (s->options.all_majority.on_mismatch == MISMATCH_ERROR &&
	    s->options.all_majority.compare != COMPARE_BYTES)
		report_error(r, n, AT_VALUE,
			     "'on_mismatch' has no effect without 'compare: bytes'");
}

static void by_size_check(const struct route_spec *s, const struct node *n, struct report *r)
{
	if (s->count > 0 && route_spec_has_type(s->children[0].route, s->type))
		report_error(r, n, AT_VALUE, "'l1' of %s must not lead to another one",
			     route_type_name(s->type));
}

/* On Redis, a route that changes TTLs sends a second command after each write. That command must
 * reach the same server as the write, so the children from `first_child` on must be PoolRoutes. */
static const char *ttl_misfit(const struct route_spec *s, uint32_t first_child)
{
	for (uint32_t i = first_child; i < s->count; i++)
		if (s->children[i].route->type != ROUTE_POOL)
			return "above Redis a route that changes TTLs must lead to a PoolRoute";
	return NULL;
}

static const char *exptime_misfit(const struct route_spec *s)
{
	return ttl_misfit(s, 0);
}

static const char *failover_exptime_misfit(const struct route_spec *s)
{
	return ttl_misfit(s, 1);
}

/* --- the table ------------------------------------------------------------------------------- */

enum { LATENCY_MAX_MS = 10000, ALL_ERRORS = (1 << ROUTE_ERROR_MAX) - 1 };

/* clang-format off */
/* The offset of a field. The compiler warns if the field has another type. */
#define AT(type, field) \
	(offsetof(union route_options, field) + \
	 0 * sizeof(&((union route_options *)0)->field == (type *)0))

/* Macros for the options in route_types.def. Arguments after the help text are further initializers
 * for the `struct route_param`, such as `.required = true`. */
#define CHILD(key, text) \
	{ key, PARAM_ROUTE, .help = text, .required = true }
#define OPTIONAL_CHILD(key, text) \
	{ key, PARAM_ROUTE, .help = text }
#define CHOICES(key, text, ...) \
	{ key, PARAM_CHOICES, .help = text, __VA_ARGS__ }
#define NUMBER(key, field, of, text, ...) \
	{ key, PARAM_NUMBER, AT(uint32_t, field), .help = text, .unit = of, __VA_ARGS__ }
#define FLAG(key, field, text, ...) \
	{ key, PARAM_BOOL, AT(bool, field), .help = text, __VA_ARGS__ }
#define TEXT(key, field, text, ...) \
	{ key, PARAM_TEXT, AT(char *, field), .help = text, __VA_ARGS__ }
#define KEY_PART(key, field, text) \
	{ key, PARAM_KEY_PART, AT(char *, field), .help = text }
#define WORD(key, field, text, ...) \
	{ key, PARAM_WORD, AT(unsigned, field), .help = text, .words = { __VA_ARGS__ } }
#define LATE(key, kind, text) \
	{ key, PARAM_LATE, .help = text, .unit = kind }

/* The help of an option that route_manual.c explains once, for all types. */
#define SHARED ""
#define CHILDREN \
	{ "children", PARAM_ROUTES, .help = SHARED, .required = true }
#define COPIES(field) FLAG("copies", field, SHARED)
/* In the order of enum consistency: rack_route.h. */
#define CONSISTENCY_WORDS "DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM"
#define TARGET       CHILD("target", SHARED)
#define POOL_TARGET  CHILD("target", "A PoolRoute.")
#define TWO_CHILDREN "children: [PoolRoute|main, PoolRoute|spare]"

#define FAILOVER_DEFAULTS { .errors = { ALL_ERRORS, ALL_ERRORS, ALL_ERRORS, ALL_ERRORS } }
#define FAILOVER_PARAMS \
	{ "failover_errors", PARAM_ERRORS, AT(uint32_t, failover.base.errors[0]), .help = SHARED }, \
	LATE("failover_policy", "mapping", SHARED), \
	LATE("failover_limit", "mapping", SHARED), \
	FLAG("failover_tag", failover.base.tags_keys, SHARED, .memcached_only = true)
/* clang-format on */

const struct route_rule route_rules[ROUTE_TYPE_MAX] = {
#define ROUTE_TYPE(id, name, fields, ...) [ROUTE_##id] = { __VA_ARGS__ },
#include "common/model/routes/route_types.def"
#undef ROUTE_TYPE
};

/* --- lookups --------------------------------------------------------------------------------- */

const struct route_rule *route_rule_find(struct slice name)
{
	for (unsigned i = 0; i < ROUTE_TYPE_MAX; i++)
		if (slice_eq(name, slice_of(route_rules[i].name))) return &route_rules[i];
	return NULL;
}

const struct route_param *route_param_find(const struct route_rule *rule, const char *key)
{
	ROUTE_PARAM_FOREACH (p, rule)
		if (strcmp(p->key, key) == 0) return p;
	return NULL;
}

uint32_t route_param_number(const struct route_param *p, const union route_options *options)
{
	const void *field = (const char *)options + p->offset;
	if (p->type == PARAM_BOOL) return *(const bool *)field;
	return p->type == PARAM_NUMBER ? *(const uint32_t *)field : 0;
}

const char *route_option_text(const struct route_spec *s, const char *key)
{
	const struct route_param *p = route_param_find(&route_rules[s->type], key);
	if (!p || p->type != PARAM_TEXT) return NULL;
	return *(char *const *)((const char *)&s->options + p->offset);
}

const char *route_type_name(enum route_type type)
{
	return route_rules[type].name;
}

bool route_is_type(const char *name)
{
	return route_rule_find(slice_of(name)) != NULL;
}

const char *route_first_key(const char *type)
{
	const struct route_rule *rule = route_rule_find(slice_of(type));
	return rule ? rule->params[0].key : NULL;
}

enum route_value route_value_of(const char *type, const char *key)
{
	const struct route_rule *rule = route_rule_find(slice_of(type));
	const struct route_param *p = rule ? route_param_find(rule, key) : NULL;
	if (!p) return ROUTE_VALUE_NONE;
	if (p->type == PARAM_ROUTE) return ROUTE_VALUE_ROUTE;
	if (p->type == PARAM_ROUTES) return ROUTE_VALUE_ROUTES;
	return p->type == PARAM_CHOICES ? ROUTE_VALUE_CHOICES : ROUTE_VALUE_PLAIN;
}

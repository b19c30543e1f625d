#include "common/model/routes/route_spec.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/topology_check.h"

enum {
	ROUTES_IN_ONE = 4096,
	ROUTE_DEPTH_MAX = 32,
	ROUTE_NUMBER_MAX = INT32_MAX,
	PREFIX_MAX = 200,
	LATENCY_MAX_MS = 10000,
};

/* --- the kinds ----------------------------------------------------------------------------- */

enum param_type {
	PARAM_NONE,
	PARAM_POOL,    /* name of a pool        */
	PARAM_ROUTE,   /* one route             */
	PARAM_ROUTES,  /* one, or a list        */
	PARAM_CHOICES, /* words to routes       */
	PARAM_TEXT,    /* -> text               */
	PARAM_PREFIX,  /* of keys -> text, replaced, suffix, region */
	PARAM_NUMBER,  /* -> numbers            */
	PARAM_BOOL,    /* -> numbers            */
	PARAM_WORD,    /* one of two -> is_second */
	PARAM_ERRORS,  /* -> errors             */
	PARAM_KEYS,    /* -> keys               */
	PARAM_LISTED,  /* -> listed             */
	PARAM_SERVERS, /* -> servers            */
	PARAM_PART,    /* -> fraction           */
	PARAM_RATES,   /* -> rates              */
	PARAM_WARMTH,  /* -> warmth             */
	PARAM_POLICY,  /* -> hash, failover; read when the children are known */
};

struct param {
	const char *key;
	enum param_type type;
	bool required;
	const char *words[3];		 /* PARAM_WORD                       */
	uint32_t otherwise, least, most; /* PARAM_NUMBER; most 0: no limit */
	bool is_signed; /* PARAM_NUMBER: it may be negative, and is read as int32_t */
};

enum { PARAMS_MAX = 8 };

struct route_rule {
	const char *name;
	struct param params[PARAMS_MAX]; /* "Type|..." is the first of them */
	const char *help;
	bool knows_bytes; /* of memcached's requests: it is for no others */
};

/* clang-format off */
#define CHILDREN { "children", PARAM_ROUTES, true }
#define TARGET   { "target", PARAM_ROUTE, true }
#define ERRORS   { "failover_errors", PARAM_ERRORS, false }
#define FAILOVER ERRORS, { "failover_policy", PARAM_POLICY, false }, \
		 { "failover_limit", PARAM_POLICY, false }, { "failover_tag", PARAM_BOOL, false }
#define WEIGHTS  { "weights", PARAM_POLICY, false }
#define SALT     { "salt", PARAM_TEXT, false }

static const struct route_rule rules[ROUTE_TYPE_MAX] = {
	[ROUTE_POOL] = { "PoolRoute", { { "pool", PARAM_POOL, true } },
		"to the server of this pool that has the key" },
	[ROUTE_HASH] = { "HashRoute",
		{ CHILDREN, SALT, { "hash_func", PARAM_POLICY, false }, WEIGHTS,
		  { "tags", PARAM_POLICY, false } },
		"to one child, chosen by the key. `hash_func` is Ch3 (the default), Crc32, WeightedCh3, "
		"WeightedCh4, Rendezvous, WeightedRendezvous, or ConstShard, which sends `x:3:y` to child 3. "
		"`weights` are parts of 1, and Rendezvous needs a name in `tags` for each child" },
	[ROUTE_RANDOM] = { "RandomRoute", { CHILDREN }, "to any child" },
	[ROUTE_HOST_ID] = { "HostIdRoute", { CHILDREN, SALT },
		"to one child, always the same on this host" },
	[ROUTE_PREFIX] = { "PrefixSelectorRoute",
		{ { "policies", PARAM_CHOICES, false }, { "wildcard", PARAM_ROUTE, false } },
		"by the longest of these prefixes that the key begins with, else to `wildcard`" },
	[ROUTE_REGION] = { "PrefixRoute",
		{ { "routes", PARAM_CHOICES, true }, { "default", PARAM_TEXT, true },
		  { "unknown", PARAM_WORD, false, { "error", "default" } } },
		"`/region/cluster/key` goes to the route `/region/cluster/`, as `key`; other keys to the "
		"route that `default` names. A `*` in the region or cluster stands for any text: the key goes "
		"to each route that fits, once. The answer is that of the default route, else of the first in "
		"its region, else of the first. A key with an unknown prefix gets an "
		"error; with `unknown: default` it goes to the default route, without its prefix", true },
	[ROUTE_OPERATION] = { "OperationSelectorRoute",
		{ { "default_policy", PARAM_ROUTE, false },
		  { "operation_policies", PARAM_CHOICES, false } },
		"by the command: `get`, `gets`, `set`, `delete` and so on, else to `default_policy`" },
	[ROUTE_GROUP] = { "RoutingGroupRoute",
		{ { "default_policy", PARAM_ROUTE, false },
		  { "routing_group_policies", PARAM_CHOICES, false } },
		"by the kind of command: `get_like`, `update_like`, `delete_like`, `arithmetic_like`, "
		"else to `default_policy`" },
	[ROUTE_FAILOVER] = { "FailoverRoute", { CHILDREN, FAILOVER },
		"to the first child; if that fails, to the next" },
	[ROUTE_FAILOVER_EXPTIME] = { "FailoverWithExptimeRoute",
		{ { "normal", PARAM_ROUTE, true }, { "failover", PARAM_ROUTES, true },
		  FAILOVER, { "failover_exptime", PARAM_NUMBER, .otherwise = 60 } },
		"to `normal`; if that fails, to `failover`, where values live for `failover_exptime` "
		"seconds at most" },
	[ROUTE_LATEST] = { "LatestRoute",
		{ CHILDREN, FAILOVER, { "failover_count", PARAM_NUMBER, .otherwise = 5, .least = 1 }, SALT,
		  WEIGHTS },
		"as FailoverRoute, but each host has an order of its own, of which `failover_count` "
		"children are used. With `weights`, parts of 1, fewer hosts begin with a light child" },
	[ROUTE_MISS_FAILOVER] = { "MissFailoverRoute",
		{ CHILDREN, { "return_best_on_error", PARAM_BOOL, false } },
		"reads and deletes: to one child after the other until the key is found; all else to "
		"the first. The last child's answer counts; with `return_best_on_error` a miss of any child "
		"counts rather than an error" },
	[ROUTE_WARM_UP] = { "WarmUpRoute",
		{ { "cold", PARAM_ROUTE, true }, { "warm", PARAM_ROUTE, true },
		  { "exptime", PARAM_NUMBER, false }, { "enable_metaget", PARAM_BOOL, false } },
		"to `cold`; what a read does not find there is asked of `warm`, and added to "
		"`cold` for `exptime` seconds (0: for ever), or for as long as `gat` says. With "
		"`enable_metaget` and no `exptime` the copy expires with the original, which needs "
		"memcached 1.6 as `warm`" },
	[ROUTE_LEVELS] = { "L1L2CacheRoute",
		{ { "l1", PARAM_ROUTE, true }, { "l2", PARAM_ROUTE, true },
		  { "upgradingL1Exptime", PARAM_NUMBER, true }, { "ncacheExptime", PARAM_NUMBER, false },
		  { "ncacheUpdatePeriod", PARAM_NUMBER, false } },
		"as WarmUpRoute, with `l1` as the cold one and `l2` as the warm one. With "
		"`ncacheUpdatePeriod` what `l2` has not is remembered in `l1`, too, for `ncacheExptime` "
		"seconds; each such entry is looked up in `l2` again every so many reads. Clients may only use "
		"`get`, `gets`, `gat`, `gats`, `set` and `delete` then" },
	[ROUTE_ALL_SYNC] = { "AllSyncRoute", { CHILDREN },
		"to all children; the worst answer counts" },
	[ROUTE_ALL_ASYNC] = { "AllAsyncRoute", { CHILDREN },
		"to all children; the client is answered as by NullRoute, without waiting for them", true },
	[ROUTE_ALL_INITIAL] = { "AllInitialRoute", { CHILDREN },
		"to all children; the first one's answer counts" },
	[ROUTE_ALL_FASTEST] = { "AllFastestRoute", { CHILDREN },
		"to all children; the first answer that is no error counts" },
	[ROUTE_ALL_MAJORITY] = { "AllMajorityRoute", { CHILDREN },
		"to all children; the answer that more than half of them give, else the worst" },
	[ROUTE_EXPTIME] = { "ModifyExptimeRoute",
		{ TARGET, { "exptime", PARAM_NUMBER, true, .is_signed = true },
		  { "action", PARAM_WORD, false, { "set", "min" } } },
		"to `target`, with another lifetime (0: for ever; -1: expired at once); with `action: min` only if that is shorter" },
	[ROUTE_KEY] = { "ModifyKeyRoute",
		{ TARGET, { "ensure_key_prefix", PARAM_PREFIX, false },
		  { "replace_key_prefix", PARAM_PREFIX, false }, { "modify_inplace", PARAM_BOOL, false },
		  { "set_key_suffix", PARAM_PREFIX, false }, { "set_routing_prefix", PARAM_PREFIX, false } },
		"to `target`, where all keys begin with `ensure_key_prefix`: in place of "
		"`replace_key_prefix`, if that is there, else before the whole key, or with `modify_inplace` "
		"over its first bytes. Keys end with `set_key_suffix`. A KeepPrefixRoute below sends "
		"`set_routing_prefix` in place of the key's own. Clients see none of this" },
	[ROUTE_KEEP_PREFIX] = { "KeepPrefixRoute", { TARGET },
		"to `target`, a PoolRoute, with the `/region/cluster/` that a PrefixRoute has taken off the "
		"key: for servers that are routers themselves. Give their pool `hash_skips_prefix`", true },
	[ROUTE_KEY_SPLIT] = { "KeySplitRoute",
		{ { "destination", PARAM_ROUTE, true },
		  { "replicas", PARAM_NUMBER, true, .least = 2, .most = 1000 },
		  { "all_sync", PARAM_BOOL, false }, { "first_hit", PARAM_BOOL, false } },
		"for keys that are too much for one server: `replicas` copies of each, as `key`, `key::1`, "
		"`key::2` ... Each host uses one of them, and `delete` deletes all. With `all_sync` a `set` "
		"writes all; with `first_hit` a `get` asks all, and the first value counts", true },
	[ROUTE_BIG_VALUE] = { "BigValueRoute",
		{ TARGET, { "split_threshold", PARAM_NUMBER, true, .least = 1 },
		  { "batch_size", PARAM_NUMBER, .otherwise = 10, .least = 1 } },
		"to `target`. A value of more than `split_threshold` bytes is stored in pieces of that size, "
		"`batch_size` at the same time. If one of them is gone, so is the value. `mg` is refused, and "
		"so is `append` to such a value. `ms` stores a value whole. "
		"The pool's `value_max` says how large values may be", true },
	[ROUTE_BY_SIZE] = { "L1L2SizeSplitRoute",
		{ { "l1", PARAM_ROUTE, true }, { "l2", PARAM_ROUTE, true },
		  { "threshold", PARAM_NUMBER, true }, { "ttl_threshold", PARAM_NUMBER, false },
		  { "failure_ttl", PARAM_NUMBER, .otherwise = 60, .least = 1 },
		  { "both_full_set", PARAM_BOOL, false } },
		"to `l1`, but values of `threshold` bytes and more are stored in `l2`, and `l1` only knows where; "
		"not those that live shorter than `ttl_threshold` seconds. While `l2` fails, `l1` has them for "
		"`failure_ttl` seconds at most. With `both_full_set` `l1` has them as well, and is asked alone. "
		"`mg` is refused, and so is `append` to such a value. `ms` stores a value in `l1`", true },
	[ROUTE_MIGRATE] = { "MigrateRoute",
		{ { "from", PARAM_ROUTE, true }, { "to", PARAM_ROUTE, true },
		  { "start_time", PARAM_NUMBER, true },
		  { "interval", PARAM_NUMBER, .otherwise = 3600, .least = 1 } },
		"to `from`, and later to `to`: one key after the other, between one and two `interval`s (in "
		"seconds) after `start_time` (seconds since 1970). From `start_time` on, until all keys are "
		"there, a `delete` goes to both" },
	[ROUTE_SHADOW] = { "ShadowRoute",
		{ TARGET, { "shadow", PARAM_ROUTE, true },
		  { "key_fraction_range", PARAM_KEYS, false },
		  { "requests_fraction", PARAM_PART, false }, { "index_range", PARAM_SERVERS, false },
		  { "keys_to_shadow", PARAM_LISTED, false } },
		"to `target`, and the same to `shadow`, whose answers nobody waits for: to try out new "
		"servers. With `key_fraction_range: [0, 0.1]` only a tenth of all keys, with "
		"`requests_fraction: 0.1` a tenth of all requests, and with `index_range: [0, 2]` what the "
		"first two servers of `target` get, which must be a PoolRoute then. With "
		"`keys_to_shadow: [a, b]` only these keys, whatever follows a hash stop in them" },
	[ROUTE_SPOOL] = { "SpoolRoute",
		{ TARGET,
		  { "delete_policy", PARAM_WORD, false, { "both", "spool", "failover" } } },
		"to `target`, a PoolRoute. A `delete` that fails there is kept in the folder `spool` of the "
		"proxy, and sent to its server when that is back; the client is told NOT_FOUND. A FailoverRoute "
		"above asks its next child as well (`delete_policy: both`), unless the policy is `spool`. With "
		"`failover` nothing is kept. A failed write that went to several sites, or that no client waits "
		"for, is kept as a delete", true },
	[ROUTE_RATE_LIMIT] = { "RateLimitRoute", { TARGET, { "rates", PARAM_RATES, true } },
		"to `target`, but not more often than `rates` allows: `gets_rate`, `sets_rate` and "
		"`deletes_rate` are numbers of requests a second, for all threads together, and `gets_burst` "
		"and so on how many may come at once, also after a reload. What is too much is answered as by "
		"NullRoute" },
	[ROUTE_TURNS] = { "OutstandingLimitRoute",
		{ TARGET, { "max_outstanding", PARAM_NUMBER, true, .least = 1 } },
		"to `target`, a PoolRoute. Each server gets `max_outstanding` requests of a thread at a time; "
		"the others wait, for twice the pool's `timeout_ms` at most. Clients take turns" },
	[ROUTE_SLOW_START] = { "SlowWarmUpRoute",
		{ TARGET, { "failoverTarget", PARAM_ROUTE, true }, { "settings", PARAM_WARMTH, false } },
		"to `target`, a PoolRoute. While one of its servers is cold, as after a restart, most reads of its "
		"keys go to `failoverTarget`; of memcached's reads only `get` and `gat`, as `cas` needs the token of "
		"the server that it goes to. `settings` are parts of 1: a server is cold when it finds less than "
		"`enable_threshold` (0.7) of the keys, until it finds `disable_threshold` (0.9); meanwhile it gets "
		"`start` (0.1) of the reads, and `step` (1.0) times what it finds, and at least 1 in 100; "
		"`min_requests` (100) reads have to be known" },
	[ROUTE_LATENCY] = { "LatencyInjectionRoute",
		{ { "child", PARAM_ROUTE, true }, { "before_latency_ms", PARAM_NUMBER, false, .most = LATENCY_MAX_MS },
		  { "after_latency_ms", PARAM_NUMBER, false, .most = LATENCY_MAX_MS },
		  { "total_latency_ms", PARAM_NUMBER, false, .most = LATENCY_MAX_MS } },
		"to `child`, as if it were far away: to try out how applications take that. Answers come "
		"`before_latency_ms` and `after_latency_ms` later, and not before `total_latency_ms` are over" },
	[ROUTE_LOGGING] = { "LoggingRoute", { TARGET },
		"to `target`, with a line in the log for each request" },
	[ROUTE_NULL] = { "NullRoute", { { NULL, PARAM_NONE, false } },
		"nowhere: reads find nothing, writes are not stored" },
	[ROUTE_DEV_NULL] = { "DevNullRoute", { { NULL, PARAM_NONE, false } },
		"as `NullRoute`; under the name mcrouter, `stats` counts these requests" },
	[ROUTE_ERROR] = { "ErrorRoute", { { "response", PARAM_TEXT, false } },
		"nowhere: the client gets this error" },
};
/* clang-format on */

static const char *const operations[] = { "get",    "gets",    "gat",  "gats",	 "set",
					  "add",    "replace", "cas",  "append", "prepend",
					  "delete", "touch",   "incr", "decr",	 NULL };
static const char *const groups[] = { "get_like", "update_like", "delete_like", "arithmetic_like",
				      NULL };

const char *route_type_name(enum route_type type)
{
	return rules[type].name;
}

static const struct param *param_find(const struct route_rule *rule, const char *key)
{
	for (const struct param *p = rule->params; p < rule->params + PARAMS_MAX && p->key; p++)
		if (strcmp(p->key, key) == 0) return p;
	return NULL;
}

static const struct route_rule *rule_find(const char *type)
{
	for (unsigned i = 0; i < ROUTE_TYPE_MAX; i++)
		if (strcmp(rules[i].name, type) == 0) return &rules[i];
	return NULL;
}

bool route_is_type(const char *name)
{
	return rule_find(name) != NULL;
}

const char *route_first_key(const char *type)
{
	const struct route_rule *rule = rule_find(type);
	return rule ? rule->params[0].key : NULL;
}

enum route_value route_value_of(const char *type, const char *key)
{
	const struct route_rule *rule = rule_find(type);
	const struct param *p = rule ? param_find(rule, key) : NULL;
	if (!p) return ROUTE_VALUE_NONE;
	if (p->type == PARAM_ROUTE) return ROUTE_VALUE_ROUTE;
	if (p->type == PARAM_ROUTES) return ROUTE_VALUE_ROUTES;
	return p->type == PARAM_CHOICES ? ROUTE_VALUE_CHOICES : ROUTE_VALUE_PLAIN;
}

static int word_find(const char *const *words, const char *word)
{
	for (int i = 0; words[i]; i++)
		if (strcmp(words[i], word) == 0) return i;
	return -1;
}

/* --- reading ------------------------------------------------------------------------------- */

struct reading {
	const struct topology *t;
	const struct node *routes; /* those that may be named; or NULL */
	struct report *r;
	uint32_t depth, count;
};

static struct route_spec *route_read(struct reading *in, const struct node *n);
static struct route_spec *route_read_text(struct reading *in, const struct node *n,
					  const char *text);

void route_spec_free(struct route_spec **spec)
{
	struct route_spec *s = *spec;
	if (!s) return;
	for (uint32_t i = 0; i < s->count; i++) {
		free(s->children[i].when);
		route_spec_free(&s->children[i].route);
	}
	for (uint32_t i = 0; i < s->listed_count; i++) free(s->listed[i]);
	free(s->listed);
	free(s->children);
	free(s->name);
	free(s->text);
	free(s->replaced);
	free(s->suffix);
	free(s->region);
	route_hash_fini(&s->hash);
	failover_policy_fini(&s->failover);
	free(s);
	*spec = NULL;
}

static void route_add(struct route_spec *s, const char *when, struct route_spec *route)
{
	if (!route) return;
	s->children = xreallocarray(s->children, s->count + 1, sizeof(*s->children));
	s->children[s->count++] = (struct route_child){ when ? xstrdup(when) : NULL, route };
}

static void param_read_choices(struct reading *in, struct route_spec *s, const struct node *n)
{
	const char *const *words = s->type == ROUTE_OPERATION ? operations
				   : s->type == ROUTE_GROUP   ? groups
							      : NULL;
	if (!settings_expect(n, NODE_MAP, n->key, in->r)) return;
	NODE_FOREACH (child, n) {
		if (words && word_find(words, child->key) < 0 &&
		    !(words == operations && redis_command_exists(child->key)))
			report_error(in->r, child, AT_KEY, "'%.40s' is none of %s's words",
				     child->key, n->key);
		else route_add(s, child->key, route_read(in, child));
	}
}

/* A list for all commands, or a mapping with one for each kind; the others keep their default. */
static void param_read_errors(struct reading *in, struct route_spec *s, const struct node *n)
{
	static const char *const kinds[] = {
		[ROUTE_GETS] = "gets", [ROUTE_SETS] = "updates", [ROUTE_DELETES] = "deletes", NULL
	};
	if (n->kind != NODE_MAP) {
		const uint32_t found = route_errors_read(n, in->r);
		for (int i = 0; i < ROUTE_KINDS; i++) s->errors[i] = found;
		return;
	}
	NODE_FOREACH (child, n) {
		const int i = word_find(kinds, child->key);
		if (i >= 0) s->errors[i] = route_errors_read(child, in->r);
		else report_error(in->r, child, AT_KEY, "must be gets, updates or deletes");
	}
}

/* -1: it is no number from 0 on. */
static double read_real(const struct node *n)
{
	if (n->kind != NODE_INT && n->kind != NODE_REAL) return -1;
	const double number = strtod(n->text, NULL);
	return number >= 0 && number <= ROUTE_NUMBER_MAX ? number : -1;
}

/* [from, below] */
static bool read_range(const struct node *n, double range_out[2])
{
	if (n->kind != NODE_LIST || n->count != 2) return false;
	range_out[0] = read_real(n->first);
	range_out[1] = read_real(n->first->next);
	return range_out[0] >= 0 && range_out[0] <= range_out[1];
}

static void param_read_keys(struct reading *in, struct route_spec *s, const struct node *n)
{
	if (!read_range(n, s->keys) || s->keys[1] > 1)
		report_error(in->r, n, AT_VALUE, "'%s' must be like [0, 0.1]: a part of 0 to 1",
			     n->key);
}

static int compare_texts(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

static void param_read_listed(struct reading *in, struct route_spec *s, const struct node *n)
{
	if (!settings_expect(n, NODE_LIST, n->key, in->r) || n->count == 0) return;
	s->listed = xcalloc(n->count, sizeof(*s->listed));
	NODE_FOREACH (child, n)
		if (settings_expect(child, NODE_STRING, "a key", in->r))
			s->listed[s->listed_count++] = xstrdup(child->text);
	qsort(s->listed, s->listed_count, sizeof(*s->listed), compare_texts);
}

static void param_read_servers(struct reading *in, struct route_spec *s, const struct node *n)
{
	double range[2];
	if (!read_range(n, range) || n->first->kind != NODE_INT ||
	    n->first->next->kind != NODE_INT) {
		report_error(in->r, n, AT_VALUE,
			     "'%s' must be like [0, 2]: the first two servers of the pool", n->key);
		return;
	}
	for (int i = 0; i < 2; i++) s->servers[i] = (uint32_t)range[i];
}

static void param_read_part(struct reading *in, struct route_spec *s, const struct node *n)
{
	s->fraction = read_real(n);
	if (s->fraction < 0 || s->fraction > 1)
		report_error(in->r, n, AT_VALUE, "'%s' must be from 0 to 1", n->key);
}

static void param_read_rates(struct reading *in, struct route_spec *s, const struct node *n)
{
	static const char *const names[ROUTE_OTHERS][2] = {
		[ROUTE_GETS] = { "gets_rate", "gets_burst" },
		[ROUTE_SETS] = { "sets_rate", "sets_burst" },
		[ROUTE_DELETES] = { "deletes_rate", "deletes_burst" },
	};
	if (!settings_expect(n, NODE_MAP, n->key, in->r)) return;
	NODE_FOREACH (child, n) {
		const double number = read_real(child);
		double *field = NULL;
		for (int i = 0; i < ROUTE_OTHERS; i++) {
			if (strcmp(child->key, names[i][0]) == 0) field = &s->rates[i].per_s;
			if (strcmp(child->key, names[i][1]) == 0) field = &s->rates[i].burst;
		}
		if (!field) report_error(in->r, child, AT_KEY, "'%.40s' is no rate", child->key);
		else if (number <= 0)
			report_error(in->r, child, AT_VALUE, "'%s' must be a number above 0",
				     child->key);
		else *field = number;
	}
	if (!n->first) report_error(in->r, n, AT_VALUE, "'%s' limits nothing", n->key);
	/* At least one request has to fit. */
	for (struct route_rate *rate = s->rates; rate < s->rates + ROUTE_OTHERS; rate++) {
		if (rate->burst > 0 && rate->per_s == 0)
			report_error(in->r, n, AT_VALUE, "a burst needs a rate");
		if (rate->burst == 0) rate->burst = rate->per_s;
		if (rate->burst < 1) rate->burst = 1;
	}
}

static void param_read_warmth(struct reading *in, struct route_spec *s, const struct node *n)
{
	struct {
		const char *name;
		double *field;
	} const fields[] = {
		{ "enable_threshold", &s->warmth.cold_below },
		{ "disable_threshold", &s->warmth.warm_from },
		{ "start", &s->warmth.least },
		{ "step", &s->warmth.step },
		{ "min_requests", &s->warmth.reads },
	};
	const size_t count = sizeof(fields) / sizeof(fields[0]);
	if (!settings_expect(n, NODE_MAP, n->key, in->r)) return;
	NODE_FOREACH (child, n) {
		const double number = read_real(child);
		size_t i = 0;
		while (i < count && strcmp(fields[i].name, child->key) != 0) i++;
		if (i == count)
			report_error(in->r, child, AT_KEY, "'%.40s' is no setting here",
				     child->key);
		else if (number < 0 || (number > 1 && fields[i].field != &s->warmth.reads))
			report_error(in->r, child, AT_VALUE, "'%s' must be a part of 1, like 0.1",
				     child->key);
		else *fields[i].field = number;
	}
	if (s->warmth.cold_below > s->warmth.warm_from)
		report_error(in->r, n, AT_VALUE,
			     "'enable_threshold' must not be above 'disable_threshold'");
}

static void param_read_number(struct reading *in, uint32_t *out, const struct param *p,
			      const struct node *n)
{
	const long long most = p->most > 0 ? p->most : ROUTE_NUMBER_MAX;
	const long long number = n->kind == NODE_INT ? strtoll(n->text, NULL, 10) : -1;
	const bool is_negative = p->is_signed && n->kind == NODE_INT && number < 0;
	if (is_negative) *out = (uint32_t)-1;
	else if (number >= p->least && number <= most) *out = (uint32_t)number;
	else if (p->most > 0)
		report_error(in->r, n, AT_VALUE, "'%s' must be a number from %u to %u", n->key,
			     p->least, p->most);
	else report_error(in->r, n, AT_VALUE, "'%s' must be a number from %u on", n->key, p->least);
}

/* The parameter's place in route_spec.numbers. */
static uint32_t *number_of(struct route_spec *s, const struct param *wanted)
{
	uint32_t *place = s->numbers;
	for (const struct param *p = rules[s->type].params; p < wanted; p++)
		place += p->type == PARAM_NUMBER || p->type == PARAM_BOOL;
	return place;
}

/* "/region/cluster/" */
static bool is_region(const char *text)
{
	const char *cluster = text[0] == '/' ? strchr(text + 1, '/') : NULL;
	const char *end = cluster ? strchr(cluster + 1, '/') : NULL;
	return end && end[1] == '\0' && cluster > text + 1 && end > cluster + 1 &&
	       !strchr(text, '*');
}

static void param_read_key_part(struct reading *in, struct route_spec *s, const char *key,
				const struct node *n, const char *text)
{
	for (const char *c = text; *c; c++)
		if ((unsigned char)*c <= ' ' || *c == 0x7f || c - text >= PREFIX_MAX) {
			report_error(in->r, n, AT_VALUE, "this cannot be the start of a key");
			break;
		}
	if (strcmp(key, "replace_key_prefix") == 0) s->replaced = xstrdup(text);
	else if (strcmp(key, "set_key_suffix") == 0) s->suffix = xstrdup(text);
	else if (strcmp(key, "set_routing_prefix") != 0) s->text = xstrdup(text);
	else if (!*text || is_region(text)) s->region = xstrdup(text);
	else report_error(in->r, n, AT_VALUE, "'%.60s' is not like /region/cluster/", text);
}

/* A text, which may be the argument in "Type|argument". */
static void param_read_text(struct reading *in, struct route_spec *s, const struct param *p,
			    const struct node *n, const char *text)
{
	switch (p->type) {
	case PARAM_POOL:
		/* In a file without pools they are the agent's to name. */
		if (in->t->pool_count > 0 && !topology_pool(in->t, slice_of(text)))
			topology_report_no_pool(in->t, text, n, in->r);
		s->text = xstrdup(text);
		break;
	case PARAM_TEXT: s->text = xstrdup(text); break;
	case PARAM_PREFIX: param_read_key_part(in, s, p->key, n, text); break;
	case PARAM_ROUTE:
	case PARAM_ROUTES: route_add(s, NULL, route_read_text(in, n, text)); break;
	case PARAM_WORD:
		s->is_second = strcmp(text, p->words[1]) == 0;
		if (s->is_second || strcmp(text, p->words[0]) == 0) break;
		if (!p->words[2])
			report_error(in->r, n, AT_VALUE, "must be %s or %s", p->words[0],
				     p->words[1]);
		else if (strcmp(text, p->words[2]) != 0)
			report_error(in->r, n, AT_VALUE, "must be %s, %s or %s", p->words[0],
				     p->words[1], p->words[2]);
		break;
	case PARAM_NONE:
	case PARAM_CHOICES:
	case PARAM_NUMBER:
	case PARAM_BOOL:
	case PARAM_ERRORS:
	case PARAM_KEYS:
	case PARAM_LISTED:
	case PARAM_SERVERS:
	case PARAM_PART:
	case PARAM_RATES:
	case PARAM_WARMTH:
	case PARAM_POLICY:
		report_error(in->r, n, AT_VALUE, "%s takes no text like '%.60s'",
			     rules[s->type].name, text);
		break;
	}
}

static void param_read(struct reading *in, struct route_spec *s, const struct param *p,
		       const struct node *n)
{
	if (n->kind == NODE_BAD) return;
	switch (p->type) {
	case PARAM_NONE:
	case PARAM_POLICY: break;
	case PARAM_POOL:
	case PARAM_TEXT:
	case PARAM_PREFIX:
	case PARAM_WORD:
		if (settings_expect(n, NODE_STRING, p->key, in->r))
			param_read_text(in, s, p, n, n->text);
		break;
	case PARAM_ROUTES:
		if (n->kind == NODE_LIST) {
			NODE_FOREACH (child, n) route_add(s, NULL, route_read(in, child));
			break;
		}
		__attribute__((fallthrough));
	case PARAM_ROUTE: route_add(s, NULL, route_read(in, n)); break;
	case PARAM_CHOICES: param_read_choices(in, s, n); break;
	case PARAM_NUMBER: param_read_number(in, number_of(s, p), p, n); break;
	case PARAM_BOOL:
		if (settings_expect(n, NODE_BOOL, p->key, in->r))
			*number_of(s, p) = strcmp(n->text, "true") == 0;
		break;
	case PARAM_ERRORS: param_read_errors(in, s, n); break;
	case PARAM_KEYS: param_read_keys(in, s, n); break;
	case PARAM_LISTED: param_read_listed(in, s, n); break;
	case PARAM_SERVERS: param_read_servers(in, s, n); break;
	case PARAM_PART: param_read_part(in, s, n); break;
	case PARAM_RATES: param_read_rates(in, s, n); break;
	case PARAM_WARMTH: param_read_warmth(in, s, n); break;
	}
}

static struct route_spec *route_new(struct reading *in, const struct node *n, const char *name,
				    size_t bytes)
{
	for (unsigned i = 0; i < ROUTE_TYPE_MAX; i++) {
		if (!slice_eq((struct slice){ name, bytes }, slice_of(rules[i].name))) continue;
		if (++in->count > ROUTES_IN_ONE) {
			report_error(in->r, n, AT_VALUE, "a route may consist of %d others at most",
				     ROUTES_IN_ONE);
			return NULL;
		}
		struct route_spec *s = xcalloc(1, sizeof(*s));
		s->type = (enum route_type)i;
		for (int k = 0; k < ROUTE_KINDS; k++) s->errors[k] = (1u << ROUTE_ERROR_MAX) - 1;
		s->keys[1] = s->fraction = 1;
		s->servers[1] = UINT32_MAX;
		s->warmth = (struct route_warmth){ 0.7, 0.9, 0.1, 1, 100 }; /* as mcrouter */
		for (const struct param *p = rules[i].params; p < rules[i].params + PARAMS_MAX; p++)
			if (p->otherwise > 0) *number_of(s, p) = p->otherwise;
		return s;
	}
	report_error(in->r, n, AT_VALUE, "there is no route '%.*s', and no type of this name",
		     (int)(bytes < 60 ? bytes : 60), name);
	return NULL;
}

/* What depends on the number of children. */
static void route_read_policies(struct reading *in, struct route_spec *s, const struct node *n)
{
	if (s->type == ROUTE_HASH || s->type == ROUTE_LATEST)
		route_hash_read(&s->hash, n, s->count, in->r);
	if (route_fails_over(s->type)) failover_policy_read(&s->failover, n, s->count, in->r);
	if (s->type == ROUTE_LATEST && failover_policy_needs_key(&s->failover))
		report_error(in->r, n, AT_VALUE,
			     "the order of a LatestRoute depends on the host: use a FailoverRoute "
			     "for this policy");
}

/* "Type" or "Type|argument" */
static struct route_spec *route_read_type(struct reading *in, const struct node *n,
					  const char *text)
{
	const size_t bytes = strcspn(text, "|");
	struct route_spec *s = route_new(in, n, text, bytes);
	if (!s) return NULL;
	const struct param *first = &rules[s->type].params[0];
	if (text[bytes] == '|') param_read_text(in, s, first, n, text + bytes + 1);
	else if (first->required)
		report_error(in->r, n, AT_VALUE, "%s needs '%s'", rules[s->type].name, first->key);
	route_read_policies(in, s, n);
	return s;
}

static struct route_spec *route_read_text(struct reading *in, const struct node *n,
					  const char *text)
{
	const struct node *named = in->routes ? node_get(in->routes, text) : NULL;
	struct route_spec *s = named ? route_read(in, named) : route_read_type(in, n, text);
	if (s && !s->name) s->name = xstrdup(text);
	return s;
}

/* A SpoolRoute that keeps nothing is only its target. Takes `s`. */
static struct route_spec *spool_or_target(struct route_spec *s, const struct node *n)
{
	const struct node *policy = node_get(n, "delete_policy");
	if (s->count == 0 || !policy || !policy->text || strcmp(policy->text, "failover") != 0)
		return s;
	struct route_spec *target = s->children[0].route;
	s->count = 0;
	route_spec_free(&s);
	return target;
}

static struct route_spec *route_read_map(struct reading *in, const struct node *n)
{
	const struct node *type = node_get(n, "type");
	if (!type) {
		report_error(in->r, n, AT_VALUE, "the route has no 'type'");
		return NULL;
	}
	if (!settings_expect(type, NODE_STRING, "type", in->r)) return NULL;
	struct route_spec *s = route_new(in, type, type->text, strlen(type->text));
	if (!s) return NULL;
	const struct route_rule *rule = &rules[s->type];
	NODE_FOREACH (child, n) {
		if (child != type && !param_find(rule, child->key) &&
		    in->r->unknown_keys == UNKNOWN_REFUSED)
			report_error(in->r, child, AT_KEY, "unknown key '%.80s' in a %s",
				     child->key, rule->name);
	}
	/* In the order of the table: `normal` comes before `failover`, wherever they stand. */
	for (const struct param *p = rule->params; p < rule->params + PARAMS_MAX && p->key; p++) {
		const struct node *value = node_get(n, p->key);
		if (value) param_read(in, s, p, value);
		else if (p->required)
			report_error(in->r, n, AT_VALUE, "%s needs '%s'", rule->name, p->key);
	}
	if (s->type == ROUTE_WARM_UP && node_get(n, "exptime")) s->numbers[WARM_KEEPS_EXPTIME] = 0;
	route_read_policies(in, s, n);
	return s->type == ROUTE_SPOOL ? spool_or_target(s, n) : s;
}

static void route_check_regions(const struct reading *in, const struct route_spec *s,
				const struct node *n)
{
	bool found = false;
	for (uint32_t i = 0; i < s->count; i++) {
		const char *when = s->children[i].when;
		found |= s->text && strcmp(when, s->text) == 0;
		if (!is_region(when))
			report_error(in->r, n, AT_VALUE, "'%.60s' is not like /region/cluster/",
				     when);
	}
	if (s->text && !found)
		report_error(in->r, n, AT_VALUE, "'default' is none of its 'routes': %.60s",
			     s->text);
}

/* Only some kinds can do without children. */
static bool route_needs_children(enum route_type type)
{
	return type != ROUTE_POOL && type != ROUTE_NULL && type != ROUTE_DEV_NULL &&
	       type != ROUTE_ERROR && type != ROUTE_PREFIX && type != ROUTE_OPERATION &&
	       type != ROUTE_GROUP;
}

/* Some ask which server of a pool has a key. */
static bool route_needs_pool(const struct route_spec *s)
{
	return s->type == ROUTE_SPOOL || s->type == ROUTE_TURNS || s->type == ROUTE_SLOW_START ||
	       s->type == ROUTE_KEEP_PREFIX ||
	       (s->type == ROUTE_SHADOW && (s->servers[0] > 0 || s->servers[1] < UINT32_MAX));
}

static bool route_is_pool(const struct route_spec *s)
{
	while (route_needs_pool(s) && s->count > 0) s = s->children[0].route;
	return s->type == ROUTE_POOL;
}

static bool spec_has_type(const struct route_spec *s, enum route_type type)
{
	bool has = s->type == type;
	for (uint32_t i = 0; i < s->count && !has; i++)
		has = spec_has_type(s->children[i].route, type);
	return has;
}

static struct route_spec *route_read(struct reading *in, const struct node *n)
{
	struct route_spec *s = NULL;
	if (n->kind == NODE_BAD || in->count > ROUTES_IN_ONE) return NULL;
	if (++in->depth > ROUTE_DEPTH_MAX)
		report_error(in->r, n, AT_VALUE,
			     "the route leads to itself, or is more than %d deep", ROUTE_DEPTH_MAX);
	else if (n->kind == NODE_STRING) s = route_read_text(in, n, n->text);
	else if (n->kind == NODE_MAP) s = route_read_map(in, n);
	else
		report_error(
		    in->r, n, AT_VALUE,
		    "a route must be text like \"PoolRoute|NAME\" or a mapping with 'type', "
		    "not %s",
		    node_kind_name(n));
	in->depth--;
	if (s && s->type == ROUTE_REGION) route_check_regions(in, s, n);
	if (s && route_needs_pool(s) && s->count > 0 && !route_is_pool(s->children[0].route))
		report_error(in->r, n, AT_VALUE, "the 'target' of %s must be a PoolRoute",
			     rules[s->type].name);
	if (s && s->type == ROUTE_BY_SIZE && s->count > 0 &&
	    spec_has_type(s->children[0].route, ROUTE_BY_SIZE))
		report_error(in->r, n, AT_VALUE, "'l1' of %s must not lead to another one",
			     rules[s->type].name);
	if (s && s->count == 0 && route_needs_children(s->type))
		report_error(in->r, n, AT_VALUE, "%s needs a route that it can lead to",
			     rules[s->type].name);
	return s;
}

/* --- of a topology ------------------------------------------------------------------------- */

static const struct pool_spec *route_pool(const struct topology *t, const struct route_spec *s)
{
	const struct pool_spec *p = NULL;
	if (s->type == ROUTE_POOL) return s->text ? topology_pool(t, slice_of(s->text)) : NULL;
	for (uint32_t i = 0; i < s->count && !p; i++) p = route_pool(t, s->children[i].route);
	return p;
}

/* Why the route itself is not for Redis, or NULL. */
static const char *redis_misfit(const struct route_spec *s)
{
	const bool sets_lifetimes = s->type == ROUTE_EXPTIME || s->type == ROUTE_FAILOVER_EXPTIME;
	if (rules[s->type].knows_bytes) return rules[s->type].name;
	if (route_fails_over(s->type) && s->numbers[FAILOVER_TAG])
		return "'failover_tag' is for pools of memcached only";
	if (s->type == ROUTE_WARM_UP && s->numbers[WARM_KEEPS_EXPTIME])
		return "'enable_metaget' is for pools of memcached only";
	if (s->type == ROUTE_LEVELS && s->numbers[LEVELS_NONE_PERIOD] > 0)
		return "'ncacheUpdatePeriod' is for pools of memcached only";
	/* The lifetime is a command of its own, which must reach the server of the write. */
	for (uint32_t i = s->type != ROUTE_EXPTIME; sets_lifetimes && i < s->count; i++)
		if (s->children[i].route->type != ROUTE_POOL)
			return "above Redis a route that changes lifetimes must lead to a "
			       "PoolRoute";
	return NULL;
}

/* Can requests of this protocol go through the tree? Why not, or NULL. */
static const char *route_misfit(const struct topology *t, const struct route_spec *s,
				enum protocol protocol)
{
	const struct pool_spec *p = s->type == ROUTE_POOL ? route_pool(t, s) : NULL;
	const char *why = NULL;
	if (p && p->protocol != protocol) return "its pools have different protocols";
	if (protocol == PROTOCOL_REDIS) why = redis_misfit(s);
	for (uint32_t i = 0; i < s->count && !why; i++) {
		const char *when = s->type == ROUTE_OPERATION ? s->children[i].when : NULL;
		if (when && !(protocol == PROTOCOL_REDIS ? redis_command_exists(when)
							 : word_find(operations, when) >= 0))
			return "an operation that its pools do not have";
		why = route_misfit(t, s->children[i].route, protocol);
	}
	return why;
}

static struct route_spec *route_check(const struct topology *t, const struct node *routes,
				      const struct node *n, struct report *r)
{
	struct reading in = { .t = t, .routes = routes, .r = r };
	struct route_spec *s = route_read(&in, n);
	const struct pool_spec *first = s ? route_pool(t, s) : NULL;
	const char *why = first ? route_misfit(t, s, first->protocol) : NULL;
	/* The pools of an agent may change. Then such a route leads nowhere, and all others do. */
	if (!why || r->unknown_keys != UNKNOWN_REFUSED) return s;
	if (route_is_type(why))
		report_error(r, n, AT_VALUE, "%s is for pools of memcached only", why);
	else report_error(r, n, AT_VALUE, "%s", why);
	return s;
}

void topology_read_route(struct topology *t, const char *name, const struct node *n,
			 const struct node *routes, struct report *r)
{
	const uint32_t before = r->error_count;
	struct route_spec *s = route_check(t, routes, n, r);
	route_spec_free(&s);
	if (r->error_count > before) return;
	if (!t->routes) t->routes = json_object();
	json_object_set_new(t->routes, name, node_to_json(n));
}

void topology_read_routes(struct topology *t, const struct node *routes, struct report *r)
{
	if (!settings_expect(routes, NODE_MAP, "routes", r)) return;
	if (routes->count > ROUTES_MAX) {
		report_error(r, routes, AT_VALUE, "there may be %d routes at most", ROUTES_MAX);
		return;
	}
	NODE_FOREACH (child, routes) {
		if (topology_check_name(child, AT_KEY, child->key, "route", r))
			topology_read_route(t, child->key, child, routes, r);
	}
}

void topology_read_good_routes(struct topology *t, const struct node *routes)
{
	if (routes->kind != NODE_MAP || routes->count > ROUTES_MAX) {
		log_warn("all routes are left out: they must be a mapping, with %d at most",
			 ROUTES_MAX);
		return;
	}
	NODE_FOREACH (child, routes) {
		struct report r = { 0 };
		if (topology_check_name(child, AT_KEY, child->key, "route", &r))
			topology_read_route(t, child->key, child, routes, &r);
		if (r.error_count > 0)
			log_warn("the route '%.80s' is left out: %s", child->key,
				 r.items[0].at.why);
		report_fini(&r);
	}
}

struct route_spec *route_spec_get(const struct topology *t, const char *name)
{
	struct report r = { .unknown_keys = UNKNOWN_IGNORED };
	struct node *routes = t->routes ? node_from_json(t->routes, &r) : NULL;
	const struct node *n = routes ? node_get(routes, name) : NULL;
	struct reading in = { .t = t, .routes = routes, .r = &r };
	struct route_spec *s = n ? route_read(&in, n) : NULL;
	node_free(&routes);
	report_fini(&r);
	return s;
}

const struct pool_spec *route_first_pool(const struct topology *t, const char *name)
{
	struct route_spec *s = route_spec_get(t, name);
	const struct pool_spec *p = s ? route_pool(t, s) : NULL;
	if (p && route_misfit(t, s, p->protocol)) p = NULL;
	route_spec_free(&s);
	return p;
}

void route_modify_key(const struct route_spec *s, struct slice key, struct scratch *out)
{
	const struct slice replaced = slice_of(s->replaced ? s->replaced : ""),
			   wanted = slice_of(s->text ? s->text : "");
	size_t cut = slice_begins(key, replaced) ? replaced.n : 0;
	if (cut > 0 || !slice_begins(key, wanted)) {
		scratch_puts(out, wanted);
		if (cut == 0 && s->numbers[0] && key.n >= wanted.n) cut = wanted.n; /* in place */
	}
	scratch_put(out, key.p + cut, key.n - cut);
	if (s->suffix) scratch_puts(out, slice_of(s->suffix));
}

bool route_has_type(const struct topology *t, const char *name, enum route_type type)
{
	struct route_spec *s = route_spec_get(t, name);
	const bool has = s && spec_has_type(s, type);
	route_spec_free(&s);
	return has;
}

/* --- the manual ---------------------------------------------------------------------------- */

void route_types_document(FILE *out)
{
	fputs(
	    "## routes\n\n"
	    "Where requests go. All types but PrefixRoute are called as in mcrouter. A route is a "
	    "mapping with `type` and what that type takes; or text: `NullRoute`, "
	    "`PoolRoute\\|POOL`, "
	    "or the name of another route. The first pool that a route names decides what clients "
	    "may "
	    "do.\n\n"
	    "`failover_errors` is a list of `tko` (the server is marked down), `timeout`, "
	    "`connect_error`, `busy` and `remote_error`; without it all of them count. It can also "
	    "be "
	    "a mapping with such a list for `gets`, `updates` and `deletes`.\n\n"
	    "The first child is always asked first. `failover_policy` is a mapping whose `type` "
	    "says which come next:\n\n"
	    "- `InOrderPolicy`, the default: as they are written. A request ends after `max_tries` "
	    "errors; `tko` and those in `exclude_errors` do not count.\n"
	    "- `LeastFailuresPolicy`: the child with the fewest failures in a row; `max_tries` "
	    "children in all.\n"
	    "- `DeterministicOrderPolicy`: by `hash` of the key (a mapping as in HashRoute), so "
	    "that "
	    "the keys of a dead server spread evenly; `max_tries` children in all, and "
	    "`max_error_tries` errors, without `exclude_errors`. The other children are taken for "
	    "the servers of the first child's pool, in their order, and the one that failed is "
	    "left "
	    "out, unless `ignore_normal_reply_index` is true.\n"
	    "- `RendezvousPolicy`: the same by rendezvous hashing, with a name in `tags` for each "
	    "child but the first.\n\n"
	    "`failover_limit: {rate: 0.2, burst: 1000}` lets a fifth of a thread's requests fail "
	    "over, after the first 1,000; `tko` always may. With `failover_tag: true` a key that "
	    "has `|#|` in it gets `:failover=1` at its end when it fails over (memcached only).\n\n"
	    "Above pools of Redis the proxy refuses what is for all keys of one pool, or needs a "
	    "server for itself: SCAN, KEYS, DBSIZE, WATCH, BLPOP and its like, WAIT. A transaction "
	    "goes where its keys lead, as one update. Above stores use only routes that choose by "
	    "the "
	    "key: what a FailoverRoute has written elsewhere is not found when the first server is "
	    "back.\n\n"
	    "Routes that change lifetimes give theirs to each key of every Redis command that "
	    "writes, and must lead straight to a PoolRoute. To shorten one they need EVAL. "
	    "SET with NX, SETNX, MSETNX and HSETNX never lengthen a lifetime, so a failed try for "
	    "a lock does not renew it. The lifetime is a second command; `lifetimes_failed` counts "
	    "its failures. "
	    "WarmUpRoute and L1L2CacheRoute copy the strings that GET and MGET read. Behind a "
	    "ModifyKeyRoute LMPOP, ZMPOP, XREAD and XREADGROUP are refused, and scripts see the "
	    "new names.\n\n"
	    "| type | takes | default | in nutcracker.yml | where requests go "
	    "|\n|---|---|---|---|---|\n",
	    out);
	for (unsigned i = 0; i < ROUTE_TYPE_MAX; i++) {
		const struct param *p = rules[i].params;
		uint32_t otherwise = 0; /* at most one of them has a default */
		fprintf(out, "| `%s` |", rules[i].name);
		if (!p->key) fputs(" nothing", out);
		for (; p < rules[i].params + PARAMS_MAX && p->key; p++) {
			fprintf(out, "%s `%s`", p == rules[i].params ? "" : ",", p->key);
			if (p->otherwise) otherwise = p->otherwise;
		}
		if (otherwise) fprintf(out, " | %u |", otherwise);
		else fputs(" | none |", out);
		fprintf(out, "  | %s%s |\n", rules[i].help,
			rules[i].knows_bytes ? " (memcached only)" : "");
	}
}

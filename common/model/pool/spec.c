#include "common/model/pool/spec.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/gutter_check.h"
#include "common/model/pool/ring_body.h"
#include "common/model/address/listen_spec.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/replication_check.h"
#include "common/model/pool/topology_check.h"
#include "common/model/document/yaml.h"
#define PIN_HINTS_MAX 20000 /* names compared for "did you mean", in all */

/* --- names of servers, sorted -------------------------------------------------------------- */

struct server_names {
	const char **names; /* borrowed */
	uint32_t count;
};

static int server_name_cmp(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Servers that could not be read have no name. */
static void server_names_init(struct server_names *s, const struct pool_spec *p)
{
	s->count = 0;
	s->names = xmalloc((p->server_count + 1) * sizeof(*s->names));
	for (uint32_t i = 0; i < p->server_count; i++)
		if (p->servers[i].ring_name != NULL) s->names[s->count++] = p->servers[i].ring_name;
	qsort(s->names, s->count, sizeof(*s->names), server_name_cmp);
}

static bool server_names_have(const struct server_names *s, const char *name)
{
	return bsearch(&name, s->names, s->count, sizeof(*s->names), server_name_cmp) != NULL;
}

/* --- pins ---------------------------------------------------------------------------------- */

static const char *const pin_words[] = { [PIN_OUT] = "out", [PIN_IN] = "in" };

static enum pin pin_read(const struct node *n, struct report *r)
{
	for (unsigned i = PIN_OUT; i <= PIN_IN; i++)
		if (n->kind == NODE_STRING && strcmp(n->text, pin_words[i]) == 0)
			return (enum pin)i;
	if (n->kind != NODE_BAD)
		report_error(r, n, AT_VALUE, "a pin must be 'out' or 'in', not %s%.40s%s",
			     n->kind == NODE_STRING ? "'" : "",
			     n->kind == NODE_STRING ? n->text : node_kind_name(n),
			     n->kind == NODE_STRING ? "'" : "");
	return PIN_NONE;
}

static void pin_report_no_server(const struct server_names *s, const struct node *n,
				 uint32_t *hints_left, struct report *r)
{
	const char *best = NULL;
	unsigned best_distance = UINT_MAX;
	for (uint32_t i = 0; *hints_left > 0 && i < s->count; i++, --*hints_left) {
		unsigned d = settings_distance(n->key, s->names[i]);
		if (d >= best_distance) continue;
		best_distance = d;
		best = s->names[i];
	}
	report_error(r, n, AT_KEY, "'%.80s' is no server of the pool%s%.80s%s", n->key,
		     best != NULL ? " (did you mean '" : "", best != NULL ? best : "",
		     best != NULL ? "'?)" : "");
}

static int spec_pin_cmp(const void *a, const void *b)
{
	return strcmp(((const struct spec_pin *)a)->server, ((const struct spec_pin *)b)->server);
}

static void spec_read_pins(struct spec *s, const struct node *doc, struct report *r)
{
	const struct node *pins = node_get(doc, "pins");
	if (pins == NULL || !settings_expect(pins, NODE_MAP, "pins", r)) return;
	struct server_names servers;
	s->pins = xcalloc(pins->count + 1, sizeof(*s->pins));
	server_names_init(&servers, s->pool);
	/* a server that cannot be read may be the one that is meant */
	bool complete = servers.count > 0 && servers.count == s->pool->server_count;
	uint32_t out = 0, hints_left = PIN_HINTS_MAX;
	NODE_FOREACH (child, pins) {
		enum pin pin = pin_read(child, r);
		if (complete && !server_names_have(&servers, child->key))
			pin_report_no_server(&servers, child, &hints_left, r);
		else if (pin != PIN_NONE)
			s->pins[s->pin_count++] = (struct spec_pin){ xstrdup(child->key), pin };
		if (pin == PIN_OUT) out++;
	}
	if (complete && out >= servers.count)
		report_error(r, pins, AT_KEY, "the pins leave no server in the ring");
	qsort(s->pins, s->pin_count, sizeof(*s->pins), spec_pin_cmp);
	free(servers.names);
}

enum pin spec_pin(const struct spec *s, const char *server)
{
	struct spec_pin key = { .server = (char *)(uintptr_t)server };
	const struct spec_pin *found =
	    s->pin_count > 0 ? bsearch(&key, s->pins, s->pin_count, sizeof(*s->pins), spec_pin_cmp)
			     : NULL;
	return found != NULL ? found->pin : PIN_NONE;
}

/* --- has_data ------------------------------------------------------------------------------ */

static bool address_is(const struct server_spec *s, const char *text)
{
	struct listen_spec l = { 0 };
	const char *why;
	bool same = listen_spec_parse(text, &l, &why) && strcmp(l.host, s->endpoint.host) == 0 &&
		    l.port == s->endpoint.port;
	listen_spec_fini(&l);
	return same;
}

/* The address is given so that the word cannot be taken for a later box. */
static void spec_read_has_data(struct spec *s, const struct node *doc, struct report *r)
{
	const struct node *map = node_get(doc, "has_data");
	if (map == NULL || !settings_expect(map, NODE_MAP, "has_data", r)) return;
	s->has_data = xcalloc(map->count + 1, sizeof(*s->has_data));
	NODE_FOREACH (child, map) {
		const struct server_spec *server = pool_spec_server(s->pool, child->key);
		if (child->kind == NODE_BAD) continue;
		if (server == NULL || server->endpoint.host == NULL || child->kind != NODE_STRING ||
		    !address_is(server, child->text)) {
			report_error(r, child, server == NULL ? AT_KEY : AT_VALUE,
				     "%s '%.80s' in has_data: write the name and the address of a "
				     "server of this pool",
				     server == NULL ? "no server is called" : "not the address of",
				     child->key);
			continue;
		}
		s->has_data[s->has_data_count++] =
		    (struct spec_data){ xstrdup(child->key), xstrdup(child->text) };
	}
}

bool spec_has_data(const struct spec *s, const struct server_spec *server)
{
	for (uint32_t i = 0; i < s->has_data_count; i++)
		if (strcmp(s->has_data[i].server, server->ring_name) == 0 &&
		    address_is(server, s->has_data[i].address))
			return true;
	return false;
}

/* --- rules across options ------------------------------------------------------------------ */

static bool rule_slices(const struct spec *s)
{
	return s->moving.slices > 1 && s->moving.slices != TRANSITION_SLICES;
}

static bool rule_storage_memcached(const struct spec *s)
{
	return s->mode == MODE_STORAGE && s->pool->protocol == PROTOCOL_MEMCACHED;
}

static bool rule_storage_failover(const struct spec *s)
{
	return s->mode == MODE_STORAGE && s->pool->failover != FAILOVER_ERROR;
}

static bool rule_storage_flush(const struct spec *s)
{
	return s->mode == MODE_STORAGE && s->on_rejoin == REJOIN_FLUSH;
}

/* Every proxy would have a ring of its own. */
static bool rule_storage_auto_eject(const struct spec *s)
{
	return s->mode == MODE_STORAGE && s->pool->auto_eject_hosts;
}

static bool rule_gutter_auto_eject(const struct spec *s)
{
	return s->pool->gutter_ms > 0 && s->pool->auto_eject_hosts;
}

static bool rule_storage_gutter(const struct spec *s)
{
	return s->mode == MODE_STORAGE && s->pool->gutter_ms > 0;
}

static bool rule_storage_random(const struct spec *s)
{
	return s->mode == MODE_STORAGE && s->pool->distribution == RING_RANDOM;
}

static bool rule_cache_single(const struct spec *s)
{
	return s->mode == MODE_CACHE && s->pool->protocol == PROTOCOL_REDIS &&
	       pool_is_single(s->pool);
}

static int server_address_cmp(const void *a, const void *b)
{
	const struct server_spec *x = *(const struct server_spec *const *)a;
	const struct server_spec *y = *(const struct server_spec *const *)b;
	int order = strcmp(x->endpoint.host, y->endpoint.host);
	return order != 0 ? order : (int)x->endpoint.port - (int)y->endpoint.port;
}

static bool has_address_twice(const struct spec *s)
{
	uint32_t count = 0;
	const struct server_spec **sorted = xcalloc(s->pool->server_count + 1, sizeof(*sorted));
	for (uint32_t i = 0; i < s->pool->server_count; i++)
		if (s->pool->servers[i].endpoint.host != NULL)
			sorted[count++] = &s->pool->servers[i];
	qsort(sorted, count, sizeof(*sorted), server_address_cmp);
	bool twice = false;
	for (uint32_t i = 1; i < count; i++)
		twice |= server_address_cmp(&sorted[i - 1], &sorted[i]) == 0;
	free(sorted);
	return twice;
}

static bool rule_storage_two_names(const struct spec *s)
{
	return s->mode == MODE_STORAGE && has_address_twice(s);
}

static bool rule_failover_self(const struct spec *s)
{
	return s->pool->failover == FAILOVER_POOL &&
	       strcmp(s->pool->failover_pool, s->pool->name) == 0;
}

static bool rule_probe_protocol(const struct spec *s)
{
	return (s->health.probe == PROBE_MEMCACHED && s->pool->protocol != PROTOCOL_MEMCACHED) ||
	       (s->health.probe == PROBE_REDIS && s->pool->protocol != PROTOCOL_REDIS);
}

static bool rule_probe_timeout(const struct spec *s)
{
	return s->health.timeout_ms > s->health.interval_ms;
}

static bool rule_http_path(const struct spec *s)
{
	return s->health.http_path != NULL && s->health.http_path[0] != '/';
}

static bool rule_script_missing(const struct spec *s)
{
	return s->health.probe == PROBE_SCRIPT && s->health.script == NULL;
}

/* Who may write a spec must not choose what runs on the nannies' hosts. */
static bool rule_script_path(const struct spec *s)
{
	const char *script = s->health.script;
	return script != NULL && (script[0] == '.' || strchr(script, '/') != NULL);
}

static bool rule_backoff(const struct spec *s)
{
	return s->ejection.backoff_max_ms < s->ejection.backoff_ms;
}

static const struct spec_rule {
	const char *group; /* NULL: at the top */
	const char *key;
	bool (*broken)(const struct spec *s);
	const char *why;
} spec_rules[] = {
	{ "moving", "slices", rule_slices,
	  "'slices' must be 1, 16, or 0: by the number of agents" },
	{ NULL, "mode", rule_storage_memcached, "mode 'storage' is for Redis pools only" },
	{ NULL, "failover", rule_storage_failover,
	  "with mode 'storage' keys never move on an ejection: 'failover' must be error" },
	{ NULL, "auto_eject_hosts", rule_storage_auto_eject,
	  "with mode 'storage' no proxy ejects servers by itself: 'auto_eject_hosts' must be "
	  "false" },
	{ NULL, "gutter_ms", rule_storage_gutter,
	  "with mode 'storage' no other server answers for a key: set 'gutter_ms: 0', or 'mode: "
	  "cache' if the servers may be flushed" },
	{ NULL, "gutter_ms", rule_gutter_auto_eject,
	  "in a fleet a pool cannot have a gutter with 'auto_eject_hosts', because the coordinator "
	  "ejects its servers: remove 'auto_eject_hosts', or set 'gutter_ms: 0'" },
	{ NULL, "distribution", rule_storage_random,
	  "with mode 'storage' every key needs one server: 'distribution' cannot be random" },
	{ NULL, "mode", rule_cache_single,
	  "'distribution: single' is for storage pools only: 'mode' must be storage" },
	{ NULL, "servers", rule_storage_two_names,
	  "with mode 'storage' no address may belong to two servers" },
	{ NULL, "failover", rule_failover_self, "a pool cannot take over from itself" },
	{ NULL, "on_rejoin", rule_storage_flush,
	  "with mode 'storage' no server is ever flushed: 'on_rejoin' must be keep" },
	{ "health", "probe", rule_probe_protocol,
	  "the pool speaks another protocol than the probe" },
	{ "health", "timeout_ms", rule_probe_timeout,
	  "a probe's 'timeout_ms' must not be longer than 'interval_ms'" },
	{ "health", "http_path", rule_http_path, "'http_path' must begin with /" },
	{ "health", "probe", rule_script_missing, "probe 'script' needs the option 'script'" },
	{ "health", "script", rule_script_path,
	  "'script' is the name of a file in the agent's folder of scripts, not a path" },
	{ "ejection", "backoff_max_ms", rule_backoff,
	  "'backoff_max_ms' must not be less than 'backoff_ms'" },
};

/* The option's own place, else its group's, else the whole spec's. */
static const struct node *spec_place_of(const struct node *doc, const char *group, const char *key)
{
	const struct node *at = group != NULL ? node_get(doc, group) : doc;
	if (at == NULL) return doc;
	const struct node *option = node_get(at, key);
	return option != NULL ? option : at;
}

/* The name of an option whose value only a cache can have, or NULL. */
static const char *find_cache_option(const struct spec *s, const struct node *doc)
{
	const struct pool_spec *p = s->pool;
	if (p->auto_eject_hosts) return "auto_eject_hosts";
	if (p->gutter_ms > 0) return "gutter_ms";
	if (p->distribution == RING_RANDOM) return "distribution";
	if (node_get(doc, "failover") != NULL && p->failover != FAILOVER_ERROR) return "failover";
	if (node_get(doc, "on_rejoin") != NULL && s->on_rejoin == REJOIN_FLUSH) return "on_rejoin";
	return has_address_twice(s) ? "servers" : NULL;
}

/* A cache's servers may be flushed, and only an operator knows whether the data can be reloaded. So
 * no option makes a Redis pool a cache. */
static void spec_assume_mode(struct spec *s, enum omitted_mode omitted, const struct node *doc,
			     struct report *r)
{
	if (s->pool->protocol != PROTOCOL_REDIS || node_get(doc, "mode") != NULL) return;
	if (pool_is_single(s->pool) && omitted != OMITTED_IS_CACHE) {
		s->mode = MODE_STORAGE; /* it can have no other */
		return;
	}
	const char *option = find_cache_option(s, doc);
	s->mode_assumed = true;
	s->mode = option != NULL || omitted == OMITTED_IS_CACHE ? MODE_CACHE : MODE_STORAGE;
	if (option != NULL && omitted == OMITTED_IS_STORAGE) {
		report_error(r, spec_place_of(doc, NULL, option), AT_KEY,
			     "only a cache can have this '%s', and this Redis pool has no "
			     "'mode'. " SPEC_MODE_QUESTION " If so, add 'mode: cache', which lets "
			     "its servers be flushed. If not, change '%s'",
			     option, option);
		return;
	}
	/* Such a pool is a cache only because a storage pool cannot have its servers. */
	if (has_address_twice(s)) {
		s->on_rejoin = REJOIN_KEEP;
		s->topology->pools[0].failover = FAILOVER_ERROR;
	}
	report_warning(r, spec_place_of(doc, NULL, "protocol"), AT_KEY,
		       "this Redis pool has no 'mode' and %s: add 'mode: storage' if nothing in it "
		       "may be lost, or 'mode: cache' if its servers may be flushed",
		       s->mode == MODE_CACHE ? "stays a cache" : "counts as a storage pool");
}

enum omitted_mode spec_omitted_mode(const struct spec *in_force)
{
	if (in_force == NULL || in_force->pool->protocol != PROTOCOL_REDIS ||
	    in_force->mode == MODE_STORAGE)
		return OMITTED_IS_STORAGE;
	/* A cache that has kept its data so far must not get the defaults that flush it. */
	const bool keeps_data =
	    in_force->on_rejoin == REJOIN_KEEP && in_force->pool->failover == FAILOVER_ERROR;
	return keeps_data ? OMITTED_FOLLOWS_OPTIONS : OMITTED_IS_CACHE;
}

static void spec_check_rules(const struct spec *s, const struct node *doc, struct report *r)
{
	for (size_t i = 0; i < sizeof(spec_rules) / sizeof(spec_rules[0]); i++) {
		const struct spec_rule *rule = &spec_rules[i];
		if (!rule->broken(s)) continue;
		report_error(r, spec_place_of(doc, rule->group, rule->key), AT_VALUE, "%s",
			     rule->why);
	}
}

/* --- a Redis Cluster ----------------------------------------------------------------------- */

/* The options that have no effect in a pool with `distribution: redis_cluster`. */
static const struct {
	const char *key, *why;
} not_for_cluster[] = {
	{ "transition", "its seeds change at once" },
	{ "moving", "the Cluster's own tools move its keys" },
	{ "max_shrink_percent", "no key leaves with a seed" },
	{ "confirm_shrink_to", "no key leaves with a seed" },
	{ "on_rejoin", "its nodes are never ejected or flushed" },
	{ "pins", "its nodes are never ejected" },
	{ "has_data", "the Cluster knows which node has which keys" },
	{ "lease_ms", "it is never in a transition" },
	{ "health", "the Cluster checks its own nodes" },
	{ "ejection", "its nodes are never ejected" },
};
enum { NOT_FOR_CLUSTER_COUNT = sizeof(not_for_cluster) / sizeof(not_for_cluster[0]) };

static void spec_finish_cluster(struct spec *s, const struct node *doc, struct report *r)
{
	for (size_t i = 0; i < NOT_FOR_CLUSTER_COUNT; i++) {
		const struct node *option = node_get(doc, not_for_cluster[i].key);
		if (option == NULL) continue;
		report_error(r, option, AT_KEY,
			     "pool '%.60s' has 'distribution: redis_cluster': %s; remove '%s'",
			     s->pool->name, not_for_cluster[i].why, not_for_cluster[i].key);
	}
	s->health.probe = PROBE_NONE;
	s->on_rejoin = REJOIN_KEEP;
}

/* --- servers ------------------------------------------------------------------------------- */

static void spec_check_servers(const struct spec *s, const struct node *doc, struct report *r)
{
	const struct node *list = node_get(doc, "servers");
	if (list == NULL || s->pool->server_count != list->count) return;
	NODE_FOREACH (n, list) {
		const struct server_spec *server = &s->pool->servers[n->index];
		if (server->ejected)
			report_error(
			    r, n, AT_VALUE,
			    "only the coordinator sets 'ejected': write pins: {%.80s: out}",
			    server->ring_name != NULL ? server->ring_name : "NAME");
		if (server->ring_name != NULL && server->ring_name[0] == '\0')
			report_error(r, n, AT_VALUE, "the server's name is empty");
	}
}

/* What the coordinator makes of it must fit into a znode too. */
static void spec_check_size(const struct spec *s, const struct node *doc, struct report *r)
{
	if (r->error_count > 0) return;
	json_t *pool = pool_spec_to_json(s->pool);
	size_t bytes = json_dumpb(pool, NULL, 0, JSON_COMPACT);
	json_decref(pool);
	if (bytes > RING_BODY_MAX - RING_BODY_ROOM)
		report_error(r, spec_place_of(doc, NULL, "servers"), AT_KEY,
			     "the servers of one pool must fit into %u KiB of JSON, not %zu",
			     RING_BODY_MAX >> 10, bytes >> 10);
}

/* --- parsing ------------------------------------------------------------------------------- */

static struct spec *spec_new(const char *label)
{
	struct spec *s = xcalloc(1, sizeof(*s));
	s->label = xstrdup(label);
	s->topology = topology_new();
	topology_reserve(s->topology, 1, NULL, NULL);
	settings_defaults(&spec_settings, s, SETTING_NATIVE);
	s->pool = &s->topology->pools[0];
	return s;
}

/* Client libraries do not repeat a write that was refused, so it waits as long as it may take. */
static uint32_t hold_park_default_ms(const struct pool_spec *p)
{
	if (p->timeout_ms == 0 || p->timeout_ms > HOLD_PARK_MAX_MS) return HOLD_PARK_MAX_MS;
	return p->timeout_ms < HOLD_PARK_SHORT_MS ? HOLD_PARK_SHORT_MS : p->timeout_ms;
}

static enum on_server_error default_on_error(const struct pool_spec *p)
{
	/* Some clients mark the whole proxy as dead after one error reply to a get. */
	if (p->protocol == PROTOCOL_MEMCACHED) return ON_ERROR_MISS;
	return pool_is_single(p) ? ON_ERROR_CLOSE : ON_ERROR_ERROR;
}

void spec_set_defaults(struct spec *s, unsigned uses)
{
	struct pool_spec *p = &s->topology->pools[0];
	p->has_default_gutter = s->allows_default_gutter && !(uses & POOL_BELOW_REPLICATION);
	if (s->omitted.gutter) p->gutter_ms = p->has_default_gutter ? GUTTER_DEFAULT_MS : 0;
	if (s->omitted.on_error) p->on_error = default_on_error(p);
	if (s->omitted.timeout)
		p->timeout_ms = pool_default_timeout_ms(p, s->mode == MODE_STORAGE, uses);
	if (s->has_default_hold_park) s->moving.hold_park_ms = hold_park_default_ms(p);
	s->health.waits_for_timeout = s->has_default_storage_fall;
}

void spec_keep_transactions(struct spec *s, const struct pool_spec *active)
{
	if (!s->has_default_transactions) return;
	const bool is_kept = active != NULL && active->protocol == PROTOCOL_REDIS;
	s->topology->pools[0].transactions = is_kept ? active->transactions : TRANSACTIONS_ATOMIC;
}

void spec_keep_values(struct spec *s, const struct pool_spec *ring, const struct spec *policy)
{
	struct pool_spec *p = &s->topology->pools[0];
	spec_keep_transactions(s, ring);
	if (p->protocol != ring->protocol || pool_is_single(p) != pool_is_single(ring) ||
	    (policy != NULL && policy->mode != s->mode))
		return;
	if (p->has_default_gutter) {
		p->gutter_ms = ring->gutter_ms;
		p->has_default_gutter = ring->has_default_gutter;
	}
	if (s->omitted.timeout) p->timeout_ms = ring->timeout_ms;
	if (s->omitted.gutter_on_hangup) p->gutter_on_hangup = ring->gutter_on_hangup;
	if (s->omitted.on_error) p->on_error = ring->on_error;
	const bool keeps_wait = policy != NULL && policy->pool->timeout_ms == p->timeout_ms;
	if (s->has_default_hold_park)
		s->moving.hold_park_ms =
		    keeps_wait ? policy->moving.hold_park_ms : hold_park_default_ms(p);
	if (policy != NULL) s->health.waits_for_timeout &= policy->health.waits_for_timeout;
}

static bool is_unstated(const struct node *doc, const char *group, const char *key)
{
	const struct node *options = node_get(doc, group);
	return options == NULL || node_get(options, key) == NULL;
}

/* A slow server of a cache keeps its keys for a while, and a dead one goes at once. Nobody can take
 * the keys of a store's server, so one good probe brings it back. */
static void spec_finish_health(struct spec *s, const struct node *doc)
{
	enum { FALL = 3, RISE = 5, CAP_PERCENT = 20, INTERVAL_MS = 10000 };
	enum { CACHE_FALL = 11, CACHE_CAP_PERCENT = 34 };
	const bool is_alone = !pool_is_replicated(s->pool);
	const bool is_cache = is_alone && s->mode == MODE_CACHE;
	struct health_spec *h = &s->health;
	struct ejection_spec *e = &s->ejection;
	if (is_unstated(doc, "health", "fall")) {
		h->has_default_fall =
		    is_cache && h->probe != PROBE_HTTP && h->probe != PROBE_SCRIPT;
		h->fall = h->has_default_fall ? CACHE_FALL : FALL;
		h->waits_for_busy = !is_alone;
		s->has_default_storage_fall = is_alone && !is_cache;
	}
	if (is_unstated(doc, "health", "rise")) h->rise = is_alone && !is_cache ? 1 : RISE;
	if (is_unstated(doc, "ejection", "cap_percent")) {
		e->has_default_cap = is_cache;
		e->cap_percent = is_cache ? CACHE_CAP_PERCENT : CAP_PERCENT;
	}
	if (is_unstated(doc, "ejection", "min_interval_ms"))
		e->min_interval_ms = is_cache ? 0 : INTERVAL_MS;
	e->has_default_backoff = is_cache && is_unstated(doc, "ejection", "backoff_ms");
	e->has_default_quarantine = is_cache && is_unstated(doc, "ejection", "quarantine_after");
}

/* Each of these options says what happens while a server is unavailable. */
static bool allows_default_gutter(const struct spec *s, const struct node *doc)
{
	return s->omitted.gutter && s->mode == MODE_CACHE && !s->mode_assumed &&
	       pool_gutter_obstacle(s->pool) == NULL && node_get(doc, "failover") == NULL &&
	       s->on_rejoin != REJOIN_KEEP &&
	       (s->omitted.on_error || s->pool->on_error != ON_ERROR_ERROR);
}

/* spec_to_policy() writes the default gutter in this way. */
static bool spells_out_default_gutter(const struct spec *s)
{
	return s->pool->has_default_gutter && s->pool->gutter_ms == GUTTER_DEFAULT_MS &&
	       s->mode == MODE_CACHE;
}

/* What was not given and depends on other options. */
static void spec_finish(struct spec *s, const struct node *doc)
{
	struct pool_spec *p = &s->topology->pools[0];
	if (s->mode == MODE_STORAGE) {
		if (node_get(doc, "failover") == NULL) p->failover = FAILOVER_ERROR;
		if (node_get(doc, "on_rejoin") == NULL) s->on_rejoin = REJOIN_KEEP;
	}
	s->has_default_transactions = s->mode == MODE_CACHE && p->protocol == PROTOCOL_REDIS &&
				      p->transactions == TRANSACTIONS_UNSAID;
	spec_keep_transactions(s, NULL);
	/* Without them a token given by one owner of a key could match at the other. */
	if (s->transition == TRANSITION_TWO_RING && p->protocol == PROTOCOL_MEMCACHED &&
	    node_get(doc, "cas_tags") == NULL)
		p->cas_tags = true;
	s->has_default_hold_park = is_unstated(doc, "moving", "hold_park_ms");
	s->omitted = pool_defaults_omitted(doc);
	s->omitted.gutter |= spells_out_default_gutter(s);
	s->allows_default_gutter = spells_out_default_gutter(s) || allows_default_gutter(s, doc);
	if (s->health.probe == PROBE_AUTO)
		s->health.probe = p->protocol == PROTOCOL_REDIS ? PROBE_REDIS : PROBE_MEMCACHED;
	spec_finish_health(s, doc);
	spec_set_defaults(s, 0);
}

static void spec_keep_places(struct spec *s, const struct node *doc)
{
	static const char *const keys[SPEC_PLACE_MAX] = { [SPEC_AT_SERVERS] = "servers",
							  [SPEC_AT_FAILOVER] = "failover",
							  [SPEC_AT_PROTOCOL] = "protocol" };
	for (unsigned i = 0; i < SPEC_PLACE_MAX; i++) {
		const struct node *at = spec_place_of(doc, NULL, keys[i]);
		s->places[i].line = at != doc ? at->key_line : at->line;
		s->places[i].column = at != doc ? at->key_column : at->column;
	}
}

static void spec_read(struct spec *s, enum omitted_mode omitted, const char *pool_name,
		      const struct node *doc, struct report *r)
{
	if (!settings_expect(doc, NODE_MAP, "the spec", r)) return;
	report_duplicate_keys_deep(r, doc);
	NODE_FOREACH (child, doc) {
		const struct setting *item = settings_find(&spec_settings, child->key);
		if (item != NULL) setting_read(item, s, child, r);
	}
	pool_read_native(&s->topology->pools[0], pool_name, doc, &spec_settings, r);
	spec_assume_mode(s, omitted, doc, r);
	spec_finish(s, doc);
	if (pool_is_cluster(s->pool)) spec_finish_cluster(s, doc, r);
	const bool is_cache = s->mode == MODE_CACHE && !s->mode_assumed;
	dns_source_read(&s->dns, s->pool, is_cache ? DNS_POOL_IS_CACHE : DNS_POOL_MAY_BE_STORAGE,
			doc, r);
	spec_read_pins(s, doc, r);
	spec_read_has_data(s, doc, r);
	spec_check_servers(s, doc, r);
	pool_check_password_names(s->pool, doc, r);
	spec_check_rules(s, doc, r);
	if (s->mode != MODE_STORAGE) pool_check_no_coordinator(s->pool, "'mode: storage'", doc, r);
	spec_check_size(s, doc, r);
	spec_keep_places(s, doc);
}

static struct node *spec_parse_text(const char *text, size_t n, struct report *r)
{
	if (n <= SPEC_TEXT_MAX) return yaml_parse(text, n, r);
	report_error(r, NULL, AT_VALUE, "a spec may have %u KiB at most, not %zu",
		     SPEC_TEXT_MAX >> 10, (n + 1023) >> 10);
	return NULL;
}

enum err spec_parse(const char *text, size_t n, const char *pool_name, const char *label,
		    struct spec **out, struct config_issues *issues_out)
{
	return spec_parse_as((struct slice){ text, n }, OMITTED_IS_STORAGE, pool_name, label, out,
			     issues_out);
}

enum err spec_parse_as(struct slice text, enum omitted_mode omitted, const char *pool_name,
		       const char *label, struct spec **out, struct config_issues *issues_out)
{
	struct report r = { .label = label };
	struct spec *s = spec_new(label);
	struct node *doc = spec_parse_text(text.p, text.n, &r);
	*out = NULL;
	*issues_out = (struct config_issues){ 0 };
	helm_mark_read(text, s->helm_release);
	if (doc != NULL) spec_read(s, omitted, pool_name, doc, &r);
	node_free(&doc);

	enum err e = report_outcome(&r, NULL);
	config_issues_take(issues_out, &r);
	report_fini(&r);
	if (e != ERR_NONE) spec_free(&s);
	*out = s;
	return e;
}

void spec_set_servers(struct spec *s, struct server_set servers)
{
	server_set_give(servers, &s->topology->pools[0]);
}

/* --- checks against other pools ------------------------------------------------------------ */

#define SPEC_REPORT(r, s, place, ...) \
	report_error_line(r, (s)->places[place].line, (s)->places[place].column, __VA_ARGS__)

static enum err spec_outcome(struct report *r, struct err_at *where_out)
{
	enum err e = report_outcome(r, where_out);
	report_fini(r);
	return e;
}

static void spec_check_loss(const struct spec *wanted, const char *what, uint64_t lost,
			    uint64_t total, struct report *r)
{
	if (lost * 100 <= total * wanted->max_shrink_percent) return;
	if (wanted->confirm_shrink_to == wanted->pool->server_count) return;
	char confirmed[80] = "";
	if (wanted->confirm_shrink_to != 0)
		snprintf(confirmed, sizeof(confirmed), ", not %u", wanted->confirm_shrink_to);
	SPEC_REPORT(r, wanted, SPEC_AT_SERVERS,
		    "%llu of %llu %s would be lost at once, more than %u %%: if that is meant, add "
		    "confirm_shrink_to: %u%s",
		    (unsigned long long)lost, (unsigned long long)total, what,
		    wanted->max_shrink_percent, wanted->pool->server_count, confirmed);
}

enum err spec_check_shrink(const struct spec *wanted, const struct pool_spec *current,
			   struct err_at *where_out)
{
	struct server_names names;
	if (pool_is_cluster(wanted->pool) || pool_is_cluster(current)) return ERR_NONE;
	server_names_init(&names, wanted->pool);
	uint64_t lost = 0, weight = 0, lost_weight = 0;
	for (uint32_t i = 0; i < current->server_count; i++) {
		const struct server_spec *s = &current->servers[i];
		weight += s->weight;
		if (server_names_have(&names, s->ring_name)) continue;
		lost++;
		lost_weight += s->weight;
	}
	free(names.names);

	struct report r = { .label = wanted->label };
	spec_check_loss(wanted, "servers", lost, current->server_count, &r);
	if (r.error_count == 0)
		spec_check_loss(wanted, "parts of the weight", lost_weight, weight, &r);
	return spec_outcome(&r, where_out);
}

/* The target of `p`'s failover among the pools; NULL when it has none or that is not there. */
static const struct pool_spec *failover_find(const struct spec *wanted, const struct pool_spec *p,
					     const struct pool_spec *const *pools, uint32_t count)
{
	if (p->failover != FAILOVER_POOL) return NULL;
	if (strcmp(p->failover_pool, wanted->pool->name) == 0) return wanted->pool;
	for (uint32_t i = 0; i < count; i++)
		if (strcmp(pools[i]->name, p->failover_pool) == 0) return pools[i];
	return NULL;
}

static void failover_check_forward(const struct spec *wanted, const struct pool_spec *const *pools,
				   uint32_t count, struct report *r)
{
	const struct pool_spec *p = wanted->pool, *target = failover_find(wanted, p, pools, count);
	if (p->failover != FAILOVER_POOL) return;
	if (target == NULL) {
		SPEC_REPORT(r, wanted, SPEC_AT_FAILOVER, "pool '%.80s' does not exist",
			    p->failover_pool);
		return;
	}
	if (target->protocol != p->protocol)
		SPEC_REPORT(r, wanted, SPEC_AT_FAILOVER, "pool '%.80s' speaks %s, not %s",
			    target->name, protocol_name(target->protocol),
			    protocol_name(p->protocol));
	if (pool_is_cluster(target))
		SPEC_REPORT(r, wanted, SPEC_AT_FAILOVER,
			    "pool '%.80s' is a Redis Cluster, which the coordinator must not flush "
			    "before it takes over; a FailoverRoute can ask it",
			    target->name);
	/* a circle without the wanted pool is not its fault, but must not trap us either */
	for (uint32_t steps = 0; target != NULL && target != p && steps <= count; steps++)
		target = failover_find(wanted, target, pools, count);
	if (target == p)
		SPEC_REPORT(r, wanted, SPEC_AT_FAILOVER,
			    "the failover through pool '%.80s' leads back to this one",
			    p->failover_pool);
}

enum err spec_check_failover(const struct spec *wanted, const struct pool_spec *const *pools,
			     uint32_t count, struct err_at *where_out)
{
	struct report r = { .label = wanted->label };
	failover_check_forward(wanted, pools, count, &r);
	for (uint32_t i = 0; i < count; i++) {
		const struct pool_spec *p = pools[i], *self = wanted->pool;
		if (strcmp(p->name, self->name) == 0 || failover_find(wanted, p, pools, 0) != self)
			continue;
		if (p->protocol != self->protocol)
			SPEC_REPORT(&r, wanted, SPEC_AT_PROTOCOL,
				    "pool '%.80s' has this one as its failover and speaks %s",
				    p->name, protocol_name(p->protocol));
		else if (pool_is_cluster(self))
			SPEC_REPORT(&r, wanted, SPEC_AT_PROTOCOL,
				    "pool '%.80s' has this one as its failover, and the "
				    "coordinator must not flush a Redis Cluster",
				    p->name);
	}
	return spec_outcome(&r, where_out);
}

/* --- out and the end ----------------------------------------------------------------------- */

json_t *spec_to_json(const struct spec *s)
{
	json_t *out = pool_spec_to_json(s->pool), *more = settings_to_json(&spec_settings, s);
	json_t *pins = json_object(), *has_data = json_object();
	json_object_update(out, more);
	json_decref(more);
	for (uint32_t i = 0; i < s->has_data_count; i++)
		json_object_set_new(has_data, s->has_data[i].server,
				    json_string(s->has_data[i].address));
	for (uint32_t i = 0; i < s->pin_count; i++) {
		const char *server = s->pins[i].server;
		/* DNS may have dropped a server that is pinned. */
		if (dns_source_name(&s->dns) != NULL && !pool_spec_server(s->pool, server))
			continue;
		json_object_set_new(pins, server, json_string(pin_words[s->pins[i].pin]));
	}
	json_object_set_new(out, "has_data", has_data);
	json_object_set_new(out, "pins", pins);
	for (size_t i = 0; pool_is_cluster(s->pool) && i < NOT_FOR_CLUSTER_COUNT; i++)
		json_object_del(out, not_for_cluster[i].key);
	return out;
}

json_t *spec_to_policy(const struct spec *s)
{
	json_t *out = spec_to_json(s), *ejection = json_object_get(out, "ejection");
	if (s->health.has_default_fall || s->health.waits_for_busy || s->health.waits_for_timeout)
		json_object_del(json_object_get(out, "health"), "fall");
	if (s->ejection.has_default_cap) json_object_del(ejection, "cap_percent");
	if (s->ejection.has_default_backoff) json_object_del(ejection, "backoff_ms");
	if (s->ejection.has_default_quarantine) json_object_del(ejection, "quarantine_after");
	return out;
}

void spec_free(struct spec **s)
{
	if (*s == NULL) return;
	for (uint32_t i = 0; i < (*s)->pin_count; i++) free((*s)->pins[i].server);
	free((*s)->pins);
	for (uint32_t i = 0; i < (*s)->has_data_count; i++) {
		free((*s)->has_data[i].server);
		free((*s)->has_data[i].address);
	}
	free((*s)->has_data);
	dns_source_fini(&(*s)->dns);
	settings_fini(&spec_settings, *s);
	topology_free(&(*s)->topology);
	free((*s)->label);
	free(*s);
	*s = NULL;
}

/* Enums are stored through an unsigned by settings.c. */
_Static_assert(sizeof(enum pool_mode) == sizeof(unsigned), "enum size");
_Static_assert(sizeof(enum transition_kind) == sizeof(unsigned), "enum size");
_Static_assert(sizeof(enum on_rejoin) == sizeof(unsigned), "enum size");
_Static_assert(sizeof(enum probe_kind) == sizeof(unsigned), "enum size");

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
/* clang-format on */

const char *pool_mode_name(unsigned mode)
{
	static const char *const words[] = { [MODE_CACHE] = "cache", [MODE_STORAGE] = "storage" };
	return mode < COUNT(words) ? words[mode] : NULL;
}

const char *transition_name(unsigned transition)
{
	static const char *const words[] = {
		[TRANSITION_INSTANT] = "instant", [TRANSITION_TWO_RING] = "two_ring"
	};
	return transition < COUNT(words) ? words[transition] : NULL;
}

const char *on_rejoin_name(unsigned on_rejoin)
{
	static const char *const words[] = { [REJOIN_FLUSH] = "flush", [REJOIN_KEEP] = "keep" };
	return on_rejoin < COUNT(words) ? words[on_rejoin] : NULL;
}

const char *probe_kind_name(unsigned probe)
{
	static const char *const words[PROBE_KIND_MAX] = {
		[PROBE_AUTO] = "auto", [PROBE_MEMCACHED] = "memcached", [PROBE_REDIS] = "redis",
		[PROBE_TCP] = "tcp",   [PROBE_HTTP] = "http",		[PROBE_SCRIPT] = "script",
		[PROBE_NONE] = "none",
	};
	return probe < COUNT(words) ? words[probe] : NULL;
}

/* clang-format off */
#define FIELD(name) .offset = offsetof(struct spec, name)

static const struct setting health_items[] = {
	{ .key = "probe", .type = SETTING_ENUM, FIELD(health.probe), .words = probe_kind_name,
	  .def = "auto",
	  .help = "the kind of probe. `auto` follows the pool's protocol. With `none`, nannies "
		"never eject the server" },
	{ .key = "interval_ms", .type = SETTING_U32, FIELD(health.interval_ms), .min = 10,
	  .max = 3600000, .def = "1000", .unit = "ms",
	  .help = "the time between the starts of two probes" },
	{ .key = "timeout_ms", .type = SETTING_U32, FIELD(health.timeout_ms), .min = 1,
	  .max = 3600000, .def = "300", .unit = "ms",
	  .help = "the timeout of a probe. It must not exceed `interval_ms`" },
	{ .key = "fall", .type = SETTING_U32, FIELD(health.fall), .min = 1, .max = 1000,
	  .def = "(3; 11 in a cache without replicas, unless the probe is http or script)",
	  .help = "a nanny votes against a server after this many consecutive failed probes. "
		"Setting it replaces [the default rules](failures.md#nannies-eject-a-server), "
		"and the [wait for a busy primary](replicas.md#a-busy-primary)" },
	{ .key = "rise", .type = SETTING_U32, FIELD(health.rise), .min = 1, .max = 1000,
	  .def = "(5; 1 in a storage pool without replicas)",
	  .help = "a nanny withdraws its vote after this many consecutive successful probes" },
	{ .key = "http_path", .type = SETTING_NAME, FIELD(health.http_path), .min = 1, .max = 2000,
	  .def = "/", .help = "the path that `probe: http` requests. A 2xx status means healthy" },
	{ .key = "http_port", .type = SETTING_U16, FIELD(health.http_port), .max = PORT_MAX,
	  .def = "0", .help = "the port for `probe: http`. 0 means the server's own port" },
	{ .key = "script", .type = SETTING_NAME, FIELD(health.script), .min = 1,
	  .max = NAME_BYTES_MAX,
	  .help = "the script for `probe: script`: a file name in the agent's `scripts_dir`, "
		  "without a path" },
};

const struct settings spec_health_settings = {
	.title = "pool spec health",
	.intro = "`health` of a pool spec: how nannies probe each server.",
	.items = health_items, .count = COUNT(health_items),
};

static const struct setting ejection_items[] = {
	{ .key = "cap_percent", .type = SETTING_U32, FIELD(ejection.cap_percent), .max = 100,
	  .def = "(20; 34 in a cache without replicas)",
	  .help = "the largest share of the pool's weight that may be ejected at once. One "
		  "ejection is always allowed. In a cache, servers that you have removed from the "
		  "spec do not count" },
	{ .key = "min_interval_ms", .type = SETTING_U32, FIELD(ejection.min_interval_ms),
	  .max = NUMBER_MAX, .def = "(10000; 0 in a cache without replicas)", .unit = "ms",
	  .help = "the minimum time between two ejections" },
	{ .key = "backoff_ms", .type = SETTING_U32, FIELD(ejection.backoff_ms), .max = NUMBER_MAX,
	  .def = "30000", .unit = "ms",
	  .help = "the minimum time that a server stays ejected. It doubles with each further "
		  "ejection. A storage pool ignores it" },
	{ .key = "backoff_max_ms", .type = SETTING_U32, FIELD(ejection.backoff_max_ms),
	  .max = NUMBER_MAX, .def = "900000", .unit = "ms",
	  .help = "the upper limit for the doubled `backoff_ms`. It must be at least "
		"`backoff_ms`" },
	{ .key = "quarantine_after", .type = SETTING_U32, FIELD(ejection.quarantine_after),
	  .max = 1000, .def = "3",
	  .help = "a server that is ejected more often than this in an hour stays out until an "
		  "operator acts. 0 disables this, and a storage pool ignores it" },
};

const struct settings spec_ejection_settings = {
	.title = "pool spec ejection",
	.intro = "`ejection` of a pool spec limits the ejections that [nannies vote "
		"for](failures.md#nannies-eject-a-server).\n\n"
		"In a cache without replicas, unset limits are looser, and ignore servers that "
		"refuse connections. If `cap_percent` blocks an ejection there, recovered servers "
		"return at once to make room.",
	.items = ejection_items, .count = COUNT(ejection_items),
};

static const struct setting moving_items[] = {
	{ .key = "slices", .type = SETTING_U32, FIELD(moving.slices), .max = TRANSITION_SLICES,
	  .def = "0",
	  .help = "keys switch to their new servers in 1 or 16 batches. With 0, fleets of over 500 "
		"agents use 16, and others use 1" },
	{ .key = "hold_max_ms", .type = SETTING_U32, FIELD(moving.hold_max_ms), .max = 3600000,
	  .def = "0", .unit = "ms",
	  .help = "the time limit of the phase `hold`, in which writes to moving keys wait. At the "
		  "limit, writes resume, and the transition retries later. 0 means 2 s, plus 1 s "
		  "per 2,000 agents" },
	{ .key = "hold_park_ms", .type = SETTING_U32, FIELD(moving.hold_park_ms),
	  .max = HOLD_PARK_MAX_MS, .def = "(depends on `timeout_ms`)",
	  .unit = "ms", .help = "how long a write waits in `hold` before it fails. The default is "
		"`timeout_ms`, but at least 250 and at most 60000. With `timeout_ms: 0`, it is "
		"60000" },
	{ .key = "dual_max_ms", .type = SETTING_U32, FIELD(moving.dual_max_ms), .max = NUMBER_MAX,
	  .def = "600000", .unit = "ms",
	  .help = "a cache [gives up](transitions.md#when-a-cache-gives-up) on a transition after "
		"this long without progress. Unmoved keys then become misses" },
	{ .key = "value_max", .type = SETTING_BYTES64, FIELD(moving.value_max_bytes), .min = 1,
	  .max = INT64_MAX, .def = "64m", .unit = "bytes",
	  .help = "the piece size for copying large Redis keys. Sizes above 512k count as 512k. A "
		  "single element is never split" },
	{ .key = "keys_per_s", .type = SETTING_U32, FIELD(moving.keys_per_s), .max = NUMBER_MAX,
	  .def = "0",
	  .help = "keys moved per second from each server. 0 [adapts the "
		  "pace](transitions.md#the-movers-speed) to the server's load" },
	{ .key = "scrub_keys_per_s", .type = SETTING_U32, FIELD(moving.scrub_keys_per_s),
	  .max = NUMBER_MAX, .def = "0",
	  .help = "keys deleted per second from each old server, after their move. 0 adapts the "
		"pace" },
	{ .key = "bytes_per_s", .type = SETTING_BYTES64, FIELD(moving.bytes_per_s), .max = INT64_MAX,
	  .def = "0", .unit = "bytes",
	  .help = "bytes moved per second, for all servers together. 0 means no limit" },
	{ .key = "latency_max_ms", .type = SETTING_U32, FIELD(moving.latency_max_ms),
	  .max = NUMBER_MAX, .def = "50", .unit = "ms",
	  .help = "while clients are using a server and its latency exceeds this, halve the pace. "
		  "0 disables this" },
	{ .key = "accept_worse", .type = SETTING_BOOL, FIELD(moving.accept_worse), .def = "false",
	  .help = "let a storage pool move keys to a server that is [less safe than the old "
		"one](transitions.md#storage-pools-wait), for example in persistence, eviction "
		"policy or memory" },
};

const struct settings spec_moving_settings = {
	.title = "pool spec moving",
	.intro = "`moving` of a pool spec: how keys move during a "
		"[transition](transitions.md#phases).",
	.items = moving_items, .count = COUNT(moving_items),
};

static const struct setting spec_items[] = {
	{ .key = "mode", .type = SETTING_ENUM, FIELD(mode), .words = pool_mode_name,
	  .def = "(cache for memcached, storage for Redis)",
	  .help = "`storage`: a Redis pool that must not lose keys or return stale values. "
		"`cache`: the coordinator may flush the pool's servers. Without this option, a "
		"Redis pool [keeps its mode](pools.md#a-redis-pool-without-a-mode)" },
	{ .key = "dns", .type = SETTING_READER, .unit = "mapping",
	  .help = "look up a cache's servers in DNS. See [pool dns](#pool-dns)" },
	{ .key = "transition", .type = SETTING_ENUM, FIELD(transition), .words = transition_name,
	  .def = "two_ring",
	  .help = "`two_ring` moves keys [in phases](transitions.md#phases). `instant` loses "
		"the keys that map to another server, so a storage pool needs `confirm_loss`. "
		"Changes of `protocol` or `redis_db` are always instant, as are all with "
		"`auto_eject_hosts`, `random` or `redis_cluster`" },
	{ .key = "moving", .type = SETTING_GROUP, .group = &spec_moving_settings,
	  .help = "limits for moving keys" },
	{ .key = "max_shrink_percent", .type = SETTING_U32, FIELD(max_shrink_percent), .max = 100,
	  .def = "50",
	  .help = "a change that removes more than this share of the servers, or of their weight, "
		  "needs `confirm_shrink_to`" },
	{ .key = "confirm_shrink_to", .type = SETTING_U32, FIELD(confirm_shrink_to),
	  .max = 65535, .def = "0",
	  .help = "confirms a change beyond `max_shrink_percent`. Set it to the number of "
		"remaining servers" },
	{ .key = "confirm_loss", .type = SETTING_U64, FIELD(confirm_loss), .max = INT64_MAX,
	  .def = "0",
	  .help = "confirms one change that loses keys in a storage pool, or in [caches that share "
		  "servers](transitions.md#pools-that-share-servers). Set it to the pool's current "
		  "[epoch](glossary.md)" },
	{ .key = "on_rejoin", .type = SETTING_ENUM, FIELD(on_rejoin), .words = on_rejoin_name,
	  .def = "(flush; keep in a storage pool)",
	  .help = "what happens to the data of an ejected server before it serves again" },
	{ .key = "pins", .type = SETTING_READER, .unit = "mapping of server names to out or in",
	  .help = "`out` ejects a server manually. `in` prevents its ejection" },
	{ .key = "has_data", .type = SETTING_READER,
	  .unit = "mapping of server names to their addresses",
	  .help = "for one change, declares that a server's keys are already at its new "
		"address, so none is moved or deleted" },
	{ .key = "lease_ms", .type = SETTING_U32, FIELD(lease_ms), .max = NUMBER_MAX,
	  .def = "60000", .unit = "ms",
	  .help = "during a transition, how long a proxy may serve the pool without hearing from "
		  "its agent. Values above one day count as one day. 0 means no limit, so the "
		  "coordinator must wait for every agent" },
	{ .key = "health", .type = SETTING_GROUP, .group = &spec_health_settings,
	  .help = "health checks" },
	{ .key = "ejection", .type = SETTING_GROUP, .group = &spec_ejection_settings,
	  .help = "limits on automatic ejections" },
};
#undef FIELD

const struct settings spec_settings = {
	.title = "pool spec",
	.intro = "A spec accepts these options in addition to those of a [pool](#pool).",
	.items = spec_items, .count = COUNT(spec_items),
};
/* clang-format on */

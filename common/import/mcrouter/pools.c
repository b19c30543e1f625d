#include "common/import/mcrouter/pools.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/memory.h"
#include "common/model/document/settings.h"
#include "common/model/pool/topology_check.h"

#define WEIGHT_UNIT 1000000 /* mcrouter's weights are parts of 1, ours are whole */

enum { INHERIT_MAX = 16, NODE_BYTES = 128, WORK_MAX = 1 << 29 };

/* --- the limit ----------------------------------------------------------------------------- */

static uint64_t bytes_of(const struct node *n)
{
	uint64_t bytes =
	    NODE_BYTES + (n->text ? strlen(n->text) : 0) + (n->key ? strlen(n->key) : 0);
	NODE_FOREACH (child, n) bytes += bytes_of(child);
	return bytes;
}

static bool spend(struct mcrouter_pools *p, uint64_t bytes, const struct node *at)
{
	if (p->work > WORK_MAX) return false;
	p->work += bytes;
	if (p->work > WORK_MAX)
		report_error(p->r, at, AT_VALUE, "the file makes too many pools and routes");
	return p->work <= WORK_MAX;
}

bool mcrouter_may_convert(struct mcrouter_pools *p, const struct node *n)
{
	return p->work <= WORK_MAX && spend(p, bytes_of(n), n);
}

bool mcrouter_is_at_limit(const struct mcrouter_pools *p)
{
	return p->work > WORK_MAX;
}

/* --- errors that may not count ------------------------------------------------------------- */

const char *mcrouter_first_error(const struct report *part)
{
	for (uint32_t i = 0; i < part->count; i++)
		if (!part->items[i].warning) return part->items[i].at.why;
	return "it has errors";
}

void mcrouter_report_again(struct report *to, const struct report *part)
{
	const uint32_t before = to->error_count;
	for (uint32_t i = 0; i < part->count && !report_is_full(to); i++) {
		const struct report_item *item = &part->items[i];
		const struct node at = { .line = item->line, .column = item->column };
		if (item->warning) report_warning(to, &at, AT_VALUE, "%s", item->at.why);
		else report_error(to, &at, AT_VALUE, "%s", item->at.why);
	}
	if (part->error_count > 0 && to->error_count == before)
		report_error(to, NULL, AT_VALUE, "%s", mcrouter_first_error(part));
}

/* --- servers ------------------------------------------------------------------------------- */

struct written_address {
	char *host; /* a path when port is 0 */
	uint32_t port;
	bool tls;
};

/* The next field of "host:port:protocol:security"; *at goes behind it. The caller frees it. */
static char *cut_field(const char **at)
{
	const char *begin = *at;
	size_t n = strcspn(begin, ":");
	if (*begin == '[' && strchr(begin, ']')) {
		begin++;
		n = strcspn(begin, "]");
		*at = begin + n + 1;
	} else {
		*at = begin + n;
	}
	if (**at == ':') ++*at;
	return xstrndup(begin, n);
}

static bool is_tls(const struct mcrouter_pools *p, const struct node *n, const char *security)
{
	static const char *const words[] = { "ssl", "tls_to_plain", "fizz", "ktls12" };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strcmp(security, words[i]) == 0) return true;
	if (strcmp(security, "plain") != 0)
		report_error(p->r, n, AT_VALUE, "'%.40s' is no way to connect: plain or ssl",
			     security);
	return false;
}

static void check_protocol(const struct mcrouter_pools *p, const struct node *n,
			   const char *protocol)
{
	if (strcasecmp(protocol, "ascii") != 0)
		report_error(p->r, n, AT_VALUE,
			     "protocol '%.40s' is not supported: servers must speak ascii",
			     protocol);
}

static const struct node *parent_of(const struct mcrouter_pools *p, const struct node *pool)
{
	const struct node *from = node_get(pool, "inherit");
	return from && from->text ? mcrouter_pool_known(p, from->text, NULL) : NULL;
}

const struct node *mcrouter_pool_get(const struct mcrouter_pools *p, const struct node *pool,
				     const char *key)
{
	for (int i = 0; pool && i < INHERIT_MAX; i++) {
		const struct node *value = node_get(pool, key);
		if (value) return value;
		pool = parent_of(p, pool);
	}
	return NULL;
}

static const char *pool_word(const struct mcrouter_pools *p, const struct node *pool,
			     const char *key, const char *otherwise)
{
	const struct node *value = mcrouter_pool_get(p, pool, key);
	return value && value->text ? value->text : otherwise;
}

static bool pool_says(const struct mcrouter_pools *p, const struct node *pool, const char *key)
{
	return strcmp(pool_word(p, pool, key, "false"), "true") == 0;
}

/* What a pool says about all of its servers. To mcrouter's public build every server is in another
 * data center, so the keys that end in `_cross_dc` always count, and those in `_within_dc` never.
 */
struct address_rules {
	const char *port, *security; /* instead of what a server says; or NULL */
	const char *usual_protocol, *usual_security;
};

static struct address_rules rules_of(const struct mcrouter_pools *p, const struct node *pool)
{
	const char *port = pool_word(p, pool, "port_override", NULL);
	const char *old_security = pool_says(p, pool, "use_ssl") ? "ssl" : "plain";
	return (struct address_rules){
		.port = pool_word(p, pool, "port_override_cross_dc", port),
		.security = pool_word(p, pool, "security_mech_cross_dc", NULL),
		.usual_protocol = pool_word(p, pool, "protocol", "ascii"),
		.usual_security = pool_word(p, pool, "security_mech", old_security),
	};
}

/* "10.0.0.1:11211:ascii:ssl", "[::1]:11211", "unix:/path". */
static struct written_address read_address(const struct mcrouter_pools *p,
					   const struct address_rules *rules, const struct node *n)
{
	struct written_address a = { 0 };
	uint64_t port = 0;
	const bool is_path = strncmp(n->text, "unix:", 5) == 0;
	const char *at = is_path ? n->text + 5 : n->text;
	a.host = cut_field(&at);
	if (!is_path) {
		char *digits = cut_field(&at);
		const char *instead = rules->port ? rules->port : digits;
		if (!slice_number(slice_of(instead), &port) || port == 0 || port > PORT_MAX)
			report_error(p->r, n, AT_VALUE, "'%.80s' has no port", n->text);
		free(digits);
	}
	a.port = (uint32_t)port;
	char *protocol = cut_field(&at), *security = cut_field(&at);
	const char *wanted = *security ? security : rules->usual_security;
	check_protocol(p, n, *protocol ? protocol : rules->usual_protocol);
	a.tls = is_tls(p, n, rules->security ? rules->security : wanted);
	free(protocol);
	free(security);
	return a;
}

/* --- pools --------------------------------------------------------------------------------- */

/* Each use is a pool of ours. */
struct made_pool {
	struct made_pool *next;
	struct mcrouter_pool_use use;
	char *name;
};

struct bad_pool {
	struct bad_pool *next;
	const struct node *pool;
	struct report faults;
	bool is_used;
};

static const struct node *pool_lookup(const struct mcrouter_pools *p, const char *name,
				      const struct node *at);

static const struct {
	const char *theirs, *ours;
} hashes[] = {
	{ "Ch3", "ch3" },
	{ "Crc32", "crc32" },
	{ "WeightedCh3", "weighted_ch3" },
	{ "Rendezvous", "rendezvous" },
	{ "WeightedRendezvous", "weighted_rendezvous" },
};

static void put_distribution(const struct mcrouter_pools *p, struct node *to,
			     const struct mcrouter_pool_use *u, const struct node *at)
{
	const char *name = u->hash;
	for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++) {
		if (strcmp(hashes[i].theirs, name) != 0) continue;
		node_put_text(to, "distribution", hashes[i].ours, at);
		node_put_text(to, "hash_stop", "|#|", at);
		return;
	}
	report_error(
	    p->r, at, AT_VALUE,
	    "hash '%.40s' is not supported: Ch3, Crc32, WeightedCh3, WeightedCh4, Rendezvous, "
	    "WeightedRendezvous, ConstShard or Latest",
	    name);
}

static const struct node *first_of(const struct node *list)
{
	return list && list->kind == NODE_LIST ? list->first : NULL;
}

/* Ours are whole numbers, of which the highest counts as 1. */
static void put_weight(const struct mcrouter_pools *p, struct node *server, const struct node *n,
		       const struct node *at)
{
	const double weight = n && n->text ? strtod(n->text, NULL) : 0.5;
	if (!(weight >= 0 && weight <= 1)) {
		report_error(p->r, n, AT_VALUE, "a weight must be from 0 to 1");
		return;
	}
	if (weight * WEIGHT_UNIT < 1)
		report_warning(p->r, n, AT_VALUE, "the server still gets a millionth of the keys");
	const double parts = round(weight * WEIGHT_UNIT);
	node_put_number(server, "weight", parts < 1 ? 1 : (uint32_t)parts, at);
}

/* A pool can list one address twice. The second gets a name of its own; `seen` counts them. */
static void put_name(struct node *server, const struct written_address *a, json_t *seen,
		     const struct node *at)
{
	char *address = xasprintf("%s:%u", a->host, a->port);
	const long long count = json_integer_value(json_object_get(seen, address)) + 1;
	char *name = count > 1 ? xasprintf("%s-%lld", address, count) : NULL;
	json_object_set_new_nocheck(seen, address, json_integer(count));
	node_put_text(server, "name", name, at);
	free(name);
	free(address);
}

static void put_tls(const struct mcrouter_pools *p, struct node *pool, const struct node *at)
{
	const struct mcrouter_options *o = p->o;
	struct node *tls = node_new_at(pool, NODE_MAP, "tls", NULL, at);
	if (o && o->checks_servers) node_put_text(tls, "ca", o->ca ? o->ca : "system", at);
	else node_put_true(tls, "insecure", at);
	if (o && o->certificate && o->key) {
		node_put_text(tls, "certificate", o->certificate, at);
		node_put_text(tls, "key", o->key, at);
	}
}

/* All or none of them speak TLS: see mcrouter_pool_fits(). */
static void put_servers(struct mcrouter_pools *p, struct node *pool,
			const struct mcrouter_pool_use *u, const struct node *at)
{
	const struct node *servers = mcrouter_pool_get(p, u->pool, "servers");
	const struct node *weight = first_of(u->weights), *tag = first_of(u->tags);
	const struct address_rules rules = rules_of(p, u->pool);
	bool with_tls = false;
	if (!servers) {
		report_error(p->r, at, AT_VALUE, "the pool has no 'servers'");
		return;
	}
	if (!settings_expect(servers, NODE_LIST, "servers", p->r)) return;
	struct node *to = node_new_at(pool, NODE_LIST, "servers", NULL, servers);
	json_t *seen = json_object();
	for (const struct node *n = u->only ? u->only : servers->first; n;
	     n = u->only ? NULL : n->next) {
		if (!settings_expect(n, NODE_STRING, "a server", p->r)) continue;
		if (!spend(p, 5 * bytes_of(n) + (tag ? bytes_of(tag) : 0), n)) break;
		struct written_address a = read_address(p, &rules, n);
		struct node *server = node_new_at(to, NODE_MAP, NULL, NULL, n);
		node_put_text(server, "host", a.host, n);
		if (a.port > 0) node_put_number(server, "port", a.port, n);
		if (u->weights) put_weight(p, server, weight, n);
		if (tag) node_put_text(server, "name", tag->text, tag);
		else put_name(server, &a, seen, n);
		with_tls = a.tls;
		free(a.host);
		if (weight) weight = weight->next;
		if (tag) tag = tag->next;
	}
	json_decref(seen);
	if (with_tls) put_tls(p, pool, servers);
}

/* WeightedCh3 takes each weight as it is. Our pools take it as a part of the highest one. */
static bool has_full_weight(const struct mcrouter_pool_use *u, uint32_t servers)
{
	if (strcmp(u->hash, "WeightedCh3") != 0 || !u->weights) return true;
	for (const struct node *n = first_of(u->weights); n && n->index < servers; n = n->next)
		if (n->text && strtod(n->text, NULL) == 1) return true;
	return false;
}

bool mcrouter_pool_fits(struct mcrouter_pools *p, const struct mcrouter_pool_use *u)
{
	const struct node *servers = mcrouter_pool_get(p, u->pool, "servers");
	const struct address_rules rules = rules_of(p, u->pool);
	struct report unheard = { .label = "" }; /* put_servers() reports what is wrong */
	uint32_t with_tls = 0, routes = 0;
	if (!first_of(servers) || !mcrouter_may_convert(p, servers)) return true;
	NODE_FOREACH (n, servers) {
		routes += n->kind == NODE_MAP;
		if (n->kind != NODE_STRING) continue;
		struct written_address a =
		    read_address(&(struct mcrouter_pools){ .r = &unheard }, &rules, n);
		with_tls += a.tls;
		free(a.host);
	}
	report_fini(&unheard);
	return routes == 0 && (with_tls == 0 || with_tls == servers->count) &&
	       has_full_weight(u, servers->count);
}

/* "/region/cluster/" of a pool; false: it has not both. */
static bool pool_is_in(const struct mcrouter_pools *p, const struct node *pool, char *region_out,
		       size_t size, bool *same_region_out)
{
	const char *region = pool_word(p, pool, "region", ""),
		   *cluster = pool_word(p, pool, "cluster", "");
	const int n = snprintf(region_out, size, "/%s/", region);
	*same_region_out = strncmp(region_out, p->region, (size_t)n) == 0;
	snprintf(region_out, size, "/%s/%s/", region, cluster);
	return *region && *cluster;
}

/* Servers elsewhere can have another time. */
static uint32_t pool_timeout(const struct mcrouter_pools *p, const struct node *pool)
{
	char where[2 * NAME_BYTES_MAX];
	bool same_region;
	if (!p->o || !pool_is_in(p, pool, where, sizeof(where), &same_region)) return 0;
	if (strcmp(where, p->region) == 0) return p->o->same_cluster_ms;
	return same_region ? p->o->same_region_ms : p->o->other_region_ms;
}

static void put_times(const struct mcrouter_pools *p, struct node *to, const struct node *pool,
		      const struct node *at)
{
	const struct node *answer = mcrouter_pool_get(p, pool, "server_timeout"),
			  *connect = mcrouter_pool_get(p, pool, "connect_timeout");
	const uint32_t elsewhere = pool_timeout(p, pool);
	if (elsewhere > 0) node_put_number(to, "timeout_ms", elsewhere, at);
	else if (answer) node_copy(to, "timeout_ms", answer);
	else if (p->o && p->o->timeout_ms > 0)
		node_put_number(to, "timeout_ms", p->o->timeout_ms, at);
	if (connect) node_copy(to, "connect_timeout_ms", connect);
	else if (elsewhere > 0 && answer) node_copy(to, "connect_timeout_ms", answer);
	else if (elsewhere > 0 && p->o->timeout_ms > 0)
		node_put_number(to, "connect_timeout_ms", p->o->timeout_ms, at);
}

#define KNOWN_IN_POOL                                                                     \
	" name type servers inherit server_timeout connect_timeout weights tags region "  \
	"cluster protocol use_ssl security_mech port_override hostnames failure_domains " \
	"port_override_cross_dc security_mech_cross_dc error_on_empty "                   \
	"keep_routing_prefix tko_tracker "

static void check_pool(const struct mcrouter_pools *p, const struct node *pool)
{
	const struct node *from = node_get(pool, "inherit"), *last = pool;
	report_other_keys(p->r, pool, KNOWN_IN_POOL);
	for (int i = 0; last && i < INHERIT_MAX; i++) {
		const struct node *parent = node_get(last, "inherit");
		const bool is_name =
		    parent && settings_expect(parent, NODE_STRING, "inherit", p->r);
		last = is_name ? pool_lookup(p, parent->text, parent) : NULL;
	}
	if (last)
		report_error(p->r, from, AT_VALUE,
			     "pools inherit in a circle, or more than %d times", INHERIT_MAX - 1);
}

/* A bound of `tko_tracker`, as a number of servers; 0: it has none. `which`: "upper", "lower". */
static uint32_t tko_bound(const struct node *tracker, const char *which, uint32_t servers)
{
	char key[64];
	uint64_t n = 0;
	snprintf(key, sizeof(key), "num_tko_threshold_%s", which);
	const struct node *count = node_get(tracker, key);
	snprintf(key, sizeof(key), "percent_tko_threshold_%s", which);
	const struct node *given = count ? count : node_get(tracker, key);
	if (!given || !given->text || !slice_number(slice_of(given->text), &n) || n > SERVERS_MAX)
		return 0;
	return (uint32_t)(count ? n : n * servers / 100);
}

static void put_tko(const struct mcrouter_pools *p, struct node *to, const struct node *pool,
		    const struct node *at)
{
	const struct mcrouter_options *o = p->o;
	const struct node *tracker = mcrouter_pool_get(p, pool, "tko_tracker"),
			  *servers = mcrouter_pool_get(p, pool, "servers");
	if (o) node_put_text(to, "tko", o->marks_none_down ? "never" : "mcrouter", at);
	if (o && o->timeouts_until_down > 0)
		node_put_number(to, "server_failure_limit", o->timeouts_until_down, at);
	if (o && o->probe_initial_ms > 0)
		node_put_number(to, "probe_initial_ms", o->probe_initial_ms, at);
	if (o && o->probe_max_ms > 0) node_put_number(to, "probe_max_ms", o->probe_max_ms, at);
	if (!tracker || !servers || !settings_expect(tracker, NODE_MAP, "tko_tracker", p->r))
		return;
	const uint32_t upper = tko_bound(tracker, "upper", servers->count),
		       lower = tko_bound(tracker, "lower", servers->count);
	if (lower == 0 || upper < lower)
		report_error(p->r, tracker, AT_KEY,
			     "'tko_tracker' needs a lower threshold of at least 1 server, and an "
			     "upper one that is not below it");
	node_put_number(to, "tko_upper", upper, tracker);
	node_put_number(to, "tko_lower", lower, tracker);
}

static void put_connections(const struct mcrouter_options *o, struct node *to,
			    const struct node *at)
{
	/* mcrouter holds requests back beyond the first limit, and fails them beyond the second. */
	const uint64_t open = o->unsent_max ? (uint64_t)o->sent_max + o->unsent_max : NUMBER_MAX;
	if (o->sent_max > 0)
		node_put_number(to, "inflight_max", open < NUMBER_MAX ? (uint32_t)open : NUMBER_MAX,
				at);
	if (o->idle_ms > 0) node_put_number(to, "server_idle_timeout_ms", o->idle_ms, at);
	if (o->keepalive_count == 0) node_new_at(to, NODE_BOOL, "keepalive", "false", at);
}

static void put_client_options(const struct mcrouter_pools *p, struct node *to,
			       const struct node *at)
{
	if (!p->o || !p->o->errors_stay) node_put_text(to, "on_error", "miss", at);
	if (p->o && p->o->allows_flush) node_put_true(to, "allow_flush", at);
}

static void put_pool(struct mcrouter_pools *p, const char *name, const struct mcrouter_pool_use *u,
		     const struct node *at)
{
	struct node *to = node_new_at(p->own, NODE_MAP, name, NULL, at);
	if (u->weights) settings_expect(u->weights, NODE_LIST, "weights", p->r);
	put_distribution(p, to, u, at);
	if (mcrouter_pool_keeps_prefix(p, u->pool)) node_put_true(to, "hash_skips_prefix", at);
	put_times(p, to, u->pool, at);
	put_client_options(p, to, at);
	put_tko(p, to, u->pool, at);
	if (p->o) put_connections(p->o, to, at);
	put_servers(p, to, u, at);
}

struct mcrouter_pool_use mcrouter_pool_usual_use(const struct mcrouter_pools *p,
						 const struct node *pool)
{
	const struct node *weights = mcrouter_pool_get(p, pool, "weights");
	return (struct mcrouter_pool_use){ .pool = pool,
					   .hash = weights ? "WeightedCh3" : "Ch3",
					   .weights = weights,
					   .tags = mcrouter_pool_get(p, pool, "tags") };
}

static bool is_same(struct mcrouter_pools *p, const struct node *a, const struct node *b)
{
	if (a == b || !a || !b) return a == b;
	if (!mcrouter_may_convert(p, a) || !mcrouter_may_convert(p, b)) return false;
	json_t *x = node_to_json(a), *y = node_to_json(b);
	const bool same = json_equal(x, y);
	json_decref(x);
	json_decref(y);
	return same;
}

static bool is_same_use(struct mcrouter_pools *p, const struct mcrouter_pool_use *a,
			const struct mcrouter_pool_use *b)
{
	return a->pool == b->pool && a->only == b->only && strcmp(a->hash, b->hash) == 0 &&
	       is_same(p, a->weights, b->weights) && is_same(p, a->tags, b->tags);
}

const char *mcrouter_pool_for(struct mcrouter_pools *p, const char *name,
			      const struct mcrouter_pool_use *use, const struct node *at)
{
	struct mcrouter_pool_use u = *use;
	if (strncmp(u.hash, "Weighted", 8) != 0) u.weights = NULL;
	if (!spend(p, 16 * NODE_BYTES + strlen(name) + 8 * (uint64_t)p->own->count, at)) return "";
	for (const struct made_pool *m = p->made; m; m = m->next)
		if (is_same_use(p, &m->use, &u)) return m->name;
	struct made_pool *m = xcalloc(1, sizeof(*m));
	*m = (struct made_pool){ .next = p->made, .use = u, .name = xstrdup(name) };
	for (unsigned i = 2; node_get(p->own, m->name) && spend(p, 8 * (uint64_t)p->own->count, at);
	     i++) {
		free(m->name);
		m->name = xasprintf("%s-%u", name, i);
	}
	p->made = m;
	put_pool(p, m->name, &u, at);
	return m->name;
}

bool mcrouter_pool_keeps_prefix(const struct mcrouter_pools *p, const struct node *pool)
{
	return pool_says(p, pool, "keep_routing_prefix");
}

bool mcrouter_pool_is_empty(const struct mcrouter_pools *p, const struct node *pool)
{
	const struct node *servers = mcrouter_pool_get(p, pool, "servers");
	return servers && servers->kind == NODE_LIST && servers->count == 0;
}

const char *mcrouter_pool_if_empty(const struct mcrouter_pools *p, const struct node *pool)
{
	return pool_says(p, pool, "error_on_empty") ? "ErrorRoute|the pool has no servers"
						    : "NullRoute";
}

/* --- pools by name ------------------------------------------------------------------------- */

const char *mcrouter_inline_pool_name(const struct node *n)
{
	const struct node *name = node_get(n, "name");
	return name ? name->text : NULL;
}

/* A pool that is written out in a route has a name, by which other routes can use it. */
static void note_inline_pools(struct mcrouter_pools *p, const struct node *n)
{
	const struct node *type = node_get(n, "type");
	const char *name = mcrouter_inline_pool_name(n);
	const bool is_pool = (n->key && strcmp(n->key, "pool") == 0) ||
			     (type && type->text && strcmp(type->text, "Pool") == 0);
	if (name && is_pool && (node_get(n, "servers") || node_get(n, "inherit")) &&
	    spend(p, bytes_of(n) + 8 * (uint64_t)p->others->count, n) &&
	    !mcrouter_pool_known(p, name, NULL))
		node_copy(p->others, name, n);
	NODE_FOREACH (child, n) note_inline_pools(p, child);
}

/* Report what the reader of our own form finds in these pools. Its warnings come later. */
static void check_as_ours(const struct node *pools, struct report *r)
{
	struct report found = { .label = r->label };
	struct topology *t = xcalloc(1, sizeof(*t));
	topology_read_pools(t, pools, pools, NULL, &found);
	if (found.error_count > 0) mcrouter_report_again(r, &found);
	topology_free(&t);
	report_fini(&found);
}

static void forget_last_made(struct mcrouter_pools *p)
{
	struct made_pool *m = p->made;
	p->made = m->next;
	free(m->name);
	free(m);
}

/* Make our pool for the usual use of `pool`, or keep its errors until a route uses it. */
static void put_given(struct mcrouter_pools *p, const struct node *pool)
{
	struct report *outer = p->r, faults = { .label = outer->label };
	struct node *own = p->own, *made = node_new_at(NULL, NODE_MAP, NULL, NULL, pool);
	const struct made_pool *before = p->made;
	p->r = &faults;
	p->own = made;
	if (settings_expect(pool, NODE_MAP, pool->key, p->r)) {
		check_pool(p, pool); /* reads the files that it inherits from */
		const struct mcrouter_pool_use u = mcrouter_pool_usual_use(p, pool);
		if (!mcrouter_pool_is_empty(p, pool) && mcrouter_pool_fits(p, &u))
			mcrouter_pool_for(p, pool->key, &u, pool);
	}
	p->r = outer;
	p->own = own;
	if (made->first && faults.error_count == 0) check_as_ours(made, &faults);
	if (faults.error_count == 0 || mcrouter_is_at_limit(p)) {
		if (made->first) node_copy(own, pool->key, made->first);
		mcrouter_report_again(outer, &faults);
		report_fini(&faults);
	} else {
		struct bad_pool *bad = xcalloc(1, sizeof(*bad));
		*bad = (struct bad_pool){ .next = p->bad, .pool = pool, .faults = faults };
		p->bad = bad;
		if (p->made != before) forget_last_made(p);
	}
	node_free(&made);
}

void mcrouter_pools_put_all(struct mcrouter_pools *p, const struct node *doc)
{
	p->others = node_new(NULL, NODE_MAP, NULL, NULL);
	if (p->given && p->given->count > POOLS_MAX) {
		report_limit(p->r, p->given, AT_KEY, "there are more than %d pools", POOLS_MAX);
		p->given = NULL;
	}
	note_inline_pools(p, doc);
	const uint32_t inline_count = p->others->count;
	NODE_FOREACH (pool, p->others)
		if (pool->index < inline_count) check_pool(p, pool);
	if (!p->given || !settings_expect(p->given, NODE_MAP, "pools", p->r)) return;
	NODE_FOREACH (pool, p->given) put_given(p, pool);
}

void mcrouter_pools_finish(struct mcrouter_pools *p, const struct node *doc)
{
	for (const struct bad_pool *bad = p->bad; bad; bad = bad->next)
		if (!bad->is_used)
			report_warning(p->r, bad->pool, AT_KEY,
				       "the unused pool '%.60s' is left out: %s", bad->pool->key,
				       mcrouter_first_error(&bad->faults));
	if (p->own->count > 0) return;
	struct node *to = node_new_at(p->own, NODE_MAP, POOL_WITHOUT_SERVERS, NULL, doc);
	put_client_options(p, to, doc);
	node_new_at(to, NODE_LIST, "servers", NULL, doc);
}

const struct node *mcrouter_pool_known(const struct mcrouter_pools *p, const char *name,
				       const struct node *otherwise)
{
	const struct node *pool = p->given ? node_get(p->given, name) : NULL;
	if (!pool) pool = node_get(p->others, name);
	return pool ? pool : otherwise;
}

/* Messages about another file stand where the main file names it. */
static void copy_to_place(struct node *to, const char *key, const struct node *from,
			  const struct node *at)
{
	struct node *n = node_new_at(to, from->kind, key, from->text, at);
	NODE_FOREACH (child, from) copy_to_place(n, child->key, child, at);
}

/* As in mcrouter, the file has no macros, and a relative path begins in the working directory. */
static const struct node *read_pool_file(const struct mcrouter_pools *p, const char *name,
					 const struct node *at)
{
	struct err_at why;
	struct node *doc = mcrouter_read(p->sources, name + strlen("file:"), &why);
	if (!doc) report_error(p->r, at, AT_VALUE, "%s", why.why);
	/* A file that is of no use is not read again. */
	copy_to_place(p->others, name, doc ? doc : &(struct node){ .kind = NODE_MAP }, at);
	const struct node *pool = p->others->last;
	if (doc) report_other_keys(p->r, pool, KNOWN_IN_POOL);
	if (doc && node_get(pool, "inherit"))
		report_error(p->r, at, AT_VALUE, "a pool in a file of its own cannot inherit");
	node_free(&doc);
	return pool;
}

static const struct node *pool_lookup(const struct mcrouter_pools *p, const char *name,
				      const struct node *at)
{
	const struct node *pool = mcrouter_pool_known(p, name, NULL);
	if (!pool && strncmp(name, "file:", 5) == 0 && p->others->count < POOLS_MAX)
		return read_pool_file(p, name, at);
	if (!pool) report_error(p->r, at, AT_VALUE, "there is no pool '%.80s'", name);
	return pool;
}

const struct node *mcrouter_pool_find(const struct mcrouter_pools *p, const char *name,
				      const struct node *at)
{
	const struct node *pool = pool_lookup(p, name, at);
	for (struct bad_pool *bad = p->bad; bad; bad = bad->next) {
		if (bad->pool != pool) continue;
		bad->is_used = true;
		mcrouter_report_again(p->r, &bad->faults);
		return NULL;
	}
	return pool;
}

void mcrouter_pools_fini(struct mcrouter_pools *p)
{
	node_free(&p->others);
	while (p->made) forget_last_made(p);
	for (struct bad_pool *bad; (bad = p->bad);) {
		p->bad = bad->next;
		report_fini(&bad->faults);
		free(bad);
	}
}

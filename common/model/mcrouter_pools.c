#include "common/model/mcrouter_pools.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/route_spec.h"

#define WEIGHT_UNIT 1000000 /* mcrouter's weights are parts of 1, ours are whole */

enum { INHERIT_MAX = 16 };

/* --- servers ------------------------------------------------------------------------------- */

struct endpoint {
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
	if (strcmp(protocol, "ascii") != 0)
		report_error(p->r, n, AT_VALUE,
			     "protocol '%.40s' is not supported: servers must speak ascii",
			     protocol);
}

const struct node *mcrouter_pool_get(const struct mcrouter_pools *p, const struct node *pool,
				     const char *key)
{
	for (int i = 0; pool && i < INHERIT_MAX; i++) {
		const struct node *value = node_get(pool, key), *from = node_get(pool, "inherit");
		if (value) return value;
		pool = from && from->text && p->given ? node_get(p->given, from->text) : NULL;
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

/* "10.0.0.1:11211:ascii:ssl", "[::1]:11211", "unix:/path". */
static struct endpoint read_address(const struct mcrouter_pools *p, const struct node *pool,
				    const struct node *n)
{
	struct endpoint a = { 0 };
	uint64_t port = 0;
	const bool is_path = strncmp(n->text, "unix:", 5) == 0;
	const char *at = is_path ? n->text + 5 : n->text;
	a.host = cut_field(&at);
	if (!is_path) {
		char *digits = cut_field(&at);
		const char *instead = pool_word(p, pool, "port_override", digits);
		if (!slice_number(slice_of(instead), &port) || port == 0 || port > PORT_MAX)
			report_error(p->r, n, AT_VALUE, "'%.80s' has no port", n->text);
		free(digits);
	}
	a.port = (uint32_t)port;
	char *protocol = cut_field(&at), *security = cut_field(&at);
	const char *usual =
	    pool_says(p, pool, "use_ssl") ? "ssl" : pool_word(p, pool, "security_mech", "plain");
	check_protocol(p, n, *protocol ? protocol : pool_word(p, pool, "protocol", "ascii"));
	a.tls = is_tls(p, n, *security ? security : usual);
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
	report_error(p->r, at, AT_VALUE,
		     "hash '%.40s' is not supported: Ch3, Crc32, WeightedCh3, Rendezvous or "
		     "WeightedRendezvous",
		     name);
}

static const struct node *child_at(const struct node *list, uint32_t index)
{
	const struct node *n = list && list->kind == NODE_LIST ? list->first : NULL;
	while (n && n->index < index) n = n->next;
	return n;
}

/* Ours are whole numbers, of which the highest counts as 1. */
static void put_weight(const struct mcrouter_pools *p, struct node *server,
		       const struct mcrouter_pool_use *u, uint32_t index, const struct node *at)
{
	const struct node *n = child_at(u->weights, index);
	const double weight = n && n->text ? strtod(n->text, NULL) : 0.5;
	if (weight < 0 || weight > 1)
		report_error(p->r, n, AT_VALUE, "a weight must be from 0 to 1");
	else if (weight * WEIGHT_UNIT < 1)
		report_warning(p->r, n, AT_VALUE, "the server still gets a millionth of the keys");
	const double parts = round(weight * WEIGHT_UNIT);
	node_put_number(server, "weight", parts < 1 ? 1 : (uint32_t)parts, at);
}

static void check_weights(const struct mcrouter_pools *p, const struct mcrouter_pool_use *u)
{
	if (!u->weights || !settings_expect(u->weights, NODE_LIST, "weights", p->r)) return;
	NODE_FOREACH (n, u->weights)
		if (n->text && strtod(n->text, NULL) == 1) return;
	report_error(p->r, u->weights, AT_VALUE, "one weight must be 1.0");
}

/* "host:port", whatever follows it. */
static struct slice host_and_port(const char *text)
{
	const char *end = *text == '[' && strchr(text, ']') ? strchr(text, ']') : text;
	end += strcspn(end, ":");
	if (*end == ':') end += 1 + strcspn(end + 1, ":");
	return (struct slice){ text, (size_t)(end - text) };
}

/* How many servers before `n` are the same? */
static unsigned count_same_before(const struct node *n)
{
	const struct slice wanted = host_and_port(n->text);
	unsigned same = 0;
	for (const struct node *other = n->parent->first; other != n; other = other->next)
		same += other->text && slice_eq(host_and_port(other->text), wanted);
	return same;
}

static void put_server(const struct mcrouter_pools *p, struct node *to,
		       const struct mcrouter_pool_use *u, const struct node *n,
		       const struct endpoint *a)
{
	struct node *server = node_new_at(to, NODE_MAP, NULL, NULL, n);
	const struct node *tag = child_at(u->tags, n->index);
	const unsigned same = count_same_before(n);
	node_put_text(server, "host", a->host, n);
	if (a->port > 0) node_put_number(server, "port", a->port, n);
	if (u->weights) put_weight(p, server, u, n->index, n);
	if (tag) node_put_text(server, "name", tag->text, tag);
	else if (same > 0) {
		char *name = xasprintf("%s:%u-%u", a->host, a->port, same + 1);
		node_put_text(server, "name", name, n);
		free(name);
	}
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

static void put_servers(const struct mcrouter_pools *p, struct node *pool,
			const struct mcrouter_pool_use *u, const struct node *at)
{
	const struct node *servers = mcrouter_pool_get(p, u->pool, "servers");
	uint32_t with_tls = 0, all = 0;
	if (!servers) {
		report_error(p->r, at, AT_VALUE, "the pool has no 'servers'");
		return;
	}
	if (!settings_expect(servers, NODE_LIST, "servers", p->r)) return;
	struct node *to = node_new_at(pool, NODE_LIST, "servers", NULL, servers);
	NODE_FOREACH (n, servers) {
		if (u->only != ALL_SERVERS && n->index != (uint32_t)u->only) continue;
		if (!settings_expect(n, NODE_STRING, "a server", p->r)) continue;
		struct endpoint a = read_address(p, u->pool, n);
		put_server(p, to, u, n, &a);
		with_tls += a.tls;
		all++;
		free(a.host);
	}
	if (with_tls > 0) put_tls(p, pool, servers);
	if (with_tls > 0 && with_tls < all)
		report_error(p->r, servers, AT_VALUE,
			     "either all servers of a pool speak TLS, or none");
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
	"keep_routing_prefix tko_tracker "

void mcrouter_pool_check(const struct mcrouter_pools *p, const struct node *pool)
{
	report_other_keys(p->r, pool, KNOWN_IN_POOL);
	const struct node *from = node_get(pool, "inherit");
	if (from && (!from->text || !p->given || !node_get(p->given, from->text)))
		report_error(p->r, from, AT_VALUE, "there is no such pool");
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

static void put_pool(const struct mcrouter_pools *p, const char *name,
		     const struct mcrouter_pool_use *u, const struct node *at)
{
	struct node *to = node_new_at(p->own, NODE_MAP, name, NULL, at);
	if (strcmp(u->hash, "WeightedCh3") == 0) check_weights(p, u);
	put_distribution(p, to, u, at);
	if (mcrouter_pool_keeps_prefix(p, u->pool)) node_put_true(to, "hash_skips_prefix", at);
	put_times(p, to, u->pool, at);
	if (!p->o || !p->o->errors_stay) node_put_text(to, "on_error", "miss", at);
	if (p->o && p->o->allows_flush) node_put_true(to, "allow_flush", at);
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
					   .tags = mcrouter_pool_get(p, pool, "tags"),
					   .only = ALL_SERVERS };
}

static bool is_same(const struct node *a, const struct node *b)
{
	json_t *x = a ? node_to_json(a) : NULL, *y = b ? node_to_json(b) : NULL;
	const bool same = a == b || json_equal(x, y);
	json_decref(x);
	json_decref(y);
	return same;
}

static bool is_same_use(const struct mcrouter_pool_use *a, const struct mcrouter_pool_use *b)
{
	return a->pool == b->pool && a->only == b->only && strcmp(a->hash, b->hash) == 0 &&
	       is_same(a->weights, b->weights) && is_same(a->tags, b->tags);
}

const char *mcrouter_pool_for(struct mcrouter_pools *p, const char *name,
			      const struct mcrouter_pool_use *use, const struct node *at)
{
	struct mcrouter_pool_use u = *use;
	if (strncmp(u.hash, "Weighted", 8) != 0) u.weights = NULL;
	for (const struct made_pool *m = p->made; m; m = m->next)
		if (is_same_use(&m->use, &u)) return m->name;
	struct made_pool *m = xcalloc(1, sizeof(*m));
	*m = (struct made_pool){ .next = p->made, .use = u, .name = xstrdup(name) };
	for (unsigned i = 2; node_get(p->own, m->name); i++) {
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

void mcrouter_pools_put_all(struct mcrouter_pools *p)
{
	if (!p->given || !settings_expect(p->given, NODE_MAP, "pools", p->r)) return;
	NODE_FOREACH (pool, p->given) {
		if (!settings_expect(pool, NODE_MAP, pool->key, p->r)) continue;
		const struct mcrouter_pool_use u = mcrouter_pool_usual_use(p, pool);
		mcrouter_pool_check(p, pool);
		if (!mcrouter_pool_is_empty(p, pool)) mcrouter_pool_for(p, pool->key, &u, pool);
	}
}

const struct node *mcrouter_pool_known(const struct mcrouter_pools *p, const char *name,
				       const struct node *otherwise)
{
	const struct node *pool = p->given ? node_get(p->given, name) : NULL;
	return pool ? pool : otherwise;
}

const struct node *mcrouter_pool_find(const struct mcrouter_pools *p, const char *name,
				      const struct node *at)
{
	const struct node *pool = mcrouter_pool_known(p, name, NULL);
	if (!pool) report_error(p->r, at, AT_VALUE, "there is no pool '%.80s'", name);
	return pool;
}

void mcrouter_pools_fini(struct mcrouter_pools *p)
{
	for (struct made_pool *m; (m = p->made);) {
		p->made = m->next;
		free(m->name);
		free(m);
	}
}

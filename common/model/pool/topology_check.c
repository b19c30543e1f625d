#include "common/model/pool/topology_check.h"

#include <limits.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/cluster_check.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/gutter_check.h"
#include "common/model/pool/replication_check.h"
#include "common/model/pool/single_check.h"
#include "common/model/pool/typos.h"

/* What people use each distribution with; the key hash of the program that it reproduces. */
static const enum hash_kind default_hash[RING_KIND_MAX] = {
	[RING_KETAMA] = HASH_FNV1A_64,
	[RING_KETAMA_LIBMEMCACHED] = HASH_ONE_AT_A_TIME,
	[RING_KETAMA_LIBMEMCACHED_WEIGHTED] = HASH_MD5,
	[RING_KETAMA_RJ] = HASH_MD5,
	[RING_KETAMA_WAYFAIR] = HASH_FNV1A_32,
	[RING_KETAMA_WAYFAIR_LIB] = HASH_FNV1A_32,
	[RING_MODULA] = HASH_FNV1A_64,
	[RING_MODULA_LIBMEMCACHED] = HASH_ONE_AT_A_TIME,
	[RING_RANDOM] = HASH_FNV1A_64,
	[RING_DYNOMITE] = HASH_MURMUR,
	[RING_REDIS_CLUSTER] = HASH_CRC16,
	/* Not used. */
	[RING_SINGLE] = HASH_FNV1A_64,
	[RING_CH3] = HASH_FNV1A_64,
	[RING_CRC32] = HASH_FNV1A_64,
	[RING_WEIGHTED_CH3] = HASH_FNV1A_64,
	[RING_RENDEZVOUS] = HASH_FNV1A_64,
	[RING_WEIGHTED_RENDEZVOUS] = HASH_FNV1A_64,
};

static const uint32_t default_value_max_bytes[PROTOCOL_MAX] = {
	[PROTOCOL_MEMCACHED] = 64u << 20, /* far above memcached's usual 1 MiB item limit */
	[PROTOCOL_REDIS] = 512u << 20,	  /* proto-max-bulk-len's default                 */
};

bool topology_check_name(const struct node *n, enum report_at at, const char *name,
			 const char *what, struct report *r)
{
	size_t bytes = strlen(name);
	if (bytes == 0 || bytes > NAME_BYTES_MAX) {
		report_error(r, n, at, "the %s's name must have 1 to %d bytes, not %zu", what,
			     NAME_BYTES_MAX, bytes);
		return false;
	}
	for (const unsigned char *p = (const unsigned char *)name; *p != '\0'; p++) {
		if (*p >= 0x20 && *p != 0x7f) continue;
		report_error(r, n, at, "the %s's name holds a control character", what);
		return false;
	}
	return true;
}

/* --- servers ------------------------------------------------------------------------------- */

/* A server and where it was written, for sorting by label. */
struct server_place {
	const char *ring_name;
	uint32_t index;
};

static int server_place_cmp(const void *a, const void *b)
{
	const struct server_place *x = a, *y = b;
	int c = strcmp(x->ring_name, y->ring_name);
	return c != 0 ? c : (x->index > y->index) - (x->index < y->index);
}

/* Two servers of one label would share their points: keys would follow neither. */
static void pool_check_ring_names(const struct pool_spec *p, const struct node *const *nodes,
				  struct report *r)
{
	struct server_place *places = xmalloc(p->server_count * sizeof(*places));
	uint32_t n = 0;
	for (uint32_t i = 0; i < p->server_count; i++)
		if (p->servers[i].ring_name != NULL)
			places[n++] = (struct server_place){ p->servers[i].ring_name, i };
	qsort(places, n, sizeof(*places), server_place_cmp);
	for (uint32_t i = 1; i < n; i++) {
		if (strcmp(places[i].ring_name, places[i - 1].ring_name) != 0) continue;
		report_error(r, nodes[places[i].index], AT_VALUE,
			     "pool '%.60s' has two servers called '%.80s' in its ring", p->name,
			     places[i].ring_name);
	}
	free(places);
}

static void pool_check_weights(const struct pool_spec *p, const struct node *at, struct report *r)
{
	uint64_t total = 0;
	for (uint32_t i = 0; i < p->server_count; i++) total += p->servers[i].weight;
	if (total > UINT32_MAX)
		report_error(r, at, AT_KEY, "the weights of pool '%.60s' add up to more than %u",
			     p->name, UINT32_MAX);
}

/* A token in the upper half, and the index of its server in the lower half. */
static int token_place_cmp(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

/* With `distribution: dynomite` each server has a token of its own; otherwise none has one. */
static void pool_check_tokens(const struct pool_spec *p, const struct node *const *nodes,
			      struct report *r)
{
	const bool needs_tokens = p->distribution == RING_DYNOMITE;
	uint64_t *places = xmalloc(p->server_count * sizeof(*places));
	uint32_t n = 0;
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		if (s->ring_name == NULL) continue; /* it was refused */
		if (needs_tokens && s->token.is_set)
			places[n++] = (uint64_t)s->token.value << 32 | i;
		else if (needs_tokens)
			report_error(r, nodes[i], AT_VALUE,
				     "with 'distribution: dynomite' a server needs a token: write "
				     "{host: HOST, port: PORT, token: NUMBER}");
		else if (s->token.is_set)
			report_error(r, nodes[i], AT_VALUE,
				     "'token' has no effect without 'distribution: dynomite'");
	}
	qsort(places, n, sizeof(*places), token_place_cmp);
	for (uint32_t i = 1; i < n; i++)
		if (places[i] >> 32 == places[i - 1] >> 32)
			report_error(r, nodes[(uint32_t)places[i]], AT_VALUE,
				     "pool '%.60s' has two servers with the token %u", p->name,
				     (uint32_t)(places[i] >> 32));
	free(places);
}

void pool_read_servers(struct pool_spec *p, const struct node *at, const struct node *const *nodes,
		       uint32_t count, server_read_fn *read, struct report *r)
{
	if (count == 0 || count > SERVERS_MAX) {
		report_error(r, at, AT_KEY, "pool '%.60s' must have 1 to %d servers, not %u",
			     p->name, SERVERS_MAX, count);
		return;
	}
	p->servers = xcalloc(count, sizeof(*p->servers));
	p->server_count = count;
	for (uint32_t i = 0; i < count; i++) {
		read(nodes[i], &p->servers[i], r);
		give_way_each(64, i);
	}
	pool_check_ring_names(p, nodes, r);
	pool_check_weights(p, at, r);
	pool_check_tokens(p, nodes, r);
	typos_check_servers(p, nodes, r);
}

static void pool_read_server_list(struct pool_spec *p, const struct node *pool, bool may_be_empty,
				  struct report *r)
{
	const struct node *list = node_get(pool, "servers");
	if (list == NULL) {
		report_error(r, pool, AT_KEY, "pool '%.60s' has no 'servers'", p->name);
		return;
	}
	if (list->kind == NODE_STRING) {
		report_error(r, list, AT_VALUE,
			     "'servers' must be a list, not a string: put it in brackets, as in "
			     "[\"10.0.0.1:11211\", \"10.0.0.2:11211\"]");
		return;
	}
	if (!settings_expect(list, NODE_LIST, "servers", r)) return;
	if (list->count == 0 && may_be_empty) return;
	const struct node **nodes = xmalloc((list->count + 1) * sizeof(*nodes));
	NODE_FOREACH (child, list) nodes[child->index] = child;
	pool_read_servers(p, list, nodes, list->count, server_read_native, r);
	free(nodes);
}

/* --- pools --------------------------------------------------------------------------------- */

bool topology_reserve(struct topology *t, uint32_t count, const struct node *at, struct report *r)
{
	if (count == 0 || count > POOLS_MAX) {
		report_limit(r, at, AT_VALUE, "there must be 1 to %d pools, not %u", POOLS_MAX,
			     count);
		return false;
	}
	t->pools = xcalloc(count, sizeof(*t->pools));
	t->pool_count = count;
	return true;
}

void pool_init(struct pool_spec *p, const char *name, const struct node *n, enum setting_dialect d,
	       struct report *r)
{
	p->hash = HASH_KIND_MAX; /* not given */
	p->name = xstrdup(name);
	settings_defaults(&pool_settings, p, d);
	topology_check_name(n, AT_KEY, name, "pool", r);
}

static void pool_check_tls(const struct pool_spec *p, const struct node *at, struct report *r)
{
	const struct tls_spec *t = &p->tls;
	if (at == NULL) return;
	if ((t->ca != NULL) == t->insecure)
		report_error(r, at, AT_KEY, "'tls' needs either 'ca' or 'insecure: true'");
	if ((t->certificate != NULL) != (t->key != NULL))
		report_error(r, at, AT_KEY, "'certificate' and 'key' need each other");
}

/* Database 0 has all keys of the pool, and so those of each database that is a prefix. */
static void pool_check_confinement(const struct pool_spec *p, const struct redis_user *u,
				   const struct node *at, struct report *r)
{
	const struct database_set *allowed = redis_user_databases(u);
	const struct database_spec *forbidden = NULL;
	if (!database_set_has(allowed, 0)) return;
	for (uint32_t i = 0; i < p->database_count; i++) {
		const struct database_spec *d = &p->databases[i];
		if (d->prefix && !database_set_has(allowed, d->number)) forbidden = d;
	}
	if (forbidden == NULL) return;
	report_error(r, at, AT_KEY,
		     "pool '%.60s': user '%.60s' may use database 0, which also holds the keys of "
		     "database %u, under the prefix '%s'. Allow both in 'db=', or give the user a "
		     "database with a prefix of its own",
		     p->name, redis_user_name(u), forbidden->number, forbidden->prefix);
}

static void pool_check_users(const struct pool_spec *p, const struct node *at, struct report *r)
{
	if (p->protocol == PROTOCOL_REDIS) {
		for (uint32_t i = 0; i < p->users.count; i++)
			pool_check_confinement(p, p->users.list[i], at, r);
		if (p->sasl_users.count > 0)
			report_error(r, at, AT_KEY,
				     "pool '%.60s' is a Redis pool: its users belong in "
				     "'redis_users'",
				     p->name);
		return;
	}
	if (p->users.count > 0)
		report_error(r, at, AT_KEY,
			     "pool '%.60s' is a memcached pool: its users belong in 'sasl_users'",
			     p->name);
}

static void pool_finish_local_cache(struct pool_spec *p, const struct node *at, struct report *r)
{
	if (at == NULL) return;
	if (node_is_scalar(at))
		report_error(r, at, AT_VALUE,
			     "write {} to switch 'local_cache' on, and remove the option to switch "
			     "it off");
	if (p->local_cache.memory_bytes == 0)
		p->local_cache.memory_bytes = LOCAL_CACHE_DEFAULT_BYTES;
	if (p->reads == READS_CONFIRMED)
		report_warning(r, at, AT_KEY, "'local_cache' is not used with 'reads: confirmed'");
	if (p->protocol == PROTOCOL_MEMCACHED && p->meta_commands != META_AUTO &&
	    p->meta_commands != META_ALLOWED)
		report_error(
		    r, at, AT_KEY,
		    "'local_cache' asks memcached for TTLs, and needs 'meta_commands' for that");
}

void pool_finish(struct pool_spec *p, const struct node *at, struct report *r)
{
	if (at != NULL && at->kind == NODE_MAP)
		pool_finish_local_cache(p, node_get(at, "local_cache"), r);
	if (at != NULL && at->kind == NODE_MAP) pool_check_tls(p, node_get(at, "tls"), r);
	if (pool_is_cluster(p)) pool_finish_cluster(p, at, r);
	if (pool_is_single(p)) pool_check_single(p, at, r);
	else if (p->on_error == ON_ERROR_CLOSE && p->split_from == NULL)
		report_error(r, at, AT_KEY,
			     "pool '%.60s': 'on_error: close' needs 'distribution: single'",
			     p->name);
	if (p->hash == HASH_KIND_MAX) p->hash = default_hash[p->distribution];
	if (p->value_max_bytes == 0) p->value_max_bytes = default_value_max_bytes[p->protocol];

	if (p->hash == HASH_CRC32 && p->distribution == RING_KETAMA && p->server_count > 1)
		report_warning(r, at, AT_KEY,
			       "hash crc32 has 15 bits only: with ketama nearly all "
			       "keys go to one server; crc32a does not");
	pool_check_credentials(p, at, r);
	if (p->cut.tag[0] && p->cut.stop[0])
		report_error(
		    r, at, AT_KEY,
		    "pool '%.60s' has a 'hash_tag' and a 'hash_stop': only one of them can say "
		    "what is hashed",
		    p->name);
	/* Keys that are together by their tags must be so in each database. */
	const char begins = p->cut.tag[0] ? p->cut.tag[0] : p->cut.stop[0];
	for (uint32_t i = 0; i < p->database_count; i++)
		if (p->databases[i].prefix && begins && strchr(p->databases[i].prefix, begins))
			report_error(
			    r, at, AT_KEY,
			    "pool '%.60s': the prefix of database %u must not have a '%c', "
			    "with which %s begins",
			    p->name, p->databases[i].number, begins,
			    p->cut.tag[0] ? "a hash_tag" : "the hash_stop");
	if (p->keyless_scripts && p->broadcast_scripts)
		report_error(
		    r, at, AT_KEY,
		    "pool '%.60s' has 'keyless_scripts' and 'broadcast_scripts': a script "
		    "without keys runs on one server or on all, so set one of them to false",
		    p->name);
	pool_check_users(p, at, r);
	if (at != NULL && at->kind == NODE_MAP) {
		typos_check_keys(node_get(at, "redis_users"), "users", r);
		typos_check_keys(node_get(at, "sasl_users"), "users", r);
	}
	if (!pool_is_cluster(p)) pool_check_replication(p, at, r);
	pool_check_gutter(p, at, r);
	if (p->protocol == PROTOCOL_REDIS) return;
	if (p->redis_db != 0)
		report_error(r, at, AT_KEY,
			     "pool '%.60s' is a memcached pool: databases are for "
			     "Redis only",
			     p->name);
}

void pool_read_native(struct pool_spec *p, const char *name, const struct node *n,
		      const struct settings *beside, struct report *r)
{
	pool_init(p, name, n, SETTING_NATIVE, r);
	if (!settings_expect(n, NODE_MAP, name, r)) return;
	settings_read_beside(&pool_settings, p, n, beside, r);
	/* A pool with options beside its own, such as a spec, needs servers or `dns`. */
	const bool has_dns = beside != NULL && node_get(n, "dns") != NULL;
	if (!has_dns || node_get(n, "servers") != NULL)
		pool_read_server_list(
		    p, n, beside == NULL && strcmp(p->name, POOL_WITHOUT_SERVERS) == 0, r);
	pool_finish(p, n, r);
}

void topology_read_pools(struct topology *t, const struct node *doc, const struct node *pools,
			 const struct settings *with_dns, struct report *r)
{
	if (pools == NULL) {
		report_error(r, doc, AT_VALUE, "'pools' is missing");
		return;
	}
	if (!settings_expect(pools, NODE_MAP, "pools", r)) return;
	if (!topology_reserve(t, pools->count, pools, r)) return;
	NODE_FOREACH (child, pools) {
		const bool has_dns = child->kind == NODE_MAP && node_get(child, "dns") != NULL;
		pool_read_native(&t->pools[child->index], child->key, child,
				 has_dns ? with_dns : NULL, r);
	}
	topology_check_failover(t, pools, r);
	typos_check_keys(pools, "pools", r);
}

#define NO_POOL_HINTS_MAX 100 /* each compares the name with those of all pools */

const char *topology_nearest_pool(const struct topology *t, const char *name, unsigned below)
{
	const char *best = NULL;
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const char *candidate = t->pools[i].name;
		unsigned d = candidate != NULL ? settings_distance(name, candidate) : UINT_MAX;
		if (d >= below) continue;
		below = d;
		best = candidate;
	}
	return best;
}

void topology_report_no_pool(const struct topology *t, const char *name, const struct node *at,
			     struct report *r)
{
	bool hint = r->error_count < NO_POOL_HINTS_MAX;
	const char *best = hint ? topology_nearest_pool(t, name, UINT_MAX) : NULL;
	report_error(r, at, AT_VALUE, "pool '%.80s' is not defined%s%s%s", name,
		     best != NULL ? " (did you mean '" : "", best != NULL ? best : "",
		     best != NULL ? "'?)" : "");
}

/* --- failover ------------------------------------------------------------------------------ */

/* The target's place in t->pools, or UINT32_MAX; what is wrong with it is reported. */
static uint32_t failover_target(const struct topology *t, const struct pool_spec *p,
				const struct node *pool, struct report *r)
{
	const struct node *at = node_get(pool, "failover");
	const struct pool_spec *target = topology_failover(t, p);
	if (p->failover != FAILOVER_POOL) return UINT32_MAX;
	if (target == NULL) {
		topology_report_no_pool(t, p->failover_pool, at, r);
		return UINT32_MAX;
	}
	if (target == p) {
		report_error(r, at, AT_VALUE, "pool '%.80s' cannot take over from itself", p->name);
		return UINT32_MAX;
	}
	if (target->protocol != p->protocol)
		report_error(r, at, AT_VALUE, "pool '%.60s' speaks %s, not %s", target->name,
			     protocol_name(target->protocol), protocol_name(p->protocol));
	return (uint32_t)(target - t->pools);
}

/* Each walk follows the targets until their end, or to a pool that was seen: in an earlier walk
 * that is good, in this one a circle. */
void topology_check_failover(const struct topology *t, const struct node *nodes, struct report *r)
{
	uint32_t *targets = xmalloc((size_t)t->pool_count * 2 * sizeof(*targets));
	uint32_t *walk = targets + t->pool_count;
	NODE_FOREACH (n, nodes) {
		targets[n->index] = failover_target(t, &t->pools[n->index], n, r);
		walk[n->index] = UINT32_MAX;
	}
	NODE_FOREACH (n, nodes) {
		uint32_t i = n->index;
		while (i != UINT32_MAX && walk[i] == UINT32_MAX) {
			walk[i] = n->index;
			i = targets[i];
		}
		if (i == UINT32_MAX || walk[i] != n->index) continue;
		report_error(r, node_get(n, "failover"), AT_VALUE,
			     "the failover of pool '%.80s' leads in a circle through pool '%.80s'",
			     t->pools[n->index].name, t->pools[i].name);
	}
	free(targets);
}

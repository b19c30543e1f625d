#include "proxy/snapshot/searches.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"

enum { GATHER_US = 5000 }; /* changes within this time lead to one new snapshot */
enum { BUCKETS = 1024 };

struct server_search {
	LIST_ENTRY(server_search) link, bucket;
	struct searches *all;
	struct search_state state;
	struct primary_search *search;
	uint64_t key; /* hash of the names of the pool and the server */
	char *cluster, *pool, *server;
	uint64_t endpoints[INSTANCES_MAX]; /* hashes of the instances' endpoints */
	uint32_t endpoint_count;
	uint64_t wanted; /* the last searches.round in which the topology had this server */
	bool was_plain;	 /* the server had no replicas before this search began */
	bool reads_replicas;
	bool has_told; /* the search has had a result, so the fields below are set */
	/* A hash of the primary, as of the last time that this search requested a snapshot. */
	uint64_t told_primary;
	struct net_addr last_primary; /* its length is 0 until a primary is found */
	bool lacks_primary;
	uint64_t news_us; /* when the search last requested a new snapshot */
};

struct searches {
	struct io_loop *loop;
	struct resolver *resolver;
	uint32_t interval_ms;
	LIST_HEAD(, server_search) entries;
	/* A hash table, indexed by server_search.key. */
	LIST_HEAD(, server_search) buckets[BUCKETS];
	uint64_t round, last_id;
	uint64_t news_us; /* the latest news_us of any entry */
	/* The entries from the previous process (searches_memory()) that no search has taken yet,
	 * or NULL. */
	json_t *memory;
	bool is_cut_off; /* these three come from searches_hear_agent() */
	json_t *terms, *primaries;
	struct io_timer gather;
	void (*on_change)(void *ctx);
	void *ctx;
};

static uint64_t hash_text(uint64_t seed, const char *text)
{
	return XXH3_64bits_withSeed(text, strlen(text), seed);
}

static uint64_t key_of(const struct pool_spec *pool, const struct server_spec *server)
{
	return hash_text(hash_text(0, pool->name), server->ring_name);
}

static uint64_t endpoint_hash(const struct server_spec *server, uint32_t index)
{
	const struct endpoint endpoint = server_instance_at(server, index).endpoint;
	return hash_text(endpoint.port, endpoint.host);
}

/* True if `e` is the search for this server. The names must match, and so must at least one
 * address. If all addresses are new, the server now runs on other machines, and the term that the
 * old search remembers does not apply to them. With Sentinel the name is enough, because Sentinel
 * identifies a master by its name alone. */
static bool is_entry_of(const struct server_search *e, const struct pool_spec *pool,
			const struct server_spec *server)
{
	if (strcmp(e->pool, pool->name) != 0 || strcmp(e->server, server->ring_name) != 0)
		return false;
	for (uint32_t i = 0; i < server_instance_count(server); i++)
		for (uint32_t k = 0; k < e->endpoint_count; k++)
			if (e->endpoints[k] == endpoint_hash(server, i)) return true;
	return pool_promoted_by(pool) == PROMOTED_BY_SENTINEL;
}

/* --- news of a search ---------------------------------------------------------------------- */

static void log_primary(struct server_search *e)
{
	const struct search_result *result = e->state.result;
	const bool lacked = e->lacks_primary;
	char address[NET_NAME_MAX];
	e->lacks_primary = result->primary == NULL;
	if (result->primary == NULL) {
		if (!lacked)
			log_warn("pool %s: server %s has no primary: %s", e->pool, e->server,
				 result->why);
		return;
	}
	const bool is_other = !net_addr_equal(&e->last_primary, &result->primary->addr);
	if (!is_other && !lacked) return;
	e->state.tenure++;
	e->state.changes += is_other && e->last_primary.len > 0;
	e->last_primary = result->primary->addr;
	net_addr_name(&e->last_primary, address);
	log_notice("pool %s: the primary of server %s is %s", e->pool, e->server, address);
}

static uint64_t primary_hash(const struct search_result *result)
{
	const struct found_instance *primary = result->primary;
	if (primary == NULL) return 0;
	const struct redis_role *role = &primary->probe.facts.role;
	uint64_t seed = hash_text(hash_text(result->term, role->process), role->history);
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next)
		seed = XXH3_64bits_withSeed(&c->addr.ss, c->addr.len, seed);
	return XXH3_64bits_withSeed(&primary->addr.ss, primary->addr.len, seed);
}

/* Called with a search's result. A new snapshot can abort a client's WATCH (guards_adopt()), so
 * normally only a change of the primary or of the addresses requests one. If the pool reads from
 * replicas, any change of the result does. */
static void on_search(void *ctx, bool has_changed)
{
	struct server_search *e = ctx;
	if (!has_changed) return;
	log_primary(e);
	const uint64_t primary = primary_hash(e->state.result) + e->state.result->is_lost;
	if (e->has_told && primary == e->told_primary && !e->reads_replicas) return;
	e->has_told = true;
	e->told_primary = primary;
	e->all->news_us = e->news_us = clock_now_us();
	if (!io_timer_armed(&e->all->gather)) io_timer_set(&e->all->gather, GATHER_US);
}

static void on_gathered(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	const struct searches *all = owner;
	all->on_change(all->ctx);
}

/* --- which servers ------------------------------------------------------------------------- */

static json_t *entry_name(const struct server_search *e)
{
	return json_pack("[s, s, s, I]", e->cluster, e->pool, e->server,
			 (json_int_t)(e->endpoints[0] >> 1));
}

/* Gives a new search what the previous process knew about its server. In a transition, the two
 * rings may have different servers with the same name. So if searches.memory has several entries
 * with this name, the function prefers the entry that has the same first address as this server. */
static void recall(const struct server_search *e)
{
	json_t *name = entry_name(e), *memory = e->all->memory;
	size_t found = SIZE_MAX;
	for (size_t i = 0; i < json_array_size(memory); i++) {
		const json_t *of = json_object_get(json_array_get(memory, i), "primary_of");
		size_t same = 0;
		while (same < json_array_size(name) &&
		       json_equal(json_array_get(of, same), json_array_get(name, same)))
			same++;
		if (same == json_array_size(name) ||
		    (same + 1 == json_array_size(name) && found == SIZE_MAX))
			found = i;
	}
	json_decref(name);
	if (found == SIZE_MAX) return;
	primary_search_recall(e->search, json_array_get(memory, found));
	json_array_remove(memory, found);
}

static void pass_suspicion(const struct server_search *e)
{
	const struct searches *all = e->all;
	const json_t *named = json_object_get(json_object_get(all->primaries, e->pool), e->server);
	const json_t *since = json_object_get(json_object_get(all->terms, e->pool), e->server);
	const struct tree_primary primary = {
		.process = json_string_value(json_object_get(named, "process")),
		.since = json_integer_value(since),
		.is_unverified = json_is_true(json_object_get(named, "unverified")),
	};
	primary_search_hear_agent(e->search, all->is_cut_off, primary);
}

static struct server_search *entry_new(struct searches *all, const char *cluster,
				       const struct pool_spec *pool,
				       const struct server_spec *server)
{
	struct server_search *e = xcalloc(1, sizeof(*e));
	const struct search_options options = { .loop = all->loop,
						.resolver = all->resolver,
						.interval_ms = all->interval_ms,
						.on_change = on_search,
						.ctx = e };
	e->all = all;
	e->key = key_of(pool, server);
	e->cluster = xstrdup(cluster);
	e->pool = xstrdup(pool->name);
	e->server = xstrdup(server->ring_name);
	e->search = primary_search_new(&options, cluster, pool, server);
	e->state = (struct search_state){ .id = ++all->last_id,
					  .result = primary_search_result(e->search) };
	e->endpoints[0] = endpoint_hash(server, 0);
	recall(e);
	pass_suspicion(e);
	LIST_INSERT_HEAD(&all->entries, e, link);
	LIST_INSERT_HEAD(&all->buckets[e->key % BUCKETS], e, bucket);
	return e;
}

static void entry_free(struct server_search *e)
{
	LIST_REMOVE(e, link);
	LIST_REMOVE(e, bucket);
	primary_search_free(&e->search);
	free(e->cluster);
	free(e->pool);
	free(e->server);
	free(e);
}

static bool was_plain(const struct topology *before, const struct pool_spec *pool,
		      const struct server_spec *server)
{
	const struct pool_spec *old = before ? topology_pool(before, slice_of(pool->name)) : NULL;
	const struct server_spec *was = old ? pool_spec_server(old, server->ring_name) : NULL;
	return was != NULL && !server_is_replicated(old, was) &&
	       endpoint_equal(&was->endpoint, &server->endpoint);
}

static void want_server(struct searches *all, const char *cluster, const struct pool_spec *pool,
			const struct server_spec *server, const struct topology *before)
{
	const uint64_t key = key_of(pool, server);
	struct server_search *e = NULL;
	LIST_FOREACH (e, &all->buckets[key % BUCKETS], bucket)
		if (e->key == key && strcmp(e->cluster, cluster) == 0 &&
		    is_entry_of(e, pool, server))
			break;
	/* The server is in both rings of a transition. */
	if (e != NULL && e->wanted == all->round) return;
	if (e != NULL) {
		primary_search_update(e->search, pool, server);
	} else {
		e = entry_new(all, cluster, pool, server);
		e->was_plain = was_plain(before, pool, server);
	}
	e->wanted = all->round;
	e->reads_replicas = pool->reads == READS_NEAR || pool->reads == READS_REPLICAS;
	e->endpoint_count = server_instance_count(server);
	for (uint32_t i = 0; i < e->endpoint_count; i++) e->endpoints[i] = endpoint_hash(server, i);
}

static void want_ring(struct searches *all, const char *cluster, const struct pool_spec *pool,
		      const struct topology *before)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		if (!server_is_replicated(pool, &pool->servers[i])) continue;
		want_server(all, cluster, pool, &pool->servers[i], before);
		give_way_each(16, i);
	}
}

/* Keeps the searches of the pools that are unchanged between `before` and `t`. */
static void want_shared(struct searches *all, const struct topology *t,
			const struct topology *before)
{
	const struct pool_spec *pool = NULL;
	struct server_search *e = NULL;
	bool is_shared = false;
	uint32_t place = 0;
	LIST_FOREACH (e, &all->entries, link) {
		if (pool == NULL || strcmp(pool->name, e->pool) != 0) {
			pool = topology_pool(t, slice_of(e->pool));
			is_shared = pool != NULL && topology_same_pool(before, pool, &place);
		}
		if (is_shared) e->wanted = all->round;
	}
}

void searches_want(struct searches *all, const struct topology *t, const struct topology *before)
{
	const char *cluster = t->lineage != NULL ? t->lineage : "";
	uint32_t place = 0;
	all->round++;
	want_shared(all, t, before);
	for (const struct pool_spec *pool = t->pools; pool < t->pools + t->pool_count; pool++) {
		if (topology_same_pool(before, pool, &place)) continue;
		want_ring(all, cluster, pool, before);
		if (pool->transition != NULL)
			want_ring(all, cluster, pool->transition->next, before);
	}
}

void searches_prune(struct searches *all)
{
	struct server_search *e = NULL, *next = NULL;
	LIST_FOREACH_SAFE (e, &all->entries, link, next) {
		if (e->wanted != all->round) entry_free(e);
	}
}

const struct search_state *searches_find(const struct searches *all, const struct pool_spec *pool,
					 const struct server_spec *server)
{
	if (!server_is_replicated(pool, server)) return NULL;
	const uint64_t key = key_of(pool, server);
	const struct server_search *e = NULL;
	LIST_FOREACH (e, &all->buckets[key % BUCKETS], bucket)
		if (e->key == key && e->wanted == all->round && is_entry_of(e, pool, server)) break;
	return e == NULL || (e->was_plain && !e->state.result->is_settled) ? NULL : &e->state;
}

bool searches_have_news(const struct searches *all, const char *pool, uint64_t since_us)
{
	const struct server_search *e = NULL;
	if (all->news_us < since_us) return false;
	LIST_FOREACH (e, &all->entries, link)
		if (e->news_us >= since_us && strcmp(e->pool, pool) == 0) return true;
	return false;
}

void searches_recheck(struct searches *all, uint64_t id)
{
	const struct server_search *e = NULL;
	LIST_FOREACH (e, &all->entries, link)
		if (e->state.id == id) primary_search_recheck(e->search);
}

void searches_hear_agent(struct searches *all, bool is_cut_off, const json_t *terms,
			 const json_t *primaries)
{
	const struct server_search *e = NULL;
	all->is_cut_off = is_cut_off;
	json_decref(all->terms);
	json_decref(all->primaries);
	all->terms = json_deep_copy(terms);
	all->primaries = json_deep_copy(primaries);
	LIST_FOREACH (e, &all->entries, link) pass_suspicion(e);
}

bool searches_are_settled(const struct searches *all)
{
	const struct server_search *e = NULL;
	LIST_FOREACH (e, &all->entries, link)
		if (!e->has_told) return false;
	return !io_timer_armed(&all->gather);
}

/* --- life ---------------------------------------------------------------------------------- */

json_t *searches_memory(const struct searches *all)
{
	json_t *list = json_array();
	const struct server_search *e = NULL;
	LIST_FOREACH (e, &all->entries, link) {
		json_t *memory = primary_search_memory(e->search);
		json_object_set_new(memory, "primary_of", entry_name(e));
		json_array_append_new(list, memory);
	}
	return list;
}

struct searches *searches_new(struct io_loop *loop, uint32_t refresh_ms, const json_t *memory,
			      void (*on_change)(void *ctx), void *ctx)
{
	struct searches *all = xcalloc(1, sizeof(*all));
	struct resolver_config config = { .refresh_ms = refresh_ms };
	if (refresh_ms < RESOLVER_RETRY_MS) config.retry_ms = refresh_ms;
	*all = (struct searches){ .loop = loop,
				  .resolver = resolver_new(io_loop_base(loop), &config),
				  .interval_ms = refresh_ms,
				  .memory = json_deep_copy(memory),
				  .on_change = on_change,
				  .ctx = ctx };
	if (all->interval_ms > SEARCH_INTERVAL_MS) all->interval_ms = SEARCH_INTERVAL_MS;
	LIST_INIT(&all->entries);
	io_timer_init(&all->gather, loop, on_gathered, all);
	return all;
}

void searches_free(struct searches **all)
{
	if (*all == NULL) return;
	(*all)->round++;
	searches_prune(*all);
	io_timer_stop(&(*all)->gather);
	resolver_free(&(*all)->resolver);
	json_decref((*all)->memory);
	json_decref((*all)->terms);
	json_decref((*all)->primaries);
	free(*all);
	*all = NULL;
}

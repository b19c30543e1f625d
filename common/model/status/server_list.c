#include "common/model/status/server_list.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/ring_body.h"
#include "common/ring/slot.h"

const char *const server_standing_words[] = {
	[STANDING_UP] = "up",
	[STANDING_FAILING] = "failing",
	[STANDING_OUT] = "out",
	[STANDING_RETURNING] = "returning",
	[STANDING_JOINING] = "joining",
	[STANDING_LEAVING] = "leaving",
	NULL,
};

/* --- shares -------------------------------------------------------------------------------- */

/* In per cent, by the server's place in its pool. NULL: not known. */
struct pool_shares {
	const double *now, *next;
};

struct cached_shares {
	struct arena arena;
	const char *pool;
	int64_t version;
	struct pool_shares shares;
	UT_hash_handle hh;
};

void share_cache_fini(struct share_cache *cache)
{
	struct cached_shares *entry = NULL, *next = NULL;
	HASH_ITER (hh, cache->pools, entry, next) {
		HASH_DEL(cache->pools, entry);
		arena_fini(&entry->arena);
		free(entry);
	}
}

void share_cache_trim(struct share_cache *cache, size_t pool_count)
{
	if (HASH_COUNT(cache->pools) > pool_count) share_cache_fini(cache);
}

/* If `status` is not NULL, its ejected servers get no share. */
static const double *count_shares(struct arena *a, const struct pool_spec *pool,
				  const struct ring *ring, const struct pool_status *status)
{
	struct ring *built = NULL;
	if (pool == NULL || pool->distribution == RING_RANDOM) return NULL;
	if (ring == NULL) {
		struct arena temporary = { 0 };
		struct pool_spec used = *pool;
		used.servers = arena_alloc(&temporary, pool->server_count * sizeof(*used.servers));
		for (uint32_t i = 0; i < pool->server_count; i++) {
			struct server_spec *s = &used.servers[i];
			*s = pool->servers[i];
			if (status != NULL)
				s->ejected = array_find(status->ejected, s->ring_name) != NULL;
		}
		const enum err e = pool_ring_build(&used, &built);
		arena_fini(&temporary);
		if (e != ERR_NONE) return NULL;
	}
	const size_t bytes = pool->server_count * sizeof(double);
	double *shares = ring_shares(ring != NULL ? ring : built, pool->server_count);
	const double *out = memcpy(arena_alloc(a, bytes), shares, bytes);
	free(shares);
	ring_free(&built);
	return out;
}

static struct pool_shares count_both(struct arena *a, const struct pool_status *status,
				     const struct server_sources *from)
{
	return (struct pool_shares){ count_shares(a, from->now, from->now_ring, status),
				     count_shares(a, from->next, from->next_ring, NULL) };
}

static struct pool_shares shares_of(struct arena *a, const struct pool_status *status,
				    const struct server_sources *from)
{
	struct cached_shares *entry = NULL;
	if (from->cache == NULL) return count_both(a, status, from);
	HASH_FIND_STR(from->cache->pools, status->pool, entry);
	if (entry != NULL && entry->version == from->version &&
	    (entry->shares.next != NULL) == (from->next != NULL))
		return entry->shares;
	if (entry != NULL) HASH_DEL(from->cache->pools, entry);
	else entry = xcalloc(1, sizeof(*entry));
	arena_fini(&entry->arena);
	entry->pool = arena_text(&entry->arena, status->pool);
	entry->version = from->version;
	entry->shares = count_both(&entry->arena, status, from);
	HASH_ADD_KEYPTR(hh, from->cache->pools, entry->pool, strlen(entry->pool), entry);
	return entry->shares;
}

/* `s` is the server in `pool`, or NULL if the pool does not have it. */
static struct maybe_real share_of(const double *shares, const struct pool_spec *pool,
				  const struct server_spec *s)
{
	if (shares == NULL) return (struct maybe_real){ 0 };
	return (struct maybe_real){ true, s != NULL ? shares[s - pool->servers] : 0 };
}

/* --- one server ---------------------------------------------------------------------------- */

static void set_failing(struct server_status *s, int64_t since_ms, const char *why)
{
	s->state = STANDING_FAILING;
	s->since_ms = since_ms;
	s->why = why;
}

/* Adds what the pool's status and traffic say of the server. A server that is out stays so. */
static void add_news(struct arena *a, const struct server_list *list, struct server_status *s)
{
	const struct pool_status *status = list->status;
	const struct server_traffic traffic = traffic_of_server(a, &list->traffic, s->server);
	const struct pool_fault *fault = pool_faults_find(status->faults, s->server);
	if (traffic.document != NULL) {
		s->traffic = arena_new(a, struct server_traffic);
		*s->traffic = traffic;
	}
	s->has_primary = s->has_shard || text_is_set(traffic.primary);
	if (!s->has_shard) s->shard.primary = traffic.primary;
	s->pod = json_string_value(json_object_get(status->pods, s->server));
	s->gutter = array_find(status->gutter, s->server);
	if (s->state == STANDING_UP &&
	    (traffic.marked_down || (s->has_shard && !text_is_set(s->shard.primary))))
		s->state = STANDING_FAILING;
	if (fault != NULL && s->state != STANDING_OUT)
		set_failing(s, fault->since_ms, fault_description(fault_by_name(fault->error)));
	/* A server fails also while the gutter hides that from clients. */
	if (s->state == STANDING_UP && s->gutter != NULL && s->gutter->is_away)
		set_failing(s, s->gutter->since_ms, "has its keys at the gutter");
}

/* `spec` is the server in the ring in force, or else in the next one. */
static void add_server(struct arena *a, struct server_list *list, const struct server_sources *from,
		       const struct pool_shares *shares, const struct server_spec *spec,
		       bool is_joining)
{
	const struct server_spec *now = is_joining ? NULL : spec;
	const struct server_spec *next =
	    from->next != NULL ? pool_spec_server(from->next, spec->ring_name) : NULL;
	const struct pool_status *status = list->status;
	const struct ejected_server *e = array_find(status->ejected, spec->ring_name);
	const struct shard_status *shard = array_find(status->shards, spec->ring_name);
	struct server_status *s = array_add(a, &list->servers);
	*s = (struct server_status){ .server = arena_text(a, spec->ring_name),
				     .address = server_address(a, spec),
				     .weight = spec->weight,
				     .share_percent = share_of(shares->now, from->now, now),
				     .next_share_percent =
					 share_of(shares->next, from->next, next) };
	if (e != NULL) {
		s->state = e->returning ? STANDING_RETURNING : STANDING_OUT;
		s->since_ms = e->since_ms;
		s->why = e->why;
	} else if (now == NULL) {
		s->state = STANDING_JOINING;
	} else if (from->next != NULL && next == NULL) {
		s->state = STANDING_LEAVING;
	}
	s->has_shard =
	    shard != NULL || (status->is_from_tree && from->now->protocol == PROTOCOL_REDIS);
	if (s->has_shard) s->shard = shard != NULL ? *shard : shard_status_of_plain_server(a, spec);
	add_news(a, list, s);
}

static void add_cluster_shard(struct arena *a, struct server_list *list,
			      const struct cluster_shard_report *shard)
{
	struct server_status *s = array_add(a, &list->servers);
	*s = (struct server_status){
		.server = shard->server,
		.address = shard->server,
		.weight = 1,
		.state = shard->has_failed ? STANDING_FAILING : STANDING_UP,
		.share_percent = { true, 100.0 * (double)shard->slots / SLOT_COUNT },
		.has_shard = true,
		.shard = { .primary = shard->server, .instances = shard->instances },
		.has_slots = true,
		.slots = shard->slots,
		.slot_ranges = shard->slot_ranges,
		.slot_text = slot_ranges_text(a, shard->slot_ranges, shard->slots),
	};
	array_each (i, shard->instances) s->shard.is_protected |= text_eq(i->role, "replica");
	add_news(a, list, s);
}

struct server_list server_list_of(struct arena *a, const struct pool_status *status,
				  const struct server_sources *from)
{
	struct server_list list = { .pool = status->pool,
				    .status = status,
				    .traffic = traffic_of_pool(a, from->traffic, status->pool) };
	const struct pool_spec *now = from->now, *next = from->next;
	/* The shards of a Redis Cluster take the place of its seeds. */
	if (status->cluster != NULL)
		array_each (shard, status->cluster->shards) add_cluster_shard(a, &list, shard);
	if (status->cluster != NULL || now == NULL) return list;
	const struct pool_shares shares = shares_of(a, status, from);
	for (const struct server_spec *s = now->servers; s < now->servers + now->server_count; s++)
		add_server(a, &list, from, &shares, s, false);
	for (uint32_t i = 0; next != NULL && i < next->server_count; i++)
		if (pool_spec_server(now, next->servers[i].ring_name) == NULL)
			add_server(a, &list, from, &shares, &next->servers[i], true);
	return list;
}

/* --- as JSON ------------------------------------------------------------------------------- */

/* A list, with the parts of the pool's status that its document repeats. */
struct server_list_document {
	struct server_list list;
	struct pool_status status;
	struct texts problems;
};

/* clang-format off */
#define SELF struct server_status
static const struct schema server_status_schema = SCHEMA(
	MEMBER_WORD(state, server_standing_words),
	MEMBER(since_ms, .key = "since", .if_empty = AS_NULL),
	MEMBER(why, .if_empty = AS_NULL),
	MEMBER(server), MEMBER(address), MEMBER(weight),
	MEMBER(share_percent), MEMBER(next_share_percent),
	MEMBER_OF(traffic, server_traffic),
	MEMBER(shard.primary, .key = "primary", .if_empty = AS_NULL, ONLY_IF(has_primary)),
	MEMBER(shard.term, .key = "term", ONLY_IF(has_shard)),
	MEMBER(shard.is_protected, .key = "protected", ONLY_IF(has_shard)),
	MEMBER(shard.needs_operator, .key = "needs_operator", ONLY_IF(has_shard)),
	MEMBER_LIST_OF(shard.instances, instance_status, .key = "copies", ONLY_IF(has_shard)),
	MEMBER(shard.why, .key = "why_unprotected", .if_empty = AS_NULL, ONLY_IF(has_shard)),
	MEMBER(slots, ONLY_IF(has_slots)),
	MEMBER(slot_ranges, ONLY_IF(has_slots)),
	MEMBER(slot_text, ONLY_IF(has_slots)),
	MEMBER_OF(gutter, gutter_status, .if_empty = OMITTED),
	MEMBER(pod, .if_empty = OMITTED));
#undef SELF

#define SELF struct server_list_document
static const struct schema server_list_document_schema = SCHEMA(
	MEMBER(list.pool, .key = "pool"),
	MEMBER_OF(status.verdict.health, health_summary, .key = "health"),
	MEMBER(problems, .if_empty = OMITTED),
	MEMBER_OF(list.traffic, pool_traffic, .key = WHOLE_VALUE),
	MEMBER_LIST_OF(list.servers, server_status, .key = "servers"),
	MEMBER_MAP_OF(status.slow_servers, slow_server, .key = "slow_servers", .if_empty = OMITTED),
	MEMBER_MAP_OF(status.gutter, gutter_status, .key = "gutter", .if_empty = OMITTED),
	MEMBER(status.lost_deletes, .key = "lost_deletes", .if_empty = OMITTED),
	MEMBER_OF(status.cluster, cluster_report, .key = "cluster", .if_empty = OMITTED),
	MEMBER(status.helm_release, .key = "helm_release", .if_empty = OMITTED));
#undef SELF
/* clang-format on */

json_t *server_lists_json(struct server_lists lists)
{
	json_t *out = json_array();
	array_each (list, lists) {
		const struct status_verdict *v = &list->status->verdict;
		struct server_list_document document = { .list = *list, .status = *list->status };
		if (verdict_word_color(v->word) == COLOR_RED) document.problems = v->lines;
		json_array_append_new(out, JSON_OF(server_list_document, &document));
	}
	return out;
}

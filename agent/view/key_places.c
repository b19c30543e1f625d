#include "agent/view/key_places.h"

#include <stdlib.h>

#include "common/base/memory.h"

struct walk {
	const struct sample_request *request;
	struct key_places *out;
	bool after_miss;
};

static void follow(struct walk w, const struct route_spec *s, struct slice key);

static const struct pool_spec *first_pool(const struct topology *t, const struct route_spec *s)
{
	const struct pool_spec *p = NULL;
	if (s->type == ROUTE_POOL) return s->text ? topology_pool(t, slice_of(s->text)) : NULL;
	for (uint32_t i = 0; i < s->count && !p; i++) p = first_pool(t, s->children[i].route);
	return p;
}

/* Above Redis a route hashes the part of a key that its first pool hashes. */
static struct slice hashed_part(struct walk w, const struct route_spec *s, struct slice key)
{
	const struct pool_spec *p = first_pool(w.request->topology, s);
	return p ? hash_cut_apply(key, &p->cut) : key;
}

static void follow_child(struct walk w, const struct route_spec *s, uint32_t i, struct slice key)
{
	follow(w, i < s->count ? s->children[i].route : NULL, key);
}

/* The child for `word`, else the one for all other cases, else s->count. */
static uint32_t child_for(const struct route_spec *s, struct slice word)
{
	uint32_t other = s->count;
	for (uint32_t i = 0; i < s->count; i++) {
		if (!s->children[i].when) other = i;
		else if (slice_eq(slice_of(s->children[i].when), word)) return i;
	}
	return other;
}

static uint32_t child_by_prefix(const struct route_spec *s, struct slice key)
{
	uint32_t best = s->count;
	size_t longest = 0;
	for (uint32_t i = 0; i < s->count; i++) {
		const struct slice prefix =
		    slice_of(s->children[i].when ? s->children[i].when : "");
		if (!slice_begins(key, prefix) || (best < s->count && prefix.n <= longest))
			continue;
		best = i;
		longest = prefix.n;
	}
	return best;
}

static uint32_t child_by_group(const struct route_spec *s, enum op_group group)
{
	static const char *const words[] = { [OP_GET_LIKE] = "get_like",
					     [OP_UPDATE_LIKE] = "update_like",
					     [OP_DELETE_LIKE] = "delete_like",
					     [OP_ARITHMETIC_LIKE] = "arithmetic_like",
					     [OP_NO_GROUP] = "" };
	return child_for(s, slice_of(words[group]));
}

/* The same host gets the same child as long as the number of children and the salt stay. */
static uint32_t child_by_lot(const struct route_spec *s, uint32_t lot)
{
	return s->count ? hash_spooky32(slice_of(s->text ? s->text : ""), lot) % s->count : 0;
}

static uint32_t child_by_time(struct walk w, const struct route_spec *s, struct slice key)
{
	const uint64_t start = s->numbers[MIGRATE_START_S],
		       interval = s->numbers[MIGRATE_INTERVAL_S];
	const uint32_t hash = hash_spooky32(hashed_part(w, s, key), 0);
	return w.request->time_s >= start + interval + hash % interval;
}

static void follow_renamed(struct walk w, const struct route_spec *s, struct slice key)
{
	struct scratch name = { 0 };
	route_modify_key(s, key, &name);
	follow_child(w, s, 0, scratch_slice(&name));
	scratch_fini(&name);
}

/* Reads go on to the other children after a miss; the rest goes to the first child. */
static void follow_in_turn(struct walk w, const struct route_spec *s, struct slice key)
{
	follow_child(w, s, 0, key);
	w.after_miss = true;
	for (uint32_t i = 1; i < s->count && w.request->group == OP_GET_LIKE; i++)
		follow_child(w, s, i, key);
}

static void follow_all(struct walk w, const struct route_spec *s, struct slice key)
{
	for (uint32_t i = 0; i < s->count; i++) follow_child(w, s, i, key);
}

static void arrive(struct walk w, const struct route_spec *s, struct slice key)
{
	struct key_places *out = w.out;
	const struct pool_spec *pool = first_pool(w.request->topology, s);
	out->fails |= !pool;
	if (!pool) return;
	out->items = xreallocarray(out->items, out->count + 1, sizeof(*out->items));
	out->items[out->count++] = (struct key_place){ pool, xstrndup(key.p, key.n), w.after_miss };
}

static void follow(struct walk w, const struct route_spec *s, struct slice key)
{
	const struct sample_request *r = w.request;
	const bool reads = r->group == OP_GET_LIKE;
	uint32_t child = 0;
	switch (s ? s->type : ROUTE_ERROR) {
	case ROUTE_POOL: arrive(w, s, key); return;
	case ROUTE_REGION: /* these six are for memcached only */
	case ROUTE_ALL_ASYNC:
	case ROUTE_KEEP_PREFIX:
	case ROUTE_KEY_SPLIT:
	case ROUTE_BIG_VALUE:
	case ROUTE_BY_SIZE:
	case ROUTE_ERROR: w.out->fails = true; return;
	case ROUTE_NULL:
	case ROUTE_DEV_NULL:
	case ROUTE_TYPE_MAX: return;
	case ROUTE_KEY: follow_renamed(w, s, key); return;
	case ROUTE_MISS_FAILOVER:
	case ROUTE_WARM_UP:
	case ROUTE_LEVELS: follow_in_turn(w, s, key); return;
	case ROUTE_ALL_SYNC:
	case ROUTE_ALL_FASTEST:
	case ROUTE_ALL_MAJORITY: follow_all(w, s, key); return;
	case ROUTE_ALL_INITIAL:
		if (reads) break;
		follow_all(w, s, key);
		return;
	case ROUTE_HASH:
		child = route_hash_choose(&s->hash, hashed_part(w, s, key), s->text);
		break;
	case ROUTE_RANDOM:
	case ROUTE_HOST_ID:
	case ROUTE_LATEST: child = child_by_lot(s, r->lot); break;
	case ROUTE_PREFIX: child = child_by_prefix(s, key); break;
	case ROUTE_OPERATION: child = child_for(s, slice_of(r->operation)); break;
	case ROUTE_GROUP: child = child_by_group(s, r->group); break;
	case ROUTE_MIGRATE: child = child_by_time(w, s, key); break;
	case ROUTE_SPOOL:
	case ROUTE_FAILOVER:
	case ROUTE_FAILOVER_EXPTIME:
	case ROUTE_EXPTIME:
	case ROUTE_SHADOW:
	case ROUTE_RATE_LIMIT:
	case ROUTE_TURNS:
	case ROUTE_SLOW_START:
	case ROUTE_LATENCY:
	case ROUTE_LOGGING: break;
	}
	follow_child(w, s, child, key);
}

void key_places_find(const struct route_spec *route, const struct sample_request *request,
		     struct slice key, struct key_places *out)
{
	*out = (struct key_places){ 0 };
	follow((struct walk){ .request = request, .out = out }, route, key);
}

const struct key_place *key_places_get(const struct key_places *all, const struct key_place *place)
{
	for (uint32_t i = 0; i < all->count; i++) {
		const struct key_place *p = &all->items[i];
		if (strcmp(p->pool->name, place->pool->name) == 0 &&
		    strcmp(p->key, place->key) == 0)
			return p;
	}
	return NULL;
}

void key_places_fini(struct key_places *p)
{
	for (uint32_t i = 0; i < p->count; i++) free(p->items[i].key);
	free(p->items);
	*p = (struct key_places){ 0 };
}

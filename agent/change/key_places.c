#include "agent/change/key_places.h"

#include <stdlib.h>

#include "common/base/memory.h"

struct walk {
	const struct sample_request *request;
	struct key_places *out;
	bool after_miss;
};

static void follow(struct walk w, const struct route_spec *s, struct slice key);

/* Returns the part of `key` that the route `s` hashes. With Redis, that part depends on the
 * settings of the route's first pool, such as the hash tag. */
static struct slice hashed_part(struct walk w, const struct route_spec *s, struct slice key)
{
	const struct pool_spec *p = route_spec_first_pool(w.request->topology, s);
	return p ? hash_cut_apply(key, &p->cut) : key;
}

static void follow_child(struct walk w, const struct route_spec *s, uint32_t i, struct slice key)
{
	follow(w, i < s->count ? s->children[i].route : NULL, key);
}

static uint32_t child_by_group(const struct route_spec *s, enum op_group group)
{
	static const char *const words[] = { [OP_GET_LIKE] = "get_like",
					     [OP_UPDATE_LIKE] = "update_like",
					     [OP_DELETE_LIKE] = "delete_like",
					     [OP_ARITHMETIC_LIKE] = "arithmetic_like",
					     [OP_NO_GROUP] = "" };
	return route_child_by_word(s, words[group]);
}

/* Simulate a route that chooses its child by the client's host. `lot` stands for the host. A host
 * gets the same child as long as the salt and the number of children stay the same. */
static uint32_t child_by_lot(const struct route_spec *s, uint32_t lot)
{
	const char *salt = route_option_text(s, "salt");
	return s->count ? hash_spooky32(slice_of(salt ? salt : ""), lot) % s->count : 0;
}

static void follow_renamed(struct walk w, const struct route_spec *s, struct slice key)
{
	struct scratch name = { 0 };
	route_modify_key(s, key, &name);
	follow_child(w, s, 0, scratch_slice(&name));
	scratch_fini(&name);
}

/* Reads continue to the other children after a miss; other requests go only to the first child. */
static void follow_in_turn(struct walk w, const struct route_spec *s, struct slice key)
{
	follow_child(w, s, 0, key);
	w.after_miss = true;
	for (uint32_t i = 1; i < s->count && w.request->group == OP_GET_LIKE; i++)
		follow_child(w, s, i, key);
}

static void follow_all(struct walk w, const struct route_spec *s, struct slice key)
{
	for (uint32_t i = 0; i < s->count; i++) {
		/* Skip a rack that is being filled, because no read goes there. */
		const struct pool_spec *rack =
		    s->type == ROUTE_RACKS
			? route_spec_first_pool(w.request->topology, s->children[i].route)
			: NULL;
		if (!rack || !rack->filling) follow_child(w, s, i, key);
	}
}

static void arrive(struct walk w, const struct route_spec *s, struct slice key)
{
	struct key_places *out = w.out;
	const struct pool_spec *pool = route_spec_first_pool(w.request->topology, s);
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
	const struct route_rule *rule = s ? &route_rules[s->type] : NULL;
	if (!rule || rule->memcached_only) {
		w.out->fails = true;
		return;
	}
	switch (rule->spread) {
	case SPREAD_POOL: arrive(w, s, key); return;
	case SPREAD_ERROR: w.out->fails = true; return;
	case SPREAD_NOWHERE: return;
	case SPREAD_RENAMED: follow_renamed(w, s, key); return;
	case SPREAD_AFTER_MISS: follow_in_turn(w, s, key); return;
	case SPREAD_ALL: follow_all(w, s, key); return;
	case SPREAD_WRITES_TO_ALL:
		if (reads) break;
		follow_all(w, s, key);
		return;
	case SPREAD_BY_HASH:
		child = route_hash_choose(&s->options.hash.function, hashed_part(w, s, key),
					  s->options.hash.salt);
		break;
	case SPREAD_BY_LOT: child = child_by_lot(s, r->lot); break;
	case SPREAD_BY_PREFIX: child = route_child_by_prefix(s, key); break;
	case SPREAD_BY_OPERATION: child = route_child_by_word(s, r->operation); break;
	case SPREAD_BY_GROUP: child = child_by_group(s, r->group); break;
	case SPREAD_BY_TIME:
		child = route_has_migrated(s, hashed_part(w, s, key), r->time_s);
		break;
	case SPREAD_FIRST_CHILD: break;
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

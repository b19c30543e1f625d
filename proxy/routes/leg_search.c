/* Finds the path (the "way") of each key through a route tree. */
#include "proxy/routes/leg_search.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/cluster.h"
#include "proxy/routes/legs.h"
#include "proxy/routes/pool.h"

/* `count` keys that have reached the same route. Key i is keys[i * step], and out[i] gets its
 * target. */
struct key_set {
	const struct slice *keys;
	uint32_t step, count;
	const struct route **out;
	bool is_in_leg; /* a handle above wants these keys grouped by server */
};

/* A handle's choice for a key is one of these:
 * - The index of a child. The key goes to that child, and the handle is not involved any more.
 * - The index of a child, plus IN_LEG. The key goes to that child, but each request to a server
 *   below that child must still pass through the handle, for example so that the handle can fail
 *   over.
 * - STAYS. The search ends at this handle, which decides later what to do with the key. */
enum { IN_LEG = 1 << 16, STAYS = 2 << 16 };

static void search(const struct route *r, struct ask *ask, const struct key_set *set);

static struct slice key_at(const struct key_set *set, uint32_t i)
{
	return set->keys[(size_t)i * set->step];
}

static void give_all(const struct key_set *set, const struct route *to)
{
	for (uint32_t i = 0; i < set->count; i++) set->out[i] = to;
}

/* Returns the handle's choice for ask->key. If the handle renames the key, ask->key is set to the
 * name that the child will see. */
static inline uint32_t choose(const struct tree_route *t, struct ask *ask, bool takes_legs)
{
	const uint32_t child = t->choose(t, ask);
	if (child < t->count) return child;
	if (child != SEES_ITSELF || !takes_legs || !t->type->leg_child) return STAYS;
	struct slice key;
	const uint32_t first = t->type->leg_child(t, ask, &key);
	if (first == t->count) return STAYS;
	ask->key = key;
	return first | IN_LEG;
}

/* --- pools ----------------------------------------------------------------------------------- */

static void search_pool(const struct route *pool, const struct ask *ask, const struct key_set *set)
{
	struct core *core = ask->view->core;
	const bool is_plain_read = route_is_hash(pool) && legs_is_split_read(ask->info);
	const struct command keys = {
		.info = ask->info, .argv = set->keys, .key_step = set->step, .key_count = set->count
	};
	if (pool->pool->codec->protocol == PROTOCOL_REDIS && !set->is_in_leg && !is_plain_read)
		give_all(set, legs_of_pool(core, pool));
	else if (route_is_hash(pool)) pool->type->locate_keys(pool, &keys, ask->view, set->out);
	else if (pool == pool->pool->slots_route)
		for (uint32_t i = 0; i < set->count; i++)
			set->out[i] = route_cluster_shard(pool, key_at(set, i));
	else
		for (uint32_t i = 0; i < set->count; i++)
			set->out[i] = route_locate(pool, key_at(set, i), &core->rng);
}

/* --- handles that get one request for each server --------------------------------------------- */

/* The search first finds a key's target below a handle, for example server A. It then computes the
 * key's target at the handle, for example the leg through that handle to server A. Many keys share
 * a server, so a small cache maps the first target (`below`) to the second (`result`). */
enum { KNOWN_WAYS = 64 };

struct known_way {
	const struct route *below, *result;
};

static struct known_way *known_way_of(struct known_way *known, const struct route *below)
{
	return &known[(uintptr_t)below / sizeof(void *) % KNOWN_WAYS];
}

/* The search below child number `child` of the handle `t` has ended, and set->out has the targets
 * found there. But the requests must also pass through `t`, so wrap each target in a leg. For
 * example, "server A" becomes "through `t` to server A". */
static void put_into_legs(const struct tree_route *t, uint32_t child, const struct ask *ask,
			  const struct key_set *set)
{
	struct known_way known[KNOWN_WAYS] = { 0 };
	for (const struct route **out = set->out, **end = out + set->count; out < end; out++) {
		struct known_way *way = known_way_of(known, *out);
		if (way->below != *out)
			*way = (struct known_way){ *out,
						   legs_through(ask->view->core, t, child, *out) };
		*out = way->result;
	}
}

/* A helper of search_first_child(). `t` is a failover handle. Its first child, t->to[0], would send
 * ask->key to the target `below`, for example server A. If server A is up, `t` normally makes the
 * same choice for all keys of A. This function then returns the target of all those keys: either A
 * itself, or the leg through `t` to A. It returns NULL if `t` must be asked about each key, for
 * example because A is down. */
static const struct route *shared_way(const struct tree_route *t, struct ask *ask,
				      const struct route *below)
{
	if (!legs_lead_to_living(below, ask->view)) return NULL;
	const uint32_t choice = choose(t, ask, true);
	if (choice == 0) return below;
	return choice == IN_LEG ? legs_through(ask->view->core, t, 0, below) : NULL;
}

/* Search below a failover handle. Such a handle sends a key to its first child, t->to[0], as long
 * as the key's server below that child is up. So we begin by finding each key's server below the
 * first child. Keys that share a healthy server take the same path, so the handle is asked about
 * only one of those keys. If a server is down, the handle is asked about each of that server's
 * keys. */
static void search_first_child(const struct tree_route *t, struct ask *ask,
			       const struct key_set *set)
{
	struct known_way known[KNOWN_WAYS] = { 0 };
	struct key_set below = *set;
	below.is_in_leg = true;
	search(t->to[0], ask, &below);
	for (uint32_t i = 0; i < below.count; i++) {
		struct known_way *way = known_way_of(known, below.out[i]);
		if (way->below == below.out[i] && way->result) {
			below.out[i] = way->result;
			continue;
		}
		ask->key = key_at(set, i);
		*way = (struct known_way){ below.out[i], shared_way(t, ask, below.out[i]) };
		below.out[i] = way->result ? way->result : legs_find(&t->base, ask, set->is_in_leg);
	}
}

/* --- handles that choose --------------------------------------------------------------------- */

/* Continue the search for the keys in `set`. The handle `t` has made `choice` for all of them. */
static void follow(const struct tree_route *t, uint32_t choice, struct ask *ask, struct key_set set)
{
	if (choice == STAYS && t->type->prefers_one_group && !set.is_in_leg) {
		ask->key = key_at(&set, 0);
		give_all(&set, legs_find(&t->base, ask, false));
	} else if (choice == STAYS && t->type->leg_group) {
		for (uint32_t i = 0; i < set.count; i++) {
			ask->key = key_at(&set, i);
			set.out[i] = legs_find(&t->base, ask, set.is_in_leg);
		}
	} else if (choice == STAYS) {
		give_all(&set, &t->base);
	} else {
		set.is_in_leg |= (choice & IN_LEG) != 0;
		search(t->to[choice % IN_LEG], ask, &set);
		if (choice & IN_LEG) put_into_legs(t, choice % IN_LEG, ask, &set);
	}
}

/* Maps a choice to a number from 0 to 2 * t->count. */
static uint32_t rank_of(const struct tree_route *t, uint32_t choice)
{
	return choice / IN_LEG * t->count + choice % IN_LEG;
}

/* Group the keys by their choices with a counting sort, and call follow() for each group. */
static void follow_each(const struct tree_route *t, const uint32_t *choices, struct ask *ask,
			const struct key_set *set)
{
	const uint32_t count = set->count, ranks = 2 * t->count + 1;
	uint32_t *starts = xcalloc(ranks + 1 + (size_t)count, sizeof(*starts));
	uint32_t *places = starts + ranks + 1; /* the index in `set` of each sorted key */
	struct slice *keys = xreallocarray(NULL, count, sizeof(*keys));
	const struct route **out = xreallocarray(NULL, count, sizeof(const struct route *));
	for (uint32_t i = 0; i < count; i++) starts[rank_of(t, choices[i]) + 1]++;
	for (uint32_t rank = 0; rank < ranks; rank++) starts[rank + 1] += starts[rank];
	for (uint32_t i = 0; i < count; i++) {
		const uint32_t at = starts[rank_of(t, choices[i])]++;
		places[at] = i;
		keys[at] = set->keys[i];
	}
	/* starts[rank] now points to the end of that rank's keys. */
	for (uint32_t at = 0, end; at < count; at = end) {
		const uint32_t choice = choices[places[at]];
		end = starts[rank_of(t, choice)];
		follow(t, choice, ask,
		       (struct key_set){ keys + at, 1, end - at, out + at, set->is_in_leg });
	}
	for (uint32_t at = 0; at < count; at++) set->out[places[at]] = out[at];
	free(out);
	free(keys);
	free(starts);
}

static void search_by_keys(const struct tree_route *t, struct ask *ask, const struct key_set *set,
			   bool takes_legs)
{
	const struct key_set all = *set;
	struct slice *keys = xreallocarray(NULL, all.count, sizeof(*keys) + sizeof(uint32_t));
	uint32_t *choices = (uint32_t *)(keys + all.count), in_any = 0, in_all = UINT32_MAX;
	for (uint32_t i = 0; i < all.count; i++) {
		ask->key = key_at(&all, i);
		const uint32_t choice = choose(t, ask, takes_legs);
		keys[i] = ask->key;
		choices[i] = choice;
		in_any |= choice;
		in_all &= choice;
	}
	const struct key_set below = { keys, 1, all.count, all.out, all.is_in_leg };
	if (in_any == in_all) follow(t, in_any, ask, below);
	else follow_each(t, choices, ask, &below);
	free(keys);
}

static bool is_same_for_all(const struct tree_route *t, const struct key_set *set)
{
	if (t->type->key_use == KEY_USE_NONE) return true;
	return t->type->takes_alike && t->type->takes_alike(t, set->keys, set->step, set->count);
}

static void search(const struct route *r, struct ask *ask, const struct key_set *set)
{
	const struct tree_route *t = tree_of(r);
	if (!t) {
		search_pool(r, ask, set);
		return;
	}
	const bool takes_legs = set->is_in_leg || legs_are_wanted(t, ask->info);
	if (t->type->key_use == KEY_USE_FIRST_SERVER && takes_legs &&
	    legs_is_split_read(ask->info)) {
		search_first_child(t, ask, set);
	} else if (is_same_for_all(t, set)) {
		ask->key = key_at(set, 0);
		follow(t, choose(t, ask, takes_legs), ask, *set);
	} else {
		search_by_keys(t, ask, set, takes_legs);
	}
}

void leg_search(const struct route *r, const struct command *cmd, const struct snapshot_view *view,
		const struct route **out)
{
	const bool is_redis = tree_is_redis(tree_of(r));
	struct ask ask = { .info = cmd->info,
			   .head = cmd->head,
			   .view = view,
			   .lot = is_redis ? core_random(view->core) : 0 };
	const struct key_set set = { cmd->argv + cmd->first_key, cmd->key_step, cmd->key_count, out,
				     false };
	legs_begin(view->core);
	search(r, &ask, &set);
}

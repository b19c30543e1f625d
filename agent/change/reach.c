#include "agent/change/reach.h"

#include <stdlib.h>

#include "agent/change/key_places.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"

enum {
	PLAIN_SAMPLES = 5000,
	/* Each family with a stem or infix gets an equal share of PLAIN_SAMPLES, plus this many
	 * samples. */
	FAMILY_SAMPLES_MIN = 8,
};

/* A "way in": the route that a client's requests take, and the prefix that is added to their keys.
 * It describes the state either before or after the change. */
struct way_in {
	const struct topology *topology;
	const struct route_spec *route; /* NULL: the requests fail */
	const char *prefix;		/* the key prefix of the client's database */
};

struct comparison {
	struct way_in from, to;
	const bool *stores;
	/* {NAME: enum op_group} of the operations to try; the first is a read */
	json_t *operations;
	json_t *words;	  /* a set: the operations that the routes name */
	json_t *stems;	  /* a set: key prefixes that the routes look at */
	json_t *replaced; /* a set: prefixes that a route strips */
	/* A set of the pools' infixes. In a hash tag, '\n' is a placeholder for the sample's
	 * number. */
	json_t *infixes;
	bool migrates;
	/* For each pool of `from`: how many samples of the current family the pool has before the
	 * change, and how many of those the change loses. */
	uint32_t *had, *lost;
};

static uint32_t pool_index(const struct comparison *c, const struct pool_spec *pool)
{
	return (uint32_t)(pool - c->from.topology->pools);
}

static bool is_stored(const struct comparison *c, const struct key_place *old)
{
	return c->stores[pool_index(c, old->pool)];
}

/* --- one key ------------------------------------------------------------------------------- */

static void places_of(const struct way_in *s, struct sample_request request, const char *key,
		      struct key_places *out)
{
	char *name = xasprintf("%s%s", s->prefix, key);
	request.topology = s->topology;
	key_places_find(s->route, &request, slice_of(name), out);
	free(name);
}

/* True if a read still finds a key that is stored at the place `old`. `before` and `after` are the
 * places that the read reaches before and after the change. The read must still reach `old` or an
 * equivalent place, and no new place may answer "no such key" first. Places are equivalent if any
 * one of them could answer the read before the change, as racks can. */
static bool read_finds(const struct key_place *old, const struct key_places *before,
		       const struct key_places *after)
{
	const struct key_place *same = key_places_get(after, old);
	if (same && same->after_miss) return true;
	if (!same && old->after_miss) return false;
	bool answered = false;
	for (uint32_t i = 0; i < after->count; i++) {
		const struct key_place *p = &after->items[i];
		if (p->after_miss) continue;
		const struct key_place *was = key_places_get(before, p);
		if (!was || (was->after_miss && p != same)) return false;
		answered = true;
	}
	return answered;
}

/* Before the change, a write of the key reached the place `old`, and reads of the key reached the
 * places in `read`. After the change, the write reaches the places in `after`. Returns true in the
 * three cases in which the change is harmless:
 * - The write still reaches `old`.
 * - The write fails and reaches no place, so the client sees an error.
 * - The write still reaches some place, and reads never reached `old`. No client then depends on
 *   what is written to `old`. */
static bool write_arrives(const struct key_place *old, const struct key_places *read,
			  const struct key_places *after)
{
	if (key_places_get(after, old) || (after->fails && after->count == 0)) return true;
	return read->count > 0 && !key_places_get(read, old) && after->count > 0;
}

/* Returns the storage pool in which the key becomes unreachable for some operation, or NULL. The
 * old routes are simulated at the Unix time `from_s`, and the new ones at `to_s`. *home_out gets a
 * storage pool that has the key, if there is one. */
static const struct pool_spec *key_lost_at(const struct comparison *c, const char *key,
					   uint32_t lot, uint64_t from_s, uint64_t to_s,
					   const struct pool_spec **home_out)
{
	const struct pool_spec *lost = NULL;
	struct key_places read = { 0 };
	const char *operation;
	json_t *group;
	json_object_foreach (c->operations, operation, group) {
		struct key_places before, after;
		struct sample_request r = { .operation = operation,
					    .group = (enum op_group)json_integer_value(group),
					    .lot = lot,
					    .time_s = from_s };
		places_of(&c->from, r, key, &before);
		r.time_s = to_s;
		places_of(&c->to, r, key, &after);
		for (uint32_t i = 0; i < before.count && !lost; i++) {
			const struct key_place *old = &before.items[i];
			if (!is_stored(c, old)) continue;
			if (!*home_out) *home_out = old->pool;
			if (r.group == OP_GET_LIKE ? !read_finds(old, &before, &after)
						   : !write_arrives(old, &read, &after))
				lost = *home_out = old->pool;
		}
		key_places_fini(&after);
		if (r.group == OP_GET_LIKE && read.count == 0) read = before;
		else key_places_fini(&before);
		if (lost) break;
	}
	key_places_fini(&read);
	return lost;
}

/* True if the change loses this key. A MigrateRoute switches to another child at a set time, so a
 * key may be reachable today and unreachable later. That counts as a loss too, unless the old
 * routes would eventually lose the key as well. */
static bool key_is_lost(struct comparison *c, const char *key, uint32_t lot)
{
	const uint64_t now = clock_wall_us() / 1000000, end = UINT64_MAX;
	const struct pool_spec *home = NULL, *lost = key_lost_at(c, key, lot, now, now, &home);
	if (!lost && c->migrates && key_lost_at(c, key, lot, end, end, &home))
		lost = key_lost_at(c, key, lot, now, end, &home);
	if (home) c->had[pool_index(c, home)]++;
	if (lost) c->lost[pool_index(c, lost)]++;
	return lost != NULL;
}

/* --- which keys and operations to try ------------------------------------------------------ */

static void set_add(json_t *set, const char *text)
{
	if (text) json_object_set_new_nocheck(set, text, json_true());
}

static void record_hash_cut(struct comparison *c, const struct hash_cut *cut)
{
	const char tag[] = { cut->tag[0], '\n', cut->tag[1], '\0' };
	if (cut->tag[0]) set_add(c->infixes, tag);
	if (cut->stop[0]) set_add(c->infixes, cut->stop);
	if (cut->skips_prefix) set_add(c->stems, "/region/cluster/");
}

static void record_route(struct comparison *c, const struct topology *t, const struct route_spec *s)
{
	if (!s) return;
	const enum route_spread spread = route_rules[s->type].spread;
	const struct pool_spec *pool = spread == SPREAD_POOL ? route_spec_first_pool(t, s) : NULL;
	if (pool) record_hash_cut(c, &pool->cut);
	c->migrates |= spread == SPREAD_BY_TIME;
	if (spread == SPREAD_RENAMED) {
		set_add(c->stems, s->options.key.prefix);
		set_add(c->replaced, s->options.key.replaced);
	}
	for (uint32_t i = 0; i < s->count; i++) {
		const char *when = s->children[i].when;
		if (spread == SPREAD_BY_OPERATION) set_add(c->words, when);
		if (spread == SPREAD_BY_PREFIX) set_add(c->stems, when);
		record_route(c, t, s->children[i].route);
	}
}

/* A route may rename a key before a later route tests it. Add the stems with which a client's key
 * must begin, so that the renamed key passes that test. For example:
 * - One route prepends "a:", and a later route tests for "a:b:". Add "b:".
 * - One route strips "a:", and a later route tests for "b:". Add "a:b:". */
static void combine_stems(struct comparison *c)
{
	json_t *stems = json_copy(c->stems), *unused, *also_unused;
	const char *stem, *other;
	json_object_foreach (stems, stem, unused) {
		if (slice_begins(slice_of(stem), slice_of(c->from.prefix)))
			set_add(c->stems, stem + strlen(c->from.prefix));
		json_object_foreach (stems, other, also_unused)
			if (slice_begins(slice_of(stem), slice_of(other)))
				set_add(c->stems, stem + strlen(other));
		json_object_foreach (c->replaced, other, also_unused) {
			char *both = xasprintf("%s%s", other, stem);
			set_add(c->stems, both);
			free(both);
		}
	}
	json_decref(stems);
}

/* Choose the operations to try: each operation that a route names, and one more from each group of
 * operations (enum op_group). Use Redis commands, because only Redis can be a storage pool. */
static void choose_operations(struct comparison *c)
{
	const struct codec *codec = &codec_resp;
	json_object_set_new(c->operations, "get", json_integer(OP_GET_LIKE));
	unsigned groups = json_object_get(c->words, "get") ? 0 : 1u << OP_GET_LIKE;
	for (uint32_t id = 0; id < codec->op_count; id++) {
		const struct op_info *info = codec->op(id);
		const enum op_group group = codec->group(info);
		const bool named = json_object_get(c->words, info->name) != NULL;
		if (group == OP_NO_GROUP || (!named && groups >> group & 1)) continue;
		if (!named) groups |= 1u << group;
		json_object_set_new(c->operations, info->name, json_integer(group));
	}
}

/* --- one way in ---------------------------------------------------------------------------- */

static char *sample_key(const char *stem, const char *infix, uint32_t i)
{
	const int before = (int)strcspn(infix, "\n");
	if (!infix[0]) return xasprintf("%skey-%u", stem, i);
	if (!infix[before]) return xasprintf("%skey-%u%s%u", stem, i, infix, i);
	return xasprintf("%skey-%.*s%u%s", stem, before, infix, i, infix + before + 1);
}

/* Try `samples` keys of one family. Returns true, and fills in *out, if any of them is lost. */
static bool try_family(struct comparison *c, const char *stem, const char *infix, uint32_t samples,
		       struct reach_loss *out)
{
	const uint32_t pools = c->from.topology->pool_count;
	uint32_t lost = 0;
	memset(c->had, 0, pools * sizeof(*c->had));
	memset(c->lost, 0, pools * sizeof(*c->lost));
	for (uint32_t i = 0; i < samples; i++) {
		char *key = sample_key(stem, infix, i);
		if (key_is_lost(c, key, i) && lost++ == 0 && (stem[0] || infix[0]))
			out->example = xstrdup(key);
		free(key);
	}
	if (lost == 0) return false;
	out->percent = lost * 100.0 / samples;
	out->is_part = out->example || c->from.prefix[0];
	out->shares = xcalloc(pools, sizeof(*out->shares));
	for (uint32_t i = 0; i < pools; i++)
		if (c->lost[i] > 0) out->shares[i] = (double)c->lost[i] / c->had[i];
	return true;
}

/* Stops at the first family that loses keys. Plain keys come first. */
static bool try_families(struct comparison *c, struct reach_loss *out)
{
	const size_t families = json_object_size(c->stems) * json_object_size(c->infixes);
	const uint32_t samples = (uint32_t)(PLAIN_SAMPLES / families) + FAMILY_SAMPLES_MIN;
	const char *stem, *infix;
	json_t *unused, *also_unused;
	json_object_foreach (c->stems, stem, unused)
		json_object_foreach (c->infixes, infix, also_unused)
			if (try_family(c, stem, infix,
				       stem[0] || infix[0] ? samples : PLAIN_SAMPLES, out))
				return true;
	return false;
}

static bool leads_to_store(const struct comparison *c, const struct route_spec *s)
{
	const struct pool_spec *p =
	    s->type == ROUTE_POOL && s->options.pool.name
		? topology_pool(c->from.topology, slice_of(s->options.pool.name))
		: NULL;
	bool found = p && c->stores[pool_index(c, p)];
	for (uint32_t i = 0; i < s->count && !found; i++)
		found = leads_to_store(c, s->children[i].route);
	return found;
}

static bool is_same_pool(struct way_in from, struct way_in to)
{
	return from.route->type == ROUTE_POOL && to.route && to.route->type == ROUTE_POOL &&
	       to.route->options.pool.name &&
	       strcmp(from.route->options.pool.name, to.route->options.pool.name) == 0 &&
	       strcmp(from.prefix, to.prefix) == 0;
}

static void compare_sides(const char *entry, struct way_in from, const bool *stores,
			  struct way_in to, struct reach *out)
{
	struct comparison c = { .from = from, .to = to, .stores = stores };
	struct reach_loss loss = { 0 };
	if (!leads_to_store(&c, from.route) || is_same_pool(from, to)) return;
	json_t **sets[] = { &c.operations, &c.words, &c.stems, &c.replaced, &c.infixes };
	for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) *sets[i] = json_object();
	c.had = xcalloc(from.topology->pool_count, sizeof(*c.had));
	c.lost = xcalloc(from.topology->pool_count, sizeof(*c.lost));
	set_add(c.stems, "");
	set_add(c.infixes, "");
	record_route(&c, from.topology, from.route);
	record_route(&c, to.topology, to.route);
	combine_stems(&c);
	choose_operations(&c);
	if (try_families(&c, &loss)) {
		loss.entry = xstrdup(entry);
		out->losses = xreallocarray(out->losses, out->count + 1, sizeof(*out->losses));
		out->losses[out->count++] = loss;
	}
	for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) json_decref(*sets[i]);
	free(c.had);
	free(c.lost);
}

/* --- pools, routes and their databases ----------------------------------------------------- */

static const struct database_spec *find_database(const struct pool_spec *p, uint32_t number)
{
	for (uint32_t i = 0; p && i < p->database_count; i++)
		if (p->databases[i].number == number) return &p->databases[i];
	return NULL;
}

/* Returns the way in for a client that has selected the database `d`. `room` is a buffer for a
 * route; the result may point to it. */
static struct way_in select_database(struct way_in s, const struct database_spec *d,
				     struct route_spec *room)
{
	*room = (struct route_spec){ .type = ROUTE_POOL, .options.pool.name = d ? d->pool : NULL };
	if (!d) s.route = NULL;
	else if (d->pool) s.route = room;
	else s.prefix = d->prefix;
	return s;
}

/* Compare the way in for each database. The clients of a route can select the databases of the
 * route's first pool. The arguments `was` and `is` give that pool before and after the change. */
static void compare_databases(const char *entry, struct way_in from, const struct pool_spec *was,
			      const bool *stores, struct way_in to, const struct pool_spec *is,
			      struct reach *out)
{
	for (uint32_t i = 0; i < was->database_count; i++) {
		const struct database_spec *d = &was->databases[i];
		struct route_spec rooms[2];
		char *name = xasprintf("%s, database %u", entry, d->number);
		compare_sides(name, select_database(from, d, &rooms[0]), stores,
			      select_database(to, find_database(is, d->number), &rooms[1]), out);
		free(name);
	}
}

static void compare_pool(const struct topology *from, const bool *stores, const struct topology *to,
			 const struct pool_spec *was, struct reach *out)
{
	const struct route_spec route = { .type = ROUTE_POOL, .options.pool.name = was->name };
	char *entry = xasprintf("pool %s", was->name);
	compare_databases(entry, (struct way_in){ from, &route, "" }, was, stores,
			  (struct way_in){ to, &route, "" }, topology_pool(to, slice_of(was->name)),
			  out);
	free(entry);
}

static void compare_route(const struct topology *from, const bool *stores,
			  const struct topology *to, const char *name, struct reach *out)
{
	const struct pool_spec *was = route_first_pool(from, name);
	if (!was) return;
	const struct pool_spec *is = route_first_pool(to, name);
	struct route_spec *old = route_spec_get(from, name);
	struct route_spec *new = is ? route_spec_get(to, name) : NULL;
	const struct way_in before = { from, old, "" }, after = { to, new, "" };
	const uint32_t count = out->count;
	char *entry = xasprintf("route %s", name);
	compare_sides(entry, before, stores, after, out);
	if (out->count == count) compare_databases(entry, before, was, stores, after, is, out);
	free(entry);
	route_spec_free(&old);
	route_spec_free(&new);
}

void reach_compare(const struct topology *from, const bool *stores, const struct topology *to,
		   struct reach *out)
{
	const char *name;
	json_t *unused;
	bool has_stores = false;
	*out = (struct reach){ 0 };
	for (uint32_t i = 0; i < from->pool_count; i++) has_stores |= stores[i];
	if (!has_stores) return;
	for (uint32_t i = 0; i < from->pool_count; i++)
		compare_pool(from, stores, to, &from->pools[i], out);
	json_object_foreach (from->routes, name, unused) compare_route(from, stores, to, name, out);
}

void reach_fini(struct reach *r)
{
	for (uint32_t i = 0; i < r->count; i++) {
		free(r->losses[i].entry);
		free(r->losses[i].example);
		free(r->losses[i].shares);
	}
	free(r->losses);
	*r = (struct reach){ 0 };
}

static bool same_text(const char *a, const char *b)
{
	return a && b ? strcmp(a, b) == 0 : a == b;
}

bool reach_depends_on(const struct pool_spec *from, const struct pool_spec *to)
{
	for (uint32_t i = 0; i < from->database_count; i++) {
		const struct database_spec *was = &from->databases[i];
		const struct database_spec *is = find_database(to, was->number);
		if (!is || !same_text(was->pool, is->pool) || !same_text(was->prefix, is->prefix))
			return true;
	}
	return from->protocol != to->protocol || from->cut.tag[0] != to->cut.tag[0] ||
	       from->cut.tag[1] != to->cut.tag[1] || strcmp(from->cut.stop, to->cut.stop) != 0 ||
	       from->cut.skips_prefix != to->cut.skips_prefix;
}

void reach_loss_text(const struct reach_loss *loss, struct scratch *out)
{
	scratch_printf(out, "%s: %.2f %% of the keys", loss->entry, loss->percent);
	if (!loss->example) return;
	scratch_printf(out, " like '");
	scratch_put_printable(out, slice_of(loss->example), 60);
	scratch_printf(out, "'");
}

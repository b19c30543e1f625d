/* Creates the healers and updates them for each new view. */
#include "proxy/routes/heal/healers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proxy/routes/heal/heal_batch.h"
#include "proxy/routes/heal/heal_crash.h"
#include "proxy/routes/heal/heal_journal.h"
#include "proxy/routes/heal/heal_missed.h"
#include "proxy/routes/heal/heal_in_flight.h"
#include "proxy/routes/heal/heal_memory.h"
#include "proxy/routes/heal/heal_hints.h"
#include "proxy/routes/heal/heal_poll.h"
#include "proxy/routes/heal/heal_walk.h"

enum { CRASH_SCAN_TICKS = 5 * HEAL_TICKS_PER_S };

/* --- the timer ------------------------------------------------------------------------------- */

static void free_left_servers(struct healer *h)
{
	for (struct heal_server **at = &h->servers, *s; (s = *at) != NULL;) {
		if (s->dest != NULL || s->users > 0) {
			at = &s->next;
			continue;
		}
		*at = s->next;
		hints_drop(s);
		board_leave(h->core->heal.board, s->entry);
		heal_facts_set_list(&s->facts, NULL);
		RACKS_FOREACH (rack, h->all) free(s->flags[rack]);
		free(s->flag_before_fill);
		free(s->name);
		free(s);
	}
}

static void healer_on_tick(struct healer *h)
{
	missed_on_tick(h);
	polls_on_tick(h);
	in_flight_on_tick(h);
	hints_flush(h);
	batches_on_tick(h);
	if (h->core->index == 0) {
		if (h->ticks % CRASH_SCAN_TICKS == 0) crashes_scan(h);
		walks_on_tick(h);
		memory_save(h);
	}
	h->ticks++;
}

/* During shutdown, fail the writes that wait for silent servers, while there is still time to save
 * their hints. */
static void stop_waiting(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && s->facts.is_away) dest_fail_all(s->dest, ERR_TIMEOUT);
}

static void on_tick(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct core *core = owner;
	for (struct healer *h = core->heal.healers; h != NULL; h = h->next) {
		if (h->is_in_use) healer_on_tick(h);
		if (core->heal.wait_until_us != 0 && core->heal.wait_until_us <= core_now(core))
			stop_waiting(h);
		free_left_servers(h);
	}
	missed_update_wary(core);
	io_timer_set(&core->heal.tick, HEAL_TICK_US);
}

/* --- which racks belong together ------------------------------------------------------------- */

static const char *name_of(const struct route *pool)
{
	return pool->pool->spec->name;
}

static uint32_t count_shared(const struct heal_route *a, const struct heal_route *b)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < a->count; i++)
		for (uint32_t k = 0; k < b->count; k++) count += a->pools[i] == b->pools[k];
	return count;
}

/* True if `r` is the widest route of its group: any other route that shares a pool with `r` uses
 * only pools of `r`. Only the widest route gets a healer. If two routes overlapped partly, the
 * shared pool would be a replica in two different groups, and a hint about it would not say which
 * group it means. */
static bool is_widest(const struct heal_route *r, const struct core_heal *heal)
{
	for (const struct heal_route *o = heal->routes; o < heal->routes + heal->route_count; o++)
		if (count_shared(r, o) != 0 && count_shared(r, o) != o->count) return false;
	return true;
}

/* Returns h->rack_count if the healer has no rack of that name. */
static uint32_t rack_named(const struct healer *h, const char *name)
{
	uint32_t rack = 0;
	while (rack < h->rack_count && strcmp(h->racks[rack].name, name) != 0) rack++;
	return rack;
}

static bool has_racks_of(const struct healer *h, const struct heal_route *r)
{
	for (uint32_t i = 0; i < r->count; i++)
		if (rack_named(h, name_of(r->pools[i])) == h->rack_count) return false;
	return true;
}

static int compare_racks(const void *a, const void *b)
{
	return strcmp(((const struct heal_rack *)a)->name, ((const struct heal_rack *)b)->name);
}

static struct healer *healer_of(struct core *core, const struct heal_route *r)
{
	struct healer *h = core->heal.healers;
	uint64_t id;
	while (h != NULL && (h->rack_count != r->count || !has_racks_of(h, r))) h = h->next;
	if (h != NULL) return h;
	h = xcalloc(1, sizeof(*h));
	h->core = core;
	h->next = core->heal.healers;
	core->heal.healers = h;
	h->rack_count = r->count;
	for (uint32_t i = 0; i < r->count; i++) {
		h->racks[i].name = xstrdup(name_of(r->pools[i]));
		h->all |= rack_bit(i);
	}
	qsort(h->racks, h->rack_count, sizeof(h->racks[0]), compare_racks);
	random_bytes(&id, sizeof(id));
	snprintf(h->worker, sizeof(h->worker), "%016" PRIx64, id);
	TAILQ_INIT(&h->young_writes);
	TAILQ_INIT(&h->late_writes);
	TAILQ_INIT(&h->batches);
	hints_init(h);
	return h;
}

/* The server's id on the board, where workers share what they know about servers (heal_board.h).
 * The board has bit masks of racks, whose meaning depends on the healer's list of racks. So healers
 * with different racks must not share an entry, and the id includes the names of all racks. */
static uint64_t board_id(const struct healer *h, uint32_t rack, const char *name)
{
	uint64_t id = key_table_digest(slice_of(name)) + rack;
	RACKS_FOREACH (other, h->all)
		id = 31 * id + key_table_digest(slice_of(h->racks[other].name));
	return id;
}

/* Find or create the state of a server. Servers are identified by their name in the ring. So if a
 * server is replaced by another one with the same name, healing treats that as a restart. */
static struct heal_server *server_of(struct healer *h, uint32_t rack, struct dest *d,
				     const char *name)
{
	struct heal_server *s = h->servers;
	while (s != NULL && (s->rack != rack || strcmp(s->name, name) != 0)) s = s->next;
	if (s == NULL) {
		s = xcalloc(1, sizeof(*s));
		*s = (struct heal_server){ .next = h->servers,
					   .healer = h,
					   .name = xstrdup(name),
					   .rack = rack,
					   .entry = board_enter(h->core->heal.board,
								board_id(h, rack, name)) };
		h->servers = s;
	}
	s->dest = d;
	if (d->server->spec->is_own_store) h->own_store = s;
	return s;
}

static uint64_t ring_of(const struct pool_spec *spec)
{
	uint64_t sum = 1 + spec->distribution;
	for (uint32_t i = 0; i < spec->server_count; i++)
		sum += key_table_digest(slice_of(spec->servers[i].ring_name)) *
		       (spec->servers[i].weight + spec->servers[i].token.value);
	return sum;
}

/* Returns the value for heal_server.range. In a ring with Dynomite's tokens, a server's range
 * depends only on its own token and the next lower token. */
static uint64_t range_of(const struct pool_spec *spec, uint32_t server, uint64_t ring)
{
	const uint32_t token = spec->servers[server].token.value;
	uint32_t gap = UINT32_MAX;
	if (spec->distribution != RING_DYNOMITE) return ring << 32 | 1;
	for (uint32_t i = 0; i < spec->server_count; i++)
		if (i != server && token - spec->servers[i].token.value < gap)
			gap = token - spec->servers[i].token.value;
	return (uint64_t)token << 32 | gap;
}

/* After a ring change, a server whose range has grown may be missing the keys that it has gained.
 * The server's mark depends on whether those keys were moved to the server. The first matching case
 * applies:
 * - This proxy has seen the keys move. The server needs no mark.
 * - An agent manages the pool, so the keys have probably moved. The server is only compared.
 * - The ring was changed by reloading a configuration file, so no keys have moved. The server is
 *   filled, like an empty one.
 * The first loop below may replace this choice with a stronger mark. */
static void on_new_ring(struct healer *h, uint32_t index)
{
	struct heal_rack *rack = &h->racks[index];
	const struct server_pool *pool = rack->root->pool;
	const bool is_moving = !route_is_hash(rack->root),
		   has_moved = is_moving || rack->was_moving;
	const uint64_t ring = ring_of(pool->spec);
	const bool has_changed = rack->ring != 0 && ring != rack->ring;
	enum heal_wanted_mark wanted_mark = has_moved	       ? WANT_NONE
					    : pool->cluster[0] ? WANT_COMPARE
							       : WANT_RANGE;
	/* A removed server takes its hints with it. `lost` collects the racks that those hints were
	 * about. */
	uint32_t lost = 0;
	rack->ring = ring;
	rack->was_moving = is_moving;
	h->era += has_changed || has_moved;
	if (h->core->index != 0) return;
	for (const struct heal_server *s = h->servers; has_changed && s != NULL; s = s->next) {
		if (s->rack != index) continue;
		/* The moved keys may have come from `s`. If `s` was still being filled, or was
		 * removed while it was down, it could not hand over all keys. The servers that gain
		 * keys must then be filled. If `s` is marked for comparing, its keys are unchecked,
		 * so the servers that gain keys must at least be compared. */
		if (s->facts.is_filling || (s->dest == NULL && s->facts.is_away))
			wanted_mark = WANT_RANGE;
		else if (s->facts.mark[0] != '\0' && wanted_mark == WANT_NONE)
			wanted_mark = WANT_COMPARE;
		if (s->dest == NULL && !s->facts.is_away)
			lost |= s->facts.hinted | s->facts.reported | s->facts.flagged;
	}
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		struct heal_server *s = rack->servers[i];
		const uint64_t range = range_of(pool->spec, i, ring);
		if (has_changed && heal_range_has_grown(s->range, range)) {
			polls_want_mark(s, wanted_mark);
			s->dropped |= lost;
		}
		h->has_news |= range != s->range && s->range != 0;
		s->range = range;
	}
}

static void take_racks(struct healer *h, const struct heal_route *r)
{
	h->is_in_use = h->is_whole = true;
	h->own = rack_named(h, name_of(r->pools[0]));
	for (uint32_t i = 0; i < r->count; i++) {
		const struct server_pool *pool = r->pools[i]->pool;
		const uint32_t index = rack_named(h, pool->spec->name);
		struct heal_rack *rack = &h->racks[index];
		rack->root = r->pools[i];
		rack->servers = xreallocarray(rack->servers, pool->spec->server_count + 1,
					      sizeof(struct heal_server *));
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			rack->servers[k] =
			    server_of(h, index, h->core->view->dests[pool->dest_base + k],
				      pool->servers[k].spec->ring_name);
			rack->servers[k]->index = k;
		}
		h->is_whole &=
		    pool->spec->rack != NULL || pool->spec->distribution == RING_DYNOMITE;
	}
	RACKS_FOREACH (rack, h->all) on_new_ring(h, rack);
}

static uint32_t racks_of_last_view(const struct healer *h)
{
	uint32_t racks = 0;
	for (const struct healer *o = h->core->heal.healers; o != NULL; o = o->next)
		RACKS_FOREACH (rack, o->was_in_use ? h->all : 0)
			if (rack_named(o, h->racks[rack].name) < o->rack_count)
				racks |= rack_bit(rack);
	return racks;
}

/* Mark the servers of a newly added rack for filling or comparing. Even if that rack has data, it
 * has received none of this worker's earlier writes. */
static void on_new_racks(const struct healer *h)
{
	const uint32_t old = racks_of_last_view(h);
	for (struct heal_server *s = h->servers; old != 0 && s != NULL; s = s->next)
		if (!(old & rack_bit(s->rack)) && s->dest != NULL)
			polls_want_mark(s,
					s->dest->pool->spec->filling ? WANT_RANGE : WANT_COMPARE);
}

/* A number that identifies the set of racks in file names. The racks' names are not enough, because
 * two installations may share a folder and use the same names. */
static uint64_t identity_of(const struct healer *h)
{
	struct scratch text = { 0 };
	RACKS_FOREACH (rack, h->all) {
		const struct server_pool *pool = h->racks[rack].root->pool;
		scratch_printf(&text, "%s %s\n", pool->spec->name, pool->cluster);
		if (pool->cluster[0] == '\0' && rack != h->own && pool->spec->server_count > 0)
			scratch_printf(&text, "%s %u\n", pool->spec->servers[0].endpoint.host,
				       (unsigned)pool->spec->servers[0].endpoint.port);
	}
	const uint64_t digest = key_table_digest(scratch_slice(&text));
	scratch_fini(&text);
	return digest;
}

/* Find or create the mapping from the route's replicas to the healer's racks. Requests of older
 * views may still use a mapping, so mappings live as long as the healer. To limit their number,
 * equal mappings are shared. */
static const struct heal_replicas *replicas_of(struct healer *h, const struct heal_route *r)
{
	struct heal_replicas wanted = { .next = h->plans, .healer = h, .count = r->count };
	for (uint32_t i = 0; i < r->count; i++) {
		wanted.racks[i] = (uint8_t)rack_named(h, name_of(r->pools[i]));
		wanted.set |= rack_bit(wanted.racks[i]);
	}
	for (const struct heal_replicas *c = h->plans; c != NULL; c = c->next)
		if (c->count == r->count && memcmp(c->racks, wanted.racks, r->count) == 0) return c;
	h->plans = xmalloc(sizeof(wanted));
	*h->plans = wanted;
	return h->plans;
}

static void leave_view(struct core *core)
{
	free(core->heal.routes);
	core->heal.routes = NULL;
	core->heal.route_count = 0;
	for (struct healer *h = core->heal.healers; h != NULL; h = h->next) {
		h->was_in_use = h->is_in_use;
		h->is_in_use = h->has_quorum_writes = false;
		h->own_store = NULL;
		for (struct heal_server *s = h->servers; s != NULL; s = s->next) s->dest = NULL;
	}
}

/* Zero the gauges of pools that are no longer healed. They would otherwise keep their last
 * value. */
static void reset_gauges(const struct core *core)
{
	for (uint32_t i = 0; core->index == 0 && i < core->view->pool_count; i++) {
		const struct server_pool *pool = core->view->pools[i];
		const struct healer *h = core->heal.healers;
		while (h != NULL &&
		       (!h->is_in_use || rack_named(h, pool->spec->name) == h->rack_count))
			h = h->next;
		if (h != NULL) continue;
		metric_set(&pool->stats->slots[0].m[POOL_lacking_keys], 0);
		metric_set(&pool->stats->slots[0].m[POOL_differing_keys], 0);
		metric_set(&pool->stats->slots[0].m[POOL_uncompared_servers], 0);
		metric_set(&pool->stats->slots[0].m[POOL_flagged_servers], 0);
	}
}

void heal_adopt(struct core *core, struct heal_route *routes, uint32_t count, const char *folder)
{
	const bool had_healers = core->heal.healers != NULL;
	leave_view(core);
	core->heal.routes = routes;
	core->heal.route_count = count;
	core->heal.has_journals = count > 0 && folder != NULL;
	for (const struct heal_route *r = routes; r < routes + count; r++) {
		if (!is_widest(r, &core->heal)) continue;
		struct healer *h = healer_of(core, r);
		if (h->is_in_use) continue;
		take_racks(h, r);
		for (struct heal_route *part = routes; part < routes + count; part++) {
			if (!has_racks_of(h, part)) continue;
			part->replicas = replicas_of(h, part);
			h->has_quorum_writes |= part->is_quorum_write;
		}
		if (h->was_in_use) continue;
		on_new_racks(h);
		h->began_us = core_now(core);
		h->ticks = 0;
		for (struct heal_server *s = h->servers; s != NULL; s = s->next) s->sent_tick = 0;
		h->is_informed = false;
		if (folder != NULL && h->journal == NULL)
			h->journal = journal_open(folder, identity_of(h), h->worker);
		if (folder != NULL && core->index == 0) memory_load(h, folder, identity_of(h));
		healer_on_tick(h);
	}
	for (struct healer *h = core->heal.healers; h != NULL; h = h->next) h->era += !h->is_in_use;
	if (count == 0 && core->index == 0)
		__atomic_store_n(&core->heal.board->store_is_behind, false, __ATOMIC_RELAXED);
	if (core->heal.healers == NULL) return;
	reset_gauges(core);
	missed_update_wary(core);
	if (had_healers) return;
	io_timer_init(&core->heal.tick, &core->loop, on_tick, core);
	io_timer_set(&core->heal.tick, HEAL_TICK_US);
}

/* --- shutdown -------------------------------------------------------------------------------- */

bool heal_has_hints(const struct core *core)
{
	for (const struct healer *h = core->heal.healers; h != NULL; h = h->next)
		if (h->is_in_use && hints_are_in_flight(h)) return true;
	return false;
}

void heal_on_drain(struct core *core, uint32_t timeout_ms)
{
	core->heal.wait_until_us = core_now(core) + timeout_ms * UINT64_C(1000) / 2;
	/* Poll all servers now, because only a poll detects that a server is silent. What we know
	 * about the servers may be out of date, since a node polls only its own server while all
	 * racks are healthy. */
	if (core->heal.healers != NULL) board_alarm(core->heal.board);
}

void heal_stop(struct core *core)
{
	if (core->heal.healers != NULL) io_timer_stop(&core->heal.tick);
	for (struct healer *h = core->heal.healers; h != NULL; h = h->next) {
		memory_save(h);
		h->era++;
	}
	leave_view(core);
}

static void healer_free(struct healer *h)
{
	io_timer_stop(&h->hint_timer);
	batches_free(h);
	journal_close(h->journal);
	/* Detach the journal first. Otherwise freeing the servers below would remove their unsent
	 * hints from the file, and the next process needs those hints. */
	h->journal = NULL;
	key_table_fini(&h->hinted[0]);
	key_table_fini(&h->hinted[1]);
	free(h->memory_path);
	for (struct heal_server *s = h->servers; s != NULL; s = s->next) s->users = 0;
	free_left_servers(h);
	for (struct heal_replicas *c; (c = h->plans) != NULL; free(c)) h->plans = c->next;
	for (uint32_t i = 0; i < h->rack_count; i++) {
		free(h->racks[i].name);
		free(h->racks[i].servers);
	}
	free(h);
}

void heal_free(struct core *core)
{
	for (struct healer *h; (h = core->heal.healers) != NULL; healer_free(h))
		core->heal.healers = h->next;
}

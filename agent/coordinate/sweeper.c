#include "agent/coordinate/sweeper.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/ejector.h"
#include "agent/coordinate/spec/options.h"
#include "agent/move/mover.h"
#include "agent/move/mover_report.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"

enum {
	RETRY_MS = 2000,
	UNLISTED_RETRY_MS = 3600000, /* a server that cannot list its keys may be upgraded */
	LEAD_POLL_MS = 50,
};

/* Each server has its own mover, so that one that does not answer holds up no other. */
struct sweep {
	struct sweeper *sweeper;
	struct mover *mover; /* NULL: none runs */
	uint64_t retry_us;   /* no other begins before, by clock_now_us() */
	uint64_t errors;     /* of the mover, a second ago */
	char why[300];	     /* it does not go on; "": it does */
};

struct sweeper {
	struct managed_pool *mp;
	uint64_t epoch; /* of the state that the sweeps are for */
	uint32_t out;	/* servers whose keys others had taken over then */
	uint64_t primary_changes;
	struct sweep *sweeps; /* one for each server of the ring */
	uint32_t count;
	json_t *swept; /* an object: the names of the servers that are finished */
	struct mover_limits limits;
};

/* --- one server ---------------------------------------------------------------------------- */

static bool sweep_may_go_on(void *ctx)
{
	const struct sweep *s = ctx;
	return coordination_leads(s->sweeper->mp->c);
}

static void sweep_on_progress(void *ctx)
{
	struct sweep *s = ctx;
	json_t *doc = mover_describe(s->mover);
	const char *why = json_string_value(json_object_get(doc, "last_error"));
	const char *state = json_string_value(json_object_get(doc, "state"));
	const uint64_t errors = (uint64_t)json_integer_value(json_object_get(doc, "errors"));
	const bool stuck = errors > s->errors || (state && strcmp(state, "waiting") == 0);
	snprintf(s->why, sizeof(s->why), "%s", stuck && why ? why : "");
	s->errors = errors;
	json_decref(doc);
	managed_pool_run_in(s->sweeper->mp, 0);
}

static void sweep_on_done(void *ctx, bool ok, const char *why)
{
	struct sweep *s = ctx;
	struct sweeper *w = s->sweeper;
	if (!ok && strcmp(s->why, why) != 0) log_warn("pool %s: sweep: %s", w->mp->name, why);
	snprintf(s->why, sizeof(s->why), "%s", why);
	text_make_valid(s->why);
	if (ok) mover_note_swept(s->mover, w->swept);
	mover_free(&s->mover);
	s->retry_us = clock_now_us() + (ok ? UNLISTED_RETRY_MS : RETRY_MS) * 1000ull;
	managed_pool_run_in(w->mp, 0);
}

/* An ejected server whose keys are held still owns them: the copies at other servers are old. */
static bool is_out(const struct pool_state *state, const char *server)
{
	const struct ejection *e = pool_state_ejection(state, server);
	return e && !e->held;
}

static void sweep_begin(struct sweep *s, const char *server)
{
	static const struct mover_events events = { sweep_may_go_on, sweep_on_progress, NULL,
						    sweep_on_done, NULL };
	const struct managed_pool *mp = s->sweeper->mp;
	struct topology *copy = topology_copy(mp->body);
	if (!copy) abort();
	struct pool_spec *ring = &copy->pools[0];
	for (uint32_t i = 0; i < ring->server_count; i++)
		ring->servers[i].ejected = is_out(&mp->state, ring->servers[i].ring_name);
	json_t *names = json_pack("[s]", server);
	const struct mover_plan plan = { .kind = MOVER_SCRUB_SOURCES,
					 .from = ring,
					 .to = ring,
					 .unswept = names,
					 .primaries = mp->primary_watch,
					 .limits = s->sweeper->limits };
	s->errors = 0;
	s->mover = mover_new(mp->c->loop, &plan, &events, s);
	json_decref(names);
	topology_free(&copy);
}

static void sweep_run(struct sweep *s, const char *server)
{
	struct coordination *c = s->sweeper->mp->c;
	const uint64_t now = clock_now_us();
	if (!s->mover && now < s->retry_us) {
		coordination_run_in(c, (s->retry_us - now) / 1000 + 1);
		return;
	}
	coordination_confirm_leadership(c);
	if (s->mover) return;
	if (coordination_leads(c)) sweep_begin(s, server);
	else coordination_run_in(c, LEAD_POLL_MS);
}

/* --- all servers --------------------------------------------------------------------------- */

static uint32_t count_out(const struct pool_state *state)
{
	uint32_t out = 0;
	for (uint32_t i = 0; i < state->ejected_count; i++) out += !state->ejected[i].held;
	return out;
}

static struct sweeper *sweeper_new(struct managed_pool *mp)
{
	struct sweeper *w = xcalloc(1, sizeof(*w));
	w->mp = mp;
	w->epoch = mp->state.epoch;
	w->primary_changes = primary_watch_changes(mp->primary_watch);
	w->out = count_out(&mp->state);
	w->count = mp->body->pools[0].server_count;
	w->sweeps = xcalloc(w->count + 1, sizeof(*w->sweeps));
	for (uint32_t i = 0; i < w->count; i++) w->sweeps[i].sweeper = w;
	w->swept = json_object();
	return w;
}

/* A changed pace counts at once. */
static void sweeper_set_limits(struct sweeper *w)
{
	const struct moving_spec *moving = options_moving(w->mp);
	if (w->limits.keys_per_s == moving->scrub_keys_per_s &&
	    w->limits.latency_max_ms == moving->latency_max_ms)
		return;
	w->limits.keys_per_s = moving->scrub_keys_per_s;
	w->limits.latency_max_ms = moving->latency_max_ms;
	for (uint32_t i = 0; i < w->count; i++)
		if (w->sweeps[i].mover) mover_throttle(w->sweeps[i].mover, &w->limits);
}

/* A store never gives keys to another server outside of a transition, so it has no list. */
static bool is_unswept(const struct sweeper *w, const struct server_spec *server)
{
	return options_in_force(w->mp)->mode == MODE_CACHE &&
	       pool_state_is_unswept(&w->mp->state, server) &&
	       !json_object_get(w->swept, server->ring_name);
}

/* An ejected server is swept after its return. One that was emptied for held keys is taken off the
 * list by the ejector, when it releases them. */
static bool waits_for_ejector(struct sweeper *w, const char *server)
{
	const struct pool_state *state = &w->mp->state;
	return pool_state_ejection(state, server) ||
	       (w->out < state->ejected_count && ejector_has_emptied(w->mp, server));
}

/* Take the servers that are finished off the list in the state. */
static void sweeper_publish(struct sweeper *w, const struct mirror_node *state)
{
	struct managed_pool *mp = w->mp;
	const struct pool_spec *ring = &mp->body->pools[0];
	struct pool_state next;
	pool_state_copy(&next, &mp->state);
	next.unswept[0] = 0;
	for (uint32_t i = 0; i < w->count; i++)
		if (is_unswept(w, &ring->servers[i]))
			pool_state_add_unswept(&next, &ring->servers[i]);
	bool changed = !next.unswept[0];
	for (uint32_t i = 0; i < w->count; i++) {
		const struct server_spec *s = &ring->servers[i];
		if (!json_object_get(w->swept, s->ring_name) ||
		    !pool_state_is_unswept(&mp->state, s) || pool_state_is_unswept(&next, s))
			continue;
		managed_pool_decide(mp, "swept", s->ring_name, "its old copies are deleted");
		changed = true;
	}
	next.step++;
	if (changed) managed_pool_commit(mp, managed_pool_chain(mp), &next, state->stat.version);
	pool_state_fini(&next);
}

void sweeper_run(struct sweeper **slot, struct managed_pool *mp, const struct mirror_node *state)
{
	const struct pool_spec *ring = &mp->body->pools[0];
	const struct sweeper *old = *slot;
	/* Keys have other owners now, perhaps: begin again. */
	if (old && (!mp->state.unswept[0] || old->epoch != mp->state.epoch ||
		    old->out != count_out(&mp->state) || old->count != ring->server_count ||
		    old->primary_changes != primary_watch_changes(mp->primary_watch)))
		sweeper_free(slot);
	if (!mp->state.unswept[0]) return;
	if (!*slot) *slot = sweeper_new(mp);
	struct sweeper *w = *slot;
	sweeper_set_limits(w);
	for (uint32_t i = 0; i < w->count; i++) {
		const struct server_spec *server = &ring->servers[i];
		struct sweep *s = &w->sweeps[i];
		if (!is_unswept(w, server) || waits_for_ejector(w, server->ring_name)) {
			mover_free(&s->mover);
			s->why[0] = 0;
		} else if (ejector_may_empty(mp, server)) {
			sweep_run(s, server->ring_name);
		}
	}
	sweeper_publish(w, state);
}

const char *sweeper_problem(const struct sweeper *w)
{
	for (uint32_t i = 0; w && i < w->count; i++)
		if (w->sweeps[i].why[0]) return w->sweeps[i].why;
	return NULL;
}

void sweeper_free(struct sweeper **slot)
{
	struct sweeper *w = *slot;
	if (!w) return;
	for (uint32_t i = 0; i < w->count; i++) mover_free(&w->sweeps[i].mover);
	json_decref(w->swept);
	free(w->sweeps);
	free(w);
	*slot = NULL;
}

#include "agent/coordinate/sweeper.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/eject/flushing.h"
#include "agent/coordinate/ejector.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/transition/transition.h"
#include "agent/move/mover.h"
#include "agent/move/mover_report.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"

enum {
	RETRY_MS = 2000,
	/* A server that cannot list its keys is tried again after this time, in case it has been
	 * upgraded. */
	UNLISTED_RETRY_MS = 3600000,
	LEAD_POLL_MS = 50,
};

/* The sweep of one server. Each server has its own mover, so that a silent server does not block
 * the sweeps of the others. */
struct sweep {
	struct sweeper *sweeper;
	struct mover *mover; /* NULL while no mover runs */
	uint64_t retry_us;   /* the next mover starts no earlier, by clock_now_us() */
	uint64_t errors;     /* the mover's error count at its last progress report */
	bool is_swept;
	char why[300]; /* why the sweep is stalled, or "" */
};

struct sweeper {
	struct managed_pool *mp;
	/* The epoch, the ejections and all else that decides which server owns a key, as of the
	 * start of these sweeps. put_about() prints this text, and sweeper_follow() compares it. */
	struct scratch about;
	struct sweep *sweeps; /* one for each member */
	uint32_t count;
	bool is_busy;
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

static void sweep_on_done(void *ctx, const struct failure *failure)
{
	const bool ok = failure == NULL;
	const char *why = failure_text(failure);
	struct sweep *s = ctx;
	struct sweeper *w = s->sweeper;
	if (!ok && strcmp(s->why, why) != 0) log_warn("pool %s: sweep: %s", w->mp->name, why);
	snprintf(s->why, sizeof(s->why), "%s", why);
	text_make_valid(s->why);
	json_t *swept = json_object();
	if (ok) mover_note_swept(s->mover, swept);
	s->is_swept = json_object_size(swept) > 0;
	json_decref(swept);
	mover_free(&s->mover);
	s->retry_us = clock_now_us() + (ok ? UNLISTED_RETRY_MS : RETRY_MS) * 1000ull;
	managed_pool_run_in(w->mp, 0);
}

/* The rings that proxies use for reads: the old ring, the next ring of a transition, or both. */
enum rings_read { READS_OLD, READS_NEXT, READS_BOTH };

static enum rings_read rings_read(const struct state_transition *t)
{
	if (!transition_is_under_way(t)) return READS_OLD;
	const enum phase lead = transition_lead(t->rules.phases);
	if (lead == PHASE_DRAIN_R) return READS_OLD;
	return lead == PHASE_DRAIN ? READS_NEXT : READS_BOTH;
}

static struct topology *copy_ring(const struct managed_pool *mp, bool is_next)
{
	const struct pool_spec *ring = mp->body->pools;
	return tree_ring_copy(&mp->state, ring, is_next ? mp->next_body->pools : ring, is_next);
}

/* Returns a set of servers: the sweep deletes only copies of their keys. NULL means that the sweep
 * deletes all keys that the swept server does not own.
 *
 * The result is a set only if all stale copies were left by the return of ejected servers. For
 * example, if only A has returned, the sweep needs to delete only copies of A's keys. If other
 * applications share the swept server, this narrower sweep spares most of their keys. */
static const json_t *owners_to_sweep(const struct managed_pool *mp)
{
	const struct pool_state *s = &mp->state;
	const bool has_one_ring =
	    !transition_is_under_way(s->transition) || pool_state_is_returning(s);
	const json_t *regained = ejector_regained(mp);
	return s->unswept_by_returns && has_one_ring && json_object_size(regained) > 0 ? regained
										       : NULL;
}

/* Start a mover that sweeps the member `m`.
 *
 * While an ejected server's keys are held, the mover's rings still name that server as their owner.
 * So the sweep also deletes any copies of held keys from `m`. This is intended: `m` may be about to
 * take over those keys, and must not serve their old values. */
static void sweep_begin(struct sweep *s, const struct pool_member *m)
{
	static const struct mover_events events = { sweep_may_go_on, sweep_on_progress, NULL,
						    sweep_on_done, NULL };
	const struct managed_pool *mp = s->sweeper->mp;
	const enum rings_read reads = rings_read(mp->state.transition);
	const bool is_in_next =
	    m->pool != mp->body->pools || pool_state_ejection(&mp->state, m->name);
	struct topology *from = copy_ring(mp, is_in_next);
	struct topology *to =
	    copy_ring(mp, reads == READS_BOTH ? !is_in_next : reads == READS_NEXT);
	json_t *names = json_pack("[s]", m->server->ring_name);
	const struct mover_plan plan = { .kind = MOVER_SCRUB_SOURCES,
					 .from = from->pools,
					 .to = to->pools,
					 .unswept = names,
					 .owners = owners_to_sweep(mp),
					 .keeps_both = reads == READS_BOTH,
					 .primaries = mp->primary_watch,
					 .limits = s->sweeper->limits };
	s->errors = 0;
	s->mover = mover_new(mp->c->loop, &plan, &events, s);
	json_decref(names);
	topology_free(&from);
	topology_free(&to);
}

static void sweep_run(struct sweep *s, const struct pool_member *m)
{
	struct coordination *c = s->sweeper->mp->c;
	const uint64_t now = clock_now_us();
	s->sweeper->is_busy |= s->retry_us <= now + RETRY_MS * 1000ull;
	if (!s->mover && now < s->retry_us) {
		coordination_run_in(c, (s->retry_us - now) / 1000 + 1);
		return;
	}
	coordination_confirm_leadership(c);
	if (s->mover) return;
	if (coordination_leads(c)) sweep_begin(s, m);
	else coordination_run_in(c, LEAD_POLL_MS);
}

/* --- all servers --------------------------------------------------------------------------- */

/* Print everything that decides which server owns a key. When this text changes, the sweeps start
 * over. */
static void put_about(const struct managed_pool *mp, uint32_t count, struct scratch *out)
{
	const struct pool_state *s = &mp->state;
	scratch_printf(out, "%llu %llu %d %u %d", (unsigned long long)s->epoch,
		       (unsigned long long)primary_watch_changes(mp->primary_watch),
		       (int)rings_read(s->transition), count, s->unswept_by_returns);
	for (uint32_t i = 0; i < s->ejected_count; i++)
		scratch_printf(out, " %d%d%s", s->ejected[i].held, s->ejected[i].returning,
			       s->ejected[i].server);
}

/* Create the sweeper, or start it over if the owners of keys may have changed. */
static struct sweeper *sweeper_follow(struct sweeper **slot, struct managed_pool *mp,
				      uint32_t count)
{
	struct scratch about = { 0 };
	put_about(mp, count, &about);
	if (*slot && slice_eq(scratch_slice(&(*slot)->about), scratch_slice(&about))) {
		scratch_fini(&about);
		return *slot;
	}
	sweeper_free(slot);
	struct sweeper *w = *slot = xcalloc(1, sizeof(*w));
	*w = (struct sweeper){ .mp = mp, .about = about, .count = count };
	w->sweeps = xcalloc(count + 1, sizeof(*w->sweeps));
	for (uint32_t i = 0; i < count; i++) w->sweeps[i].sweeper = w;
	return w;
}

/* Pass changed speed limits to the running movers. Ignore the latency limit while an ejected
 * server's keys are held. Requests for those keys fail until the sweep has ended, so a fast sweep
 * matters more than latency. */
static void sweeper_set_limits(struct sweeper *w)
{
	const struct moving_spec *moving = options_moving(w->mp);
	const uint32_t latency_max_ms =
	    pool_state_holds_keys(&w->mp->state) ? 0 : moving->latency_max_ms;
	if (w->limits.keys_per_s == moving->scrub_keys_per_s &&
	    w->limits.latency_max_ms == latency_max_ms)
		return;
	w->limits.keys_per_s = moving->scrub_keys_per_s;
	w->limits.latency_max_ms = latency_max_ms;
	for (uint32_t i = 0; i < w->count; i++)
		if (w->sweeps[i].mover) mover_throttle(w->sweeps[i].mover, &w->limits);
}

/* True if the member still needs a sweep. A storage pool needs no sweeps, because its keys change
 * servers only in a transition. An ejected server needs no sweep if the pool flushes each server
 * before its return. */
static bool is_unswept(const struct sweep *s, const struct pool_member *m)
{
	const struct managed_pool *mp = s->sweeper->mp;
	const struct spec *options = options_in_force(mp);
	return options->mode == MODE_CACHE && pool_state_is_unswept(&mp->state, m->server) &&
	       !s->is_swept &&
	       (pool_state_serves(&mp->state, m->name) || options->on_rejoin != REJOIN_FLUSH);
}

/* Take the servers that are finished off the list in the state. */
static void sweeper_publish(struct sweeper *w, const struct members *all,
			    const struct mirror_node *state)
{
	struct managed_pool *mp = w->mp;
	struct pool_state next;
	pool_state_copy(&next, &mp->state);
	next.unswept[0] = 0;
	for (uint32_t i = 0; i < w->count; i++)
		if (is_unswept(&w->sweeps[i], &all->items[i]))
			pool_state_add_unswept(&next, all->items[i].server);
	bool changed = !next.unswept[0];
	for (uint32_t i = 0; i < w->count; i++) {
		const struct pool_member *m = &all->items[i];
		if (!w->sweeps[i].is_swept || !pool_state_is_unswept(&mp->state, m->server) ||
		    pool_state_is_unswept(&next, m->server))
			continue;
		/* A sweep after a server's return is routine, so do not log it. */
		if (!next.unswept_by_returns)
			managed_pool_decide(mp, "swept", m->name, "its stale copies are deleted");
		changed = true;
	}
	if (!next.unswept[0]) next.unswept_by_returns = false;
	/* Do not increment the state's `step` during a transition, because that would stop the
	 * transition's jobs. */
	if (!next.transition) next.step++;
	if (changed) managed_pool_commit(mp, managed_pool_chain(mp), &next, state->stat.version);
	pool_state_fini(&next);
}

void sweeper_run(struct sweeper **slot, struct managed_pool *mp, const struct mirror_node *state)
{
	if (!mp->state.unswept[0]) {
		sweeper_free(slot);
		return;
	}
	/* Wait until the ejector (ejector.h) has read from the tree which servers have returned.
	 * This function is called again after that. */
	if (!ejector_regained(mp)) return;
	struct members all = managed_pool_members(mp);
	struct sweeper *w = sweeper_follow(slot, mp, all.count);
	sweeper_set_limits(w);
	w->is_busy = false;
	for (uint32_t i = 0; i < w->count; i++) {
		const struct pool_member *m = &all.items[i];
		struct sweep *s = &w->sweeps[i];
		/* Stop the sweep in three cases:
		 * - The server needs no sweep.
		 * - The server is ejected.
		 * - The ejector has flushed the server, because held keys had waited too long for
		 *   the sweep. The ejector itself takes the flushed server off the unswept list. */
		if (!is_unswept(s, m) || !pool_state_serves(&mp->state, m->name) ||
		    (pool_state_holds_keys(&mp->state) && flushing_is_done(mp, m->name))) {
			mover_free(&s->mover);
			s->why[0] = 0;
		} else if (flushing_is_allowed(mp, m->server)) {
			sweep_run(s, m);
		}
	}
	sweeper_publish(w, &all, state);
	members_fini(&all);
}

bool sweeper_is_busy(const struct sweeper *w)
{
	return w && w->is_busy;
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
	scratch_fini(&w->about);
	free(w->sweeps);
	free(w);
	*slot = NULL;
}

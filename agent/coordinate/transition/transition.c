#include "agent/coordinate/transition/transition.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/list.h"
#include "common/base/mutation.h"
#include "common/base/slice.h"
#include "common/model/pool/ring_body.h"

/* --- sets of slices ------------------------------------------------------------------------ */

typedef const enum phase phases_in[TRANSITION_SLICES];

static int count_in(phases_in p, enum phase in)
{
	int n = 0;
	for (int i = 0; i < TRANSITION_SLICES; i++) n += p[i] == in;
	return n;
}

static bool any_in(phases_in p, enum phase in)
{
	return count_in(p, in) > 0;
}

static void move_all(enum phase p[TRANSITION_SLICES], enum phase from, enum phase to)
{
	for (int i = 0; i < TRANSITION_SLICES; i++)
		if (p[i] == from) p[i] = to;
}

/* The first of them, or with `all` every one. */
static void move_some(enum phase p[TRANSITION_SLICES], enum phase from, enum phase to, bool all)
{
	for (int i = 0; i < TRANSITION_SLICES; i++) {
		if (p[i] != from) continue;
		p[i] = to;
		if (!all) return;
	}
}

/* Have the slices in HOLD never been in DUAL? See the header on rolling. */
static bool hold_is_fresh(const struct transition_facts *f)
{
	if (MUTATED(SHORTABORT)) return true;
	return !f->dirty || (!f->back && any_in(f->phases, PHASE_DUAL));
}

enum phase transition_lead(phases_in p)
{
	static const enum phase order[] = { PHASE_HOLD,	 PHASE_HOLD_R,	PHASE_DUAL,   PHASE_DUAL_R,
					    PHASE_DRAIN, PHASE_DRAIN_R, PHASE_PREPARE };
	for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++)
		if (any_in(p, order[i])) return order[i];
	return PHASE_STABLE;
}

/* --- steps --------------------------------------------------------------------------------- */

bool transition_legal(enum phase from, enum phase to, bool dirty)
{
	static const struct {
		enum phase from, to;
	} moves[] = {
		{ PHASE_STABLE, PHASE_PREPARE }, { PHASE_PREPARE, PHASE_STABLE },
		{ PHASE_PREPARE, PHASE_HOLD },	 { PHASE_HOLD, PHASE_DUAL },
		{ PHASE_DUAL, PHASE_DRAIN },	 { PHASE_DUAL, PHASE_HOLD },
		{ PHASE_DRAIN, PHASE_DUAL },	 { PHASE_DRAIN, PHASE_STABLE },
		{ PHASE_HOLD_R, PHASE_HOLD },	 { PHASE_HOLD_R, PHASE_DUAL_R },
		{ PHASE_DUAL_R, PHASE_HOLD_R },	 { PHASE_DUAL_R, PHASE_DRAIN_R },
		{ PHASE_DRAIN_R, PHASE_DUAL_R }, { PHASE_DRAIN_R, PHASE_STABLE },
	};
	if (from == PHASE_HOLD && to == PHASE_PREPARE) return !dirty;
	if (from == PHASE_HOLD && to == PHASE_HOLD_R) return dirty;
	for (size_t i = 0; i < sizeof(moves) / sizeof(moves[0]); i++)
		if (moves[i].from == from && moves[i].to == to) return true;
	return false;
}

static void choose_step(struct transition_choice *c, const char *why)
{
	c->move = MOVE_STEP;
	c->wait = WAIT_NOTHING;
	c->why = why;
	c->is_usual = false;
	c->jobs = 0;
}

static void choose_usual_step(struct transition_choice *c, const char *why)
{
	choose_step(c, why);
	c->is_usual = true;
}

static void choose_end(struct transition_choice *c, enum transition_move move, const char *why)
{
	choose_step(c, why);
	c->move = move;
}

static void choose_wait(struct transition_choice *c, enum transition_wait wait)
{
	if (c->move == MOVE_NONE && c->wait == WAIT_NOTHING) c->wait = wait;
}

static void ask_again(struct transition_choice *c, uint64_t in_ms)
{
	if (in_ms && (!c->again_ms || in_ms < c->again_ms)) c->again_ms = in_ms;
}

/* False: the job is to run, and the transition waits for it. */
static bool job_done(const struct transition_facts *f, struct transition_choice *c,
		     enum transition_job job, enum transition_wait wait)
{
	if (f->jobs[job] == JOB_DONE) return true;
	c->jobs |= 1u << job;
	choose_wait(c, wait);
	return false;
}

/* --- wishes, restarted servers ------------------------------------------------------------- */

/* Back to the phase just left, for slices that have never been in DUAL. */
static void turn_back(const struct transition_facts *f, struct transition_choice *c)
{
	if (hold_is_fresh(f)) move_all(c->phases, PHASE_HOLD, PHASE_PREPARE);
	c->back = true;
	c->paused = false;
	choose_step(c, f->wish == WISH_ABORT ? "an operator aborts it"
					     : "the old ring is wanted again");
}

void transition_renew_mark(enum phase p[TRANSITION_SLICES], bool back)
{
	/* On the way back, slices that had never been in DUAL are in PREPARE, and stay there. */
	if (back && count_in(p, PHASE_DUAL_R) + count_in(p, PHASE_PREPARE) == TRANSITION_SLICES)
		move_all(p, PHASE_DUAL_R, PHASE_HOLD_R);
	if (count_in(p, PHASE_DUAL) == TRANSITION_SLICES) move_all(p, PHASE_DUAL, PHASE_HOLD);
}

/* A restarted Redis server has lost its mark, and a pause may have been long. So DUAL is entered
 * again, under a new mark. While slices still roll, all servers get the mark again anyway: with the
 * next slice that enters DUAL. */
static void go_on(const struct transition_facts *f, struct transition_choice *c)
{
	c->paused = false;
	if (f->redis) transition_renew_mark(c->phases, f->back);
	choose_step(c, "an operator resumes it");
}

/* Does an operator skip the job of this phase? That wish stays until the phase ends. */
static bool skips_job(const struct transition_facts *f)
{
	enum phase lead = transition_lead(f->phases);
	if (f->storage || f->paused) return false;
	if (f->wish == WISH_SKIP_MOVE) return lead == (f->back ? PHASE_DUAL_R : PHASE_DUAL);
	return f->wish == WISH_SKIP_SWEEP && (lead == PHASE_DRAIN || lead == PHASE_DRAIN_R);
}

static bool decide_wish(const struct transition_facts *f, struct transition_choice *c)
{
	bool soon = f->wish == WISH_RESUME && f->paused && f->redis && !f->acked;
	bool prepared = count_in(f->phases, PHASE_PREPARE) == TRANSITION_SLICES;
	bool can_return = !f->back && !(f->one_way && f->dirty);
	bool counts = skips_job(f) || (f->wish == WISH_LOSE && f->newly_lost) ||
		      (f->wish == WISH_DISCARD && prepared && !f->back);
	/* `soon`: resuming needs HOLD, for which all agents have to acknowledge this step first. */
	c->wish_done = f->wish != WISH_NONE && !soon && !counts;
	if ((f->wish == WISH_ABORT || f->restored) && can_return) {
		turn_back(f, c);
		return true;
	}
	if (f->wish == WISH_RESUME && f->paused && !soon) {
		go_on(f, c);
		return true;
	}
	if (f->paused || (f->wish != WISH_PAUSE && !f->restarted)) return false;
	c->paused = true;
	choose_step(c, f->wish == WISH_PAUSE ? "an operator pauses it" : "a server was restarted");
	return true;
}

/* --- HOLD that takes too long -------------------------------------------------------------- */

static bool decide_failed_hold(const struct transition_facts *f, struct transition_choice *c)
{
	if (!any_in(f->phases, PHASE_HOLD)) return false;
	if (f->step_ms < f->hold_max_ms) {
		ask_again(c, f->hold_max_ms - f->step_ms);
		return false;
	}
	/* A proxy that still is in DUAL reads lost servers; others must not skip them already. */
	if (f->lost && !hold_is_fresh(f)) return false;
	/* From HOLD-R there is no way back by one step: the phase before it was HOLD. */
	if (hold_is_fresh(f)) move_all(c->phases, PHASE_HOLD, PHASE_PREPARE);
	else move_all(c->phases, PHASE_HOLD, PHASE_DUAL);
	c->hold_failed = true;
	choose_step(c, f->acked ? "not all servers have taken the mark in time"
				: "not all agents have followed in time");
	return true;
}

/* --- lost servers -------------------------------------------------------------------------- */

/* A source may be skipped only when no proxy reads it any more: so the way leads through HOLD. In
 * DRAIN sources are not read, but a cache sweeps them. In PREPARE the keys of a lost source fail,
 * which needs no acknowledgement. */
static bool decide_lost(const struct transition_facts *f, struct transition_choice *c)
{
	bool dual = any_in(f->phases, PHASE_DUAL), dual_r = any_in(f->phases, PHASE_DUAL_R);
	bool hold = any_in(f->phases, PHASE_HOLD), hold_r = any_in(f->phases, PHASE_HOLD_R);
	if (!f->newly_lost) return false;
	/* After this HOLD, which ends by itself. Any other may wait for the dead server's mark. */
	if (f->roll && hold && hold_is_fresh(f)) return false;
	if (f->storage && !dual && !dual_r && !hold && !hold_r &&
	    !any_in(f->phases, PHASE_PREPARE)) {
		c->wish_done |= f->wish == WISH_LOSE;
		return false;
	}
	c->wish_done |= f->wish == WISH_LOSE;
	move_all(c->phases, PHASE_DUAL, PHASE_HOLD);
	move_all(c->phases, PHASE_DUAL_R, PHASE_HOLD_R);
	c->take_lost = true;
	choose_step(c, "a server is lost: its keys are not read there any more");
	return true;
}

static void fence_late_agents(const struct transition_facts *f, struct transition_choice *c)
{
	if (!f->storage || !f->redis) return;
	if (f->step_ms < f->late_ms) ask_again(c, f->late_ms - f->step_ms);
	else if (f->jobs[JOB_FENCE] != JOB_DONE) c->jobs |= 1u << JOB_FENCE;
}

/* If a lost server comes back, an agent that does not follow would let its proxies write there, and
 * nobody would ever read that. The coordinator shuts such a server at once, but it may have died,
 * too. So these proxies are stopped beforehand, by the labels of the other servers. */
static void fence_lost(const struct transition_facts *f, struct transition_choice *c)
{
	if (f->lost && !MUTATED(NOGUARD)) fence_late_agents(f, c);
}

/* --- into DUAL, DUAL-R --------------------------------------------------------------------- */

bool transition_needs_new_mark(phases_in p)
{
	if (any_in(p, PHASE_HOLD_R)) return !any_in(p, PHASE_DUAL_R);
	return !any_in(p, PHASE_DUAL) || !any_in(p, PHASE_HOLD);
}

static bool marked(const struct transition_facts *f, struct transition_choice *c)
{
	return !f->redis || job_done(f, c, JOB_MARK, WAIT_MARK);
}

static void enter_dual(struct transition_choice *c, enum phase hold, enum phase dual)
{
	move_all(c->phases, hold, dual);
	c->dirty = true;
}

/* --- out of DUAL, DUAL-R ------------------------------------------------------------------- */

/* Does a cache stop waiting for its job? Only when the job cannot go on, or an operator asks for
 * it. Jobs do not run before all agents have acknowledged the step, so that time does not count. */
static bool gives_up(const struct transition_facts *f, struct transition_choice *c,
		     enum transition_wish skip)
{
	uint64_t stalled_ms = f->stalled_ms < f->acked_ms ? f->stalled_ms : f->acked_ms;
	if (f->paused) return false;
	if (f->wish == skip || stalled_ms >= f->dual_max_ms) return true;
	ask_again(c, f->dual_max_ms - stalled_ms);
	return false;
}

/* A Redis cache leaves keys at their sources. A proxy in DRAIN may delete such a key at its target,
 * and a proxy that is still in DUAL would then import the old value. So the servers get a new mark
 * first, and refuse these imports. A server that does not take the mark is not waited for: an
 * import needs the old mark at both of its servers. */
static bool imports_are_stopped(const struct transition_facts *f, struct transition_choice *c)
{
	return !f->redis || f->jobs[JOB_MARK] == JOB_FAILED || job_done(f, c, JOB_MARK, WAIT_MARK);
}

/* A store is moved to the last key. So is a cache, unless it gives up. */
static bool moved(const struct transition_facts *f, struct transition_choice *c)
{
	if (MUTATED(EARLYDRAIN)) return true;
	if (f->storage) return job_done(f, c, JOB_MOVE, WAIT_MOVE);
	/* Proxies then read with classic commands, to which a mover's lease is an empty value. */
	if (f->cold) return true;
	bool done = f->jobs[JOB_MOVE] == JOB_DONE;
	/* `marking`: it has given up already, and the mover would be refused. */
	bool leaves_keys =
	    done ? f->keys_left : f->marking || f->lacks_room || gives_up(f, c, WISH_SKIP_MOVE);
	if (leaves_keys) return !f->paused && imports_are_stopped(f, c);
	return job_done(f, c, JOB_MOVE, WAIT_MOVE);
}

/* Why moved() is true. `done`: what to say when the mover has finished. */
static const char *why_moved(const struct transition_facts *f, const char *done)
{
	if (f->storage) return done;
	if (f->jobs[JOB_MOVE] == JOB_DONE)
		return f->keys_left ? "the other keys cannot be moved" : done;
	if (f->cold)
		return "no key is moved: a server has no meta commands or no cas, or a host is "
		       "silent";
	if (f->wish == WISH_SKIP_MOVE) return "an operator gives up the keys that are not moved";
	if (f->lacks_room) return "a server is nearly full, and cannot evict";
	return "the mover has made no progress for dual_max_ms";
}

static void choose_moved(const struct transition_facts *f, struct transition_choice *c,
			 const char *done)
{
	choose_step(c, why_moved(f, done));
	c->is_usual = c->why == done;
}

/* The sources of a cache must not keep old copies: after an ejection keys may go back to them. If
 * the cache gives up, the state remembers which sources are not swept. */
static bool drained(const struct transition_facts *f, struct transition_choice *c)
{
	bool early = f->acked_ms < f->drain_min_ms;
	if (early) {
		ask_again(c, f->drain_min_ms - f->acked_ms);
		choose_wait(c, WAIT_DRAIN);
	}
	bool swept = f->storage || (!early && gives_up(f, c, WISH_SKIP_SWEEP)) ||
		     (job_done(f, c, JOB_SWEEP, WAIT_SWEEP) && !f->sweeps);
	if (!swept) choose_wait(c, WAIT_SWEEP);
	return swept && !early;
}

/* May proxies read the sources again, after DRAIN? In DRAIN a write to Redis leaves the key at the
 * source as it is, so the keys that a cache has given up are old there. A store has given up none,
 * and a write to memcached deletes the key at the source. */
static bool sources_are_clean(const struct transition_facts *f, struct transition_choice *c)
{
	if (f->storage || !f->redis || f->emptied) return true;
	if (!gives_up(f, c, WISH_SKIP_SWEEP)) return job_done(f, c, JOB_SWEEP, WAIT_SWEEP);
	c->empty_sources = true;
	choose_wait(c, WAIT_SWEEP);
	return false;
}

/* --- forward ------------------------------------------------------------------------------- */

static bool may_hold(const struct transition_facts *f, struct transition_choice *c)
{
	if (f->paused) return false;
	/* Once a slice has been in DUAL the targets have keys of their own, which must stay. */
	if (!f->dirty && !job_done(f, c, JOB_CHECK, WAIT_CHECK)) return false;
	if (!f->dirty && !MUTATED(NOSCRUB) && !job_done(f, c, JOB_SCRUB, WAIT_SCRUB)) return false;
	if (f->lists_tags) {
		choose_wait(c, WAIT_TAGS);
		return false;
	}
	if (!f->retry_ms) return true;
	ask_again(c, f->retry_ms);
	choose_wait(c, WAIT_RETRY);
	return false;
}

static void forward_prepare(const struct transition_facts *f, struct transition_choice *c)
{
	if (!may_hold(f, c)) return;
	move_some(c->phases, PHASE_PREPARE, PHASE_HOLD, !f->roll);
	choose_usual_step(c, "targets are usable and clean");
}

static void forward_hold(const struct transition_facts *f, struct transition_choice *c)
{
	if (!marked(f, c)) return;
	bool more = any_in(f->phases, PHASE_PREPARE) && f->roll && !f->paused && !f->retry_ms;
	enter_dual(c, PHASE_HOLD, PHASE_DUAL);
	if (more) move_some(c->phases, PHASE_PREPARE, PHASE_HOLD, false);
	choose_usual_step(c, "no proxy writes by the old ring any more");
}

static void forward_dual(const struct transition_facts *f, struct transition_choice *c)
{
	if (!moved(f, c) || f->paused) return;
	if (MUTATED(NODRAINSTEP)) {
		choose_end(c, MOVE_FINISH, "moved");
		return;
	}
	move_all(c->phases, PHASE_DUAL, PHASE_DRAIN);
	choose_moved(f, c, "all keys are moved");
}

static void decide_forward(const struct transition_facts *f, struct transition_choice *c)
{
	if (any_in(f->phases, PHASE_HOLD)) forward_hold(f, c);
	else if (any_in(f->phases, PHASE_PREPARE)) forward_prepare(f, c);
	else if (any_in(f->phases, PHASE_DUAL)) forward_dual(f, c);
	else if (drained(f, c) && !f->paused)
		choose_end(c, MOVE_FINISH, "the new ring is the ring");
}

/* --- back ---------------------------------------------------------------------------------- */

/* In one step slices go from HOLD-R to DUAL-R, from HOLD to HOLD-R, and from DUAL to HOLD. */
static bool back_wave(const struct transition_facts *f, struct transition_choice *c)
{
	bool holds = any_in(f->phases, PHASE_HOLD) || any_in(f->phases, PHASE_HOLD_R);
	if (!holds && !any_in(f->phases, PHASE_DUAL)) return false;
	/* A new mark each time keys change hands, also from HOLD to HOLD-R: proxies that have not
	 * followed must not be served any more. */
	if (holds && !marked(f, c)) return true;
	if (any_in(f->phases, PHASE_HOLD_R)) enter_dual(c, PHASE_HOLD_R, PHASE_DUAL_R);
	if (MUTATED(SHORTABORT)) move_all(c->phases, PHASE_HOLD, PHASE_PREPARE);
	move_all(c->phases, PHASE_HOLD, PHASE_HOLD_R);
	if (!f->paused && !f->retry_ms && !f->lists_tags)
		move_some(c->phases, PHASE_DUAL, PHASE_HOLD, !f->roll);
	if (memcmp(c->phases, f->phases, sizeof(c->phases)) != 0)
		choose_usual_step(c, "on the way back");
	else if (f->lists_tags) choose_wait(c, WAIT_TAGS);
	else if (f->retry_ms) {
		ask_again(c, f->retry_ms);
		choose_wait(c, WAIT_RETRY);
	}
	return true;
}

static void decide_back(const struct transition_facts *f, struct transition_choice *c)
{
	if (any_in(f->phases, PHASE_DRAIN)) {
		if (f->paused || !sources_are_clean(f, c)) return;
		move_all(c->phases, PHASE_DRAIN, PHASE_DUAL);
		choose_usual_step(c, "on the way back");
		return;
	}
	if (back_wave(f, c)) return;
	if (any_in(f->phases, PHASE_DUAL_R)) {
		if (!moved(f, c) || f->paused) return;
		move_all(c->phases, PHASE_DUAL_R, PHASE_DRAIN_R);
		choose_moved(f, c, "the sources have their keys back");
		return;
	}
	if (any_in(f->phases, PHASE_DRAIN_R) && !drained(f, c)) return;
	if (!f->paused) choose_end(c, MOVE_RETURN, "the old ring stays");
}

/* --- the decision -------------------------------------------------------------------------- */

static void decide(const struct transition_facts *f, struct transition_choice *out)
{
	*out =
	    (struct transition_choice){ .dirty = f->dirty, .back = f->back, .paused = f->paused };
	memcpy(out->phases, f->phases, sizeof(out->phases));
	if (decide_wish(f, out)) return;
	bool prepared = count_in(f->phases, PHASE_PREPARE) == TRANSITION_SLICES;
	if (f->back && prepared) {
		choose_end(out, MOVE_RETURN, "the old ring stays");
		return;
	}
	if (prepared && decide_lost(f, out)) return;
	if (!f->acked) {
		if (prepared) {
			out->jobs = 1u << JOB_CHECK; /* it only reads */
			fence_lost(f, out);
		}
		/* Their proxies would acknowledge writes that the replica does not have. */
		if (f->first_replica) fence_late_agents(f, out);
		if (!decide_failed_hold(f, out)) choose_wait(out, WAIT_AGENTS);
		return;
	}
	if (decide_lost(f, out)) return;
	/* A server that does not take the mark must not keep all proxies in HOLD. */
	if (f->redis && f->jobs[JOB_MARK] != JOB_DONE && decide_failed_hold(f, out)) return;
	if (f->back) decide_back(f, out);
	else decide_forward(f, out);
	if (f->paused && out->move == MOVE_NONE && out->wait != WAIT_MARK) out->wait = WAIT_PAUSED;
}

/* A host that comes or goes holds up the next step, but not the jobs of this one. Only the mark
 * waits: it would close the connections of that host. */
static unsigned jobs_that_run_on(const struct transition_facts *f)
{
	struct transition_facts acked = *f;
	struct transition_choice c;
	acked.acked = true;
	decide(&acked, &c);
	return c.jobs & ~(1u << JOB_MARK);
}

void transition_decide(const struct transition_facts *f, struct transition_choice *out)
{
	decide(f, out);
	if (out->wait == WAIT_AGENTS && f->was_acked) out->jobs |= jobs_that_run_on(f);
	bool same_phases = memcmp(out->phases, f->phases, sizeof(f->phases)) == 0;
	if (skips_job(f)) out->wish_done = out->move > MOVE_STEP || !same_phases;
	/* Whatever ends this step, be it an abort or a HOLD that failed: servers that took the mark
	 * would refuse the one before it. */
	out->new_mark = out->move == MOVE_STEP && out->dirty && f->marking &&
			transition_needs_new_mark(f->phases);
}

/* --- how a ring is changed, and how that begins -------------------------------------------- */

bool transition_gives_keys_away(const struct pool_spec *from, const struct pool_spec *to)
{
	struct ring *old = NULL, *new = NULL;
	bool same =
	    pool_ring_build(from, &old) == ERR_NONE && pool_ring_build(to, &new) == ERR_NONE;
	same = same && ring_checksum(old) == ring_checksum(new);
	ring_free(&old);
	ring_free(&new);
	return !same;
}

bool transition_moves_keys(const struct pool_spec *from, const struct pool_spec *to)
{
	bool same = !transition_gives_keys_away(from, to);
	for (uint32_t i = 0; same && i < to->server_count; i++) {
		const struct server_spec *s = pool_spec_server(from, to->servers[i].ring_name);
		same = s && server_spec_same(s, &to->servers[i]);
	}
	return !same;
}

/* Without owners that all proxies agree on there is no way from one to the other. */
static bool two_rings_possible(const struct pool_spec *a, const struct pool_spec *b)
{
	return a->protocol == b->protocol && a->redis_db == b->redis_db &&
	       a->distribution != RING_RANDOM && b->distribution != RING_RANDOM &&
	       !pool_is_cluster(a) && !pool_is_cluster(b) && !a->auto_eject_hosts &&
	       !b->auto_eject_hosts && !pool_spec_doubled(a) && !pool_spec_doubled(b);
}

enum change_way transition_plan_change(const struct pool_spec *current, const struct spec *wanted)
{
	if (!current || wanted->transition == TRANSITION_INSTANT || MUTATED(ATONCE))
		return CHANGE_AT_ONCE;
	if (!two_rings_possible(current, wanted->pool)) return CHANGE_AT_ONCE;
	return transition_moves_keys(current, wanted->pool) ? CHANGE_BY_STEPS : CHANGE_AT_ONCE;
}

void transition_add_lost(struct transition_rules *r, const char *server)
{
	if (transition_is_lost(r, server)) return;
	char **more = realloc(r->lost, (r->lost_count + 1) * sizeof(*more));
	if (!more || !(more[r->lost_count] = strdup(server))) abort();
	r->lost = more;
	r->lost_count++;
}

void transition_begin(const struct spec *spec, const struct pool_spec *ring, const char *hex,
		      struct pool_state *next)
{
	pool_state_begin_transition(next, hex, PHASE_PREPARE);
	next->ring_epoch = next->epoch;
	struct transition_rules *r = &next->transition->rules;
	r->storage = spec->mode == MODE_STORAGE;
	r->hold_park_ms = spec->moving.hold_park_ms;
	r->move_max_bytes = spec->moving.value_max_bytes;
	/* From the first step on nobody asks the old box: it may come back at any moment. */
	for (uint32_t i = 0; r->storage && i < spec->pool->server_count; i++) {
		const struct server_spec *s = &spec->pool->servers[i];
		const struct server_spec *old = pool_spec_server(ring, s->ring_name);
		if (old && !server_spec_same(old, s) && spec_has_data(spec, s) &&
		    !pool_state_doubts(next, s))
			transition_add_lost(r, s->ring_name);
	}
}

bool transition_returns_by_steps(const struct spec *options, const struct pool_spec *ring)
{
	return options->transition == TRANSITION_TWO_RING && options->mode == MODE_CACHE &&
	       options->on_rejoin == REJOIN_FLUSH && ring->failover == FAILOVER_RING &&
	       two_rings_possible(ring, ring);
}

bool transition_is_prepared(const struct state_transition *t)
{
	return transition_is_whole(&t->rules) && t->rules.phases[0] == PHASE_PREPARE;
}

bool transition_is_under_way(const struct state_transition *t)
{
	return t && !transition_is_prepared(t);
}

/* --- texts --------------------------------------------------------------------------------- */

const char *transition_wait_text(enum transition_wait w)
{
	static const char *const texts[TRANSITION_WAIT_MAX] = {
		[WAIT_NOTHING] = "",
		[WAIT_AGENTS] = "agents that have not acknowledged this step",
		[WAIT_PAUSED] = "an operator: it is paused",
		[WAIT_CHECK] = "the targets: not all can be used yet",
		[WAIT_SCRUB] = "stale copies to be deleted from the targets",
		[WAIT_RETRY] = "some seconds, as the last hold took too long",
		[WAIT_MARK] = "the servers to take the new mark",
		[WAIT_MOVE] = "keys to be moved",
		[WAIT_DRAIN] = "about 5 s until the old ring is released",
		[WAIT_TAGS] = "one scan of the servers, which lists the keys by hash tag",
		[WAIT_SWEEP] = "copies left on the old servers to be deleted",
	};
	return w < TRANSITION_WAIT_MAX ? texts[w] : NULL;
}

const char *transition_job_name(enum transition_job j)
{
	static const char *const names[TRANSITION_JOB_MAX] = {
		[JOB_CHECK] = "check", [JOB_FENCE] = "fence", [JOB_SCRUB] = "scrub",
		[JOB_MARK] = "mark",   [JOB_MOVE] = "move",   [JOB_SWEEP] = "sweep",
	};
	return j < TRANSITION_JOB_MAX ? names[j] : NULL;
}

/* --- progress ------------------------------------------------------------------------------ */

void progress_note(struct progress *p, const struct progress_facts *f, uint64_t now_us)
{
	struct progress_facts *best = &p->best;
	bool same_goal = f->epoch == best->epoch && f->back == best->back;
	double share = same_goal && best->share > f->share ? best->share : f->share;
	if (!same_goal || f->step != best->step) {
		*best = *f;
		p->at_us = now_us;
		p->restarts = 0;
	} else {
		bool gains = (f->jobs_done & ~best->jobs_done) || f->worked > best->worked;
		if (gains) p->restarts = 0;
		else if (f->checked < best->checked) p->restarts++;
		if (gains || (f->checked > best->checked && p->restarts <= 1)) p->at_us = now_us;
		best->jobs_done |= f->jobs_done;
		best->worked = f->worked;
		best->checked = f->checked;
	}
	best->share = share;
}

/* --- reads of moving keys ------------------------------------------------------------------ */

struct reads {
	uint64_t hits, misses; /* at the new server; `misses` were found at the old one */
};

/* The latest report of one proxy about one pool. */
struct reporter {
	LIST_ENTRY(reporter) next;
	char *proxy;
	struct reads told;
	uint64_t at_ms;
};

struct warm_pool {
	LIST_ENTRY(warm_pool) next;
	char *name;
	LIST_HEAD(, reporter) reporters;
	struct reads now, before; /* the two halves of the window; `now` began at since_ms */
	uint64_t since_ms;
};

struct warmth {
	LIST_HEAD(, warm_pool) pools;
};

struct warmth *warmth_new(void)
{
	return calloc(1, sizeof(struct warmth));
}

static struct warm_pool *pool_find(const struct warmth *w, const char *name)
{
	struct warm_pool *p;
	LIST_FOREACH (p, &w->pools, next)
		if (strcmp(p->name, name) == 0) return p;
	return NULL;
}

static struct warm_pool *pool_add(struct warmth *w, const char *name, uint64_t now_ms)
{
	struct warm_pool *p = calloc(1, sizeof(*p));
	if (!p || !(p->name = strdup(name))) abort();
	p->since_ms = now_ms;
	LIST_INSERT_HEAD(&w->pools, p, next);
	return p;
}

static struct reporter *reporter_find(const struct warm_pool *p, const char *proxy)
{
	struct reporter *s;
	LIST_FOREACH (s, &p->reporters, next)
		if (strcmp(s->proxy, proxy) == 0) return s;
	return NULL;
}

static void reporter_add(struct warm_pool *p, const char *proxy, struct reads told, uint64_t now_ms)
{
	struct reporter *s = calloc(1, sizeof(*s));
	if (!s || !(s->proxy = strdup(proxy))) abort();
	s->told = told;
	s->at_ms = now_ms;
	LIST_INSERT_HEAD(&p->reporters, s, next);
}

/* Forget proxies that have been silent for longer than WARMTH_GAP_MS. */
static void reporters_forget(struct warm_pool *p, uint64_t now_ms)
{
	struct reporter *s, *next;
	LIST_FOREACH_SAFE (s, &p->reporters, next, next) {
		if (now_ms - s->at_ms <= WARMTH_GAP_MS) continue;
		LIST_REMOVE(s, next);
		free(s->proxy);
		free(s);
	}
}

static void pool_free(struct warm_pool *p)
{
	reporters_forget(p, UINT64_MAX); /* all */
	LIST_REMOVE(p, next);
	free(p->name);
	free(p);
}

/* Forget pools without reports: their transition is over. */
static void warmth_forget(struct warmth *w, uint64_t now_ms)
{
	struct warm_pool *p, *next;
	LIST_FOREACH_SAFE (p, &w->pools, next, next) {
		reporters_forget(p, now_ms);
		if (LIST_EMPTY(&p->reporters) && now_ms - p->since_ms > WARMTH_MS) pool_free(p);
	}
}

void warmth_free(struct warmth **w)
{
	if (!*w) return;
	while (!LIST_EMPTY(&(*w)->pools)) pool_free(LIST_FIRST(&(*w)->pools));
	free(*w);
	*w = NULL;
}

static void pool_turn(struct warm_pool *p, uint64_t now_ms)
{
	uint64_t age_ms = now_ms - p->since_ms;
	if (age_ms < WARMTH_HALF_MS) return;
	p->before = age_ms < 2 * WARMTH_HALF_MS ? p->now : (struct reads){ 0 };
	p->now = (struct reads){ 0 };
	p->since_ms = now_ms - age_ms % WARMTH_HALF_MS;
}

void warmth_note(struct warmth *w, const char *pool, const char *proxy, uint64_t hits,
		 uint64_t misses, uint64_t now_ms)
{
	struct reads told = { hits, misses };
	warmth_forget(w, now_ms);
	struct warm_pool *p = pool_find(w, pool);
	if (!p) p = pool_add(w, pool, now_ms);
	pool_turn(p, now_ms);
	struct reporter *s = reporter_find(p, proxy);
	if (!s) {
		reporter_add(p, proxy, told, now_ms);
		return;
	}
	if (hits >= s->told.hits && misses >= s->told.misses) {
		p->now.hits += hits - s->told.hits;
		p->now.misses += misses - s->told.misses;
	}
	s->told = told;
	s->at_ms = now_ms;
}

int warmth_percent(struct warmth *w, const char *pool, uint64_t now_ms)
{
	struct warm_pool *p = pool_find(w, pool);
	if (!p) return -1;
	pool_turn(p, now_ms);
	uint64_t hits = p->now.hits + p->before.hits;
	uint64_t reads = hits + p->now.misses + p->before.misses;
	return reads < WARMTH_READS_MIN ? -1 : (int)(100 * hits / reads);
}

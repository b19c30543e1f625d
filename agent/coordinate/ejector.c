#include "agent/coordinate/ejector.h"

#include <stdlib.h>

#include "agent/coordinate/eject/flushing.h"
#include "agent/coordinate/eject/evidence.h"
#include "agent/coordinate/eject/lost_deletes.h"
#include "agent/coordinate/eject/stale_copies.h"
#include "agent/coordinate/spec/dns_spec.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/transition/transition.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"

enum {
	HOLD_MAX_MS = 5000,	 /* held keys wait so long for agents, and for the sweeper */
	HOLD_REFUSING_MS = 400,	 /* a late proxy gets no old value from a server that refuses it */
	HOLD_RESTART_MS = 18000, /* see is_sweep_late() */
	HOLD_POLL_MS = 50,
	STUCK_US = 5000000,
	/* What the state needs for ... */
	EJECTION_BYTES = 26, /* ... a held server, besides its name */
	FLAG_BYTES = 20,     /* ... `held` or `returning` */
	UNSWEPT_BYTES = 80,
	TRANSITION_BYTES = 450,
};

struct ejector {
	struct verdict *verdict; /* NULL: to be read */
	uint32_t spare;		 /* see ejector_spare() */
	bool cap_reached;
	uint64_t asked_epoch; /* see ask_agents(); 0: nothing is asked */
	uint32_t asked_step;
	json_t *held_since_us; /* {SERVER: when we first saw it held}; may be NULL */
	json_t *unheard;       /* {SERVER: true}: some host has missed their return; may be NULL */
	uint64_t stuck_us;     /* see ejector_awaited(); 0: nothing waits */
	bool gutter_due;       /* the pool that takes over has to be emptied */
	struct lost_deletes lost;
};

/* How an ejected server gets its keys back. */
enum way_back {
	BACK_AT_ONCE,
	BACK_BY_TRANSITION, /* which brings the values of its stand-ins along */
	BACK_BY_HOLD,	    /* its keys are held for a moment, and then are misses */
};

/* One call of ejector_judge(). */
struct judging {
	struct managed_pool *mp;
	const struct barrier_result *barrier;
	const struct spec *options;
	struct members all;
	bool is_cache, flushes;
	enum way_back way_back;
	size_t room_bytes; /* in the state */
	bool asks;	   /* see ask_agents() */
	struct pool_state next;
	bool has_other_servers, has_other_holds; /* how `next` differs */
};

/* --- waiting for agents -------------------------------------------------------------------- */

static bool is_asked(const struct managed_pool *mp)
{
	const struct ejector *ej = mp->ejector;
	if (!ej->asked_epoch || mp->state.epoch < ej->asked_epoch) return false;
	return mp->state.epoch > ej->asked_epoch || mp->state.step >= ej->asked_step;
}

/* Keys are about to leave a server that works well. A host that does not hear of it would go on to
 * read and write there. So agents first get a step in which nothing changes: it shows who stands
 * still, while all keys are served. True: that step, or a later one, is in force. */
static bool ask_agents(struct judging *j)
{
	j->asks = true;
	return is_asked(j->mp);
}

static void note_held(struct managed_pool *mp)
{
	json_t *before = mp->ejector->held_since_us, *all = json_object();
	for (uint32_t i = 0; i < mp->state.ejected_count; i++) {
		const struct ejection *e = &mp->state.ejected[i];
		json_t *since = json_object_get(before, e->server);
		if (!e->held) continue;
		json_object_set_new(all, e->server,
				    since ? json_incref(since)
					  : json_integer((json_int_t)clock_now_us()));
		managed_pool_run_in(mp, HOLD_POLL_MS);
	}
	json_decref(before);
	mp->ejector->held_since_us = all;
}

static bool is_held_for(const struct judging *j, const char *server, uint64_t ms)
{
	const json_t *since = json_object_get(j->mp->ejector->held_since_us, server);
	return since && clock_now_us() - (uint64_t)json_integer_value(since) >= ms * 1000;
}

/* --- what the verdict has to know ---------------------------------------------------------- */

/* What operators say of servers counts at once, also while the rest of their spec has to wait.
 * While a spec is refused, no server is pinned out that was not before, and none returns: the
 * options in force may have a pin that was taken away since. */
static enum pin wanted_pin(const struct managed_pool *mp, const char *server)
{
	const struct spec *newest = options_wanted(mp);
	if (dns_spec_is_gone(mp, server)) return PIN_OUT;
	if (newest && !options_refusal(mp)->why[0]) return spec_pin(newest, server);
	if (verdict_is_pinned_out(mp->ejector->verdict, server)) return PIN_OUT;
	enum pin pin = spec_pin(options_in_force(mp), server);
	return pin == PIN_OUT ? PIN_NONE : pin;
}

static void set_pin(struct judging *j, struct verdict_server *s)
{
	struct managed_pool *mp = j->mp;
	const struct state_transition *t = mp->state.transition;
	/* It misses deletes, so it has to go the way of an ejected server. */
	if (j->is_cache && j->flushes && t && transition_is_lost(&t->rules, s->name)) {
		s->pin = PIN_OUT;
		s->pin_why = "the transition has given it up";
		return;
	}
	s->pin = wanted_pin(mp, s->name);
	if (dns_spec_is_gone(mp, s->name))
		s->pin_why = "DNS has dropped it, and it does not answer";
	if (s->pin != PIN_OUT || !s->serves || !j->is_cache ||
	    mp->body->pools[0].failover == FAILOVER_ERROR)
		return;
	if (ask_agents(j) && j->barrier->acked && !j->barrier->excluded) return;
	managed_pool_notice(mp, s->name, "is ejected as soon as all agents have acknowledged that");
	s->pin = PIN_NONE;
}

/* Does a spec without this server wait, or is it on its way? */
static bool is_leaving(struct managed_pool *mp, const struct server_spec *s)
{
	const struct spec *wanted = options_wanted(mp);
	if (!wanted || options_refusal(mp)->why[0] || !mp->state.transition ||
	    mp->state.transition->back)
		return false;
	const struct server_spec *is = pool_spec_server(wanted->pool, s->ring_name);
	return !is || !server_spec_same(is, s);
}

static enum way_back choose_way_back(const struct judging *j)
{
	const struct pool_state *s = &j->mp->state;
	if (!transition_returns_by_steps(j->options, &j->mp->body->pools[0])) return BACK_AT_ONCE;
	const bool is_quiet = !s->transition && !pool_state_holds_keys(s) && !s->unswept[0] &&
			      !j->mp->ejector->cap_reached;
	const bool fits = j->room_bytes > TRANSITION_BYTES + (size_t)s->ejected_count * FLAG_BYTES;
	/* A Redis is flushed by a script, and keys move by scripts. */
	const bool can_move =
	    j->mp->body->pools[0].protocol != PROTOCOL_REDIS || !flushing_was_refused(j->mp);
	return is_quiet && fits && can_move ? BACK_BY_TRANSITION : BACK_BY_HOLD;
}

/* A step would make HOLD longer. And a cache's targets were scrubbed for the owners of now. */
static bool keys_change_hands(const struct judging *j)
{
	const struct state_transition *t = j->mp->state.transition;
	if (!t) return false;
	const enum phase lead = transition_lead(t->rules.phases);
	return lead == PHASE_HOLD || lead == PHASE_HOLD_R ||
	       (j->is_cache && !transition_is_whole(&t->rules));
}

static bool is_ready_to_return(const struct judging *j, const char *server)
{
	if (j->flushes && !flushing_is_done(j->mp, server)) return false;
	if (keys_change_hands(j)) return false;
	return j->way_back != BACK_BY_HOLD ||
	       is_held_for(j, server, j->barrier->heard ? 0 : HOLD_MAX_MS);
}

static void complete_evidence(struct judging *j, struct evidence *ev)
{
	size_t longest = 0;
	for (uint32_t i = 0; i < j->all.count; i++) {
		struct verdict_server *s = &ev->servers[i];
		s->lost_notes = lost_deletes_why(&j->mp->ejector->lost, s->name);
		/* Their nodes go first, or they would eject the server again. */
		s->hold = !is_ready_to_return(j, s->name) || s->lost_notes;
		s->leaves = j->is_cache && (s->vote_count > 0 || !s->serves) &&
			    is_leaving(j->mp, j->all.items[i].server);
		set_pin(j, s);
		if (strlen(s->name) > longest) longest = strlen(s->name);
	}
	ev->in.settings = j->options->ejection;
	/* While a store's server is out, nobody has its keys. */
	ev->in.returns_at_once = j->options->mode == MODE_STORAGE;
	ev->in.follows_state = j->is_cache;
	if (j->room_bytes > UNSWEPT_BYTES)
		ev->in.room =
		    (uint32_t)((j->room_bytes - UNSWEPT_BYTES) / (longest + EJECTION_BYTES));
}

/* --- from a verdict to the next state ------------------------------------------------------ */

static struct ejection *next_ejection(struct judging *j, const char *server)
{
	return &j->next.ejected[pool_state_ejection(&j->next, server) - j->next.ejected];
}

/* The keys of a store exist nowhere else, so its transition waits for the server instead. */
static void eject(struct judging *j, const char *server, const struct verdict_status *s)
{
	const struct pool_spec *ring = &j->mp->body->pools[0];
	const bool keys_move = transition_is_under_way(j->mp->state.transition);
	if (keys_move && !j->is_cache) return;
	flushing_forget(j->mp, j->mp->name, server);
	if (ring->failover == FAILOVER_POOL) flushing_forget(j->mp, ring->failover_pool, NULL);
	pool_state_restore(&j->next, server); /* it may be on its way back */
	pool_state_eject(&j->next, server, s->since_ms, s->why);
	next_ejection(j, server)->held = ring->failover != FAILOVER_ERROR || keys_move;
	j->has_other_servers = true;
}

static void take_back(struct judging *j, const char *server)
{
	struct managed_pool *mp = j->mp;
	struct pool_state *next = &j->next;
	flushing_forget(mp, mp->name, server);
	if (j->way_back != BACK_AT_ONCE && barrier_silent_count(mp->c) > 0) {
		if (!mp->ejector->unheard) mp->ejector->unheard = json_object();
		json_object_set_new(mp->ejector->unheard, server, json_true());
	}
	j->has_other_servers = true;
	if (j->way_back == BACK_BY_TRANSITION) {
		next_ejection(j, server)->returning = true;
		if (!next->transition)
			transition_begin(j->options, &mp->body->pools[0], next->ring, next);
		return;
	}
	pool_state_restore(next, server);
	if (j->way_back == BACK_BY_HOLD)
		stale_copies_record_return(mp, &j->all, verdict_regained(mp->ejector->verdict),
					   server, next);
	/* It keeps its values, but those of keys that move away are old. */
	if (j->is_cache && !j->flushes && transition_is_under_way(next->transition))
		transition_add_lost(&next->transition->rules, server);
}

/* The server is well again. */
static void prepare_return(struct judging *j, const struct pool_member *m)
{
	struct managed_pool *mp = j->mp;
	const bool holds = j->way_back == BACK_BY_HOLD && !is_held_for(j, m->name, 0);
	if (!j->flushes || keys_change_hands(j)) return;
	if (holds && !(ask_agents(j) && j->barrier->heard)) {
		if (barrier_is_late(mp))
			managed_pool_notice(mp, m->name,
					    "returns as soon as all running agents follow");
		return;
	}
	if (!flushing_run(mp, mp, m->name, m->server) || !holds || !flushing_set_up(mp, m) ||
	    pool_state_room(&j->next) < FLAG_BYTES)
		return;
	next_ejection(j, m->name)->held = true;
	j->has_other_holds = true;
}

/* With failover: pool:NAME the pool that takes over (the gutter) is emptied while keys are held, if
 * it has copies from the last time that a server was out. If another server is out then, that costs
 * misses, but no old value. False: not yet. */
static bool gutter_is_clean(struct managed_pool *mp)
{
	struct ejector *ej = mp->ejector;
	bool pending, clean = true;
	const struct pool_spec *ring = &mp->body->pools[0];
	if (ring->failover != FAILOVER_POOL) return true;
	if (pool_state_holds_keys(&mp->state)) ej->gutter_due |= verdict_had_returns(ej->verdict);
	if (!ej->gutter_due) return true;
	struct managed_pool *gutter = managed_pool_find(mp->c, ring->failover_pool);
	const struct pool_spec *now = gutter ? managed_pool_ring(gutter, &pending) : NULL;
	for (uint32_t i = 0; now && i < now->server_count; i++)
		if (!pool_state_ejection(&gutter->state, now->servers[i].ring_name))
			clean &=
			    flushing_run(mp, gutter, now->servers[i].ring_name, &now->servers[i]);
	if (!now || !clean) return false;
	ej->gutter_due = false;
	verdict_forget_returns(ej->verdict);
	return true;
}

/* After a return all other servers are unswept, so to empty them costs the whole cache. It is
 * cheaper to wait for a server that only restarts once more. */
static bool is_sweep_late(const struct judging *j, const char *server,
			  const struct verdict_status *s)
{
	const bool may_be_back_soon = s->refuses || s->returnable;
	return is_held_for(j, server,
			   j->next.unswept_by_returns && may_be_back_soon ? HOLD_RESTART_MS
									  : HOLD_MAX_MS);
}

/* Let other servers take over the keys of a held one. No time limit ends the wait for old copies.
 */
static void release(struct judging *j, const char *server, const struct verdict_status *s,
		    bool is_gutter_clean)
{
	const bool is_late = is_held_for(j, server, HOLD_MAX_MS);
	const bool is_unused = j->barrier->heard || (s->refuses && !s->answers &&
						     is_held_for(j, server, HOLD_REFUSING_MS));
	const bool returns =
	    s->returnable && flushing_is_done(j->mp, server) && !keys_change_hands(j);
	if (returns || !(is_late || (is_unused && is_gutter_clean))) return;
	if (!stale_copies_are_gone(j->mp, &j->all, verdict_regained(j->mp->ejector->verdict),
				   server, is_sweep_late(j, server, s), &j->next))
		return;
	next_ejection(j, server)->held = false;
	j->has_other_holds = true;
}

/* The stand-ins have no old values before a return has ended, so it can stop at any step. */
static void stop_vain_return(struct judging *j)
{
	struct pool_state *next = &j->next;
	if (!pool_state_is_returning(&j->mp->state) || !next->transition) return;
	/* Its jobs would wait for a bad server that has to stay in. */
	const bool is_stuck =
	    j->mp->ejector->cap_reached && transition_is_prepared(next->transition);
	for (uint32_t i = 0; is_stuck && i < next->ejected_count; i++)
		next->ejected[i].returning = false;
	if (pool_state_is_returning(next)) return;
	pool_state_end_transition(next);
	managed_pool_decide(j->mp, "transition undone", NULL,
			    "a server has failed during a return");
	j->has_other_servers = true;
}

/* The proxies of a host that has missed a return have gone on to write to the stand-ins. */
static void sweep_behind_hosts(struct judging *j)
{
	struct ejector *ej = j->mp->ejector;
	if (!ej->unheard || !j->barrier->acked || j->way_back != BACK_BY_TRANSITION ||
	    j->has_other_servers)
		return;
	for (uint32_t i = 0; i < j->all.count; i++) {
		const char *server = j->all.items[i].name;
		if (!json_object_get(ej->unheard, server) || !pool_state_serves(&j->next, server))
			continue;
		stale_copies_record_return(j->mp, &j->all, verdict_regained(ej->verdict), server,
					   &j->next);
		j->has_other_holds = true;
	}
	json_decref(ej->unheard);
	ej->unheard = NULL;
}

/* In j->next exactly those servers are out that the verdict says. */
static void make_next_state(struct judging *j, const struct verdict_output *out)
{
	struct managed_pool *mp = j->mp;
	const bool is_gutter_clean = gutter_is_clean(mp);
	for (uint32_t i = 0; i < j->all.count; i++) {
		const struct pool_member *m = &j->all.items[i];
		const struct verdict_status *s = &out->status[i];
		const bool serves = pool_state_serves(&mp->state, m->name);
		if (s->out && serves) eject(j, m->name, s);
		else if (!s->out && !serves) take_back(j, m->name);
		else if (s->returnable) prepare_return(j, m);
		else if (s->out) flushing_forget(mp, mp->name, m->name);
		else if (lost_deletes_why(&mp->ejector->lost, m->name))
			lost_deletes_flush_in_place(&mp->ejector->lost, mp, m);
	}
	stop_vain_return(j);
	sweep_behind_hosts(j);
	for (uint32_t i = 0; i < j->all.count && !j->has_other_servers; i++)
		if (is_held_for(j, j->all.items[i].name, 0))
			release(j, j->all.items[i].name, &out->status[i], is_gutter_clean);
}

/* False: the state stays as it is. A transition keeps its epoch. */
static bool number_next_state(struct judging *j)
{
	struct ejector *ej = j->mp->ejector;
	struct pool_state *next = &j->next;
	const bool asks_now = j->asks && !is_asked(j->mp);
	if (!j->asks) ej->asked_epoch = 0;
	if (!j->has_other_servers && !j->has_other_holds && !asks_now) return false;
	next->step++;
	if (j->has_other_servers && !j->mp->state.transition) {
		next->epoch++;
		next->step = 0;
		if (next->transition) next->ring_epoch = next->epoch;
	}
	if (asks_now) {
		ej->asked_epoch = next->epoch;
		ej->asked_step = next->step;
	}
	return true;
}

static void chain_document(struct managed_pool *mp, struct chain *chain, json_t *doc,
			   const struct mirror_node *verdict)
{
	char path[STORE_PATH_MAX];
	char *text = json_text_take(doc, JSON_COMPACT | JSON_SORT_KEYS);
	pool_path(path, mp->name, "verdict");
	chain_put(chain, path, slice_of(text),
		  verdict->state == MIRROR_OK ? verdict->stat.version : -1);
	free(text);
}

static void decide(struct judging *j, const struct evidence *ev, const struct mirror_node *verdict,
		   const struct mirror_node *state)
{
	struct managed_pool *mp = j->mp;
	struct ejector *ej = mp->ejector;
	struct verdict_output out;
	const uint64_t now_ms = clock_wall_us() / 1000;
	verdict_decide(ej->verdict, &ev->in, now_ms, &out);
	ej->spare = out.spare;
	ej->cap_reached = out.panic;
	if (out.next_ms)
		coordination_run_in(mp->c, out.next_ms > now_ms ? out.next_ms - now_ms : 0);
	for (uint32_t i = 0; i < out.event_count; i++)
		managed_pool_decide(mp, verdict_what_text(out.events[i].what), out.events[i].server,
				    out.events[i].why);
	pool_state_copy(&j->next, &mp->state);
	make_next_state(j, &out);
	if (number_next_state(j) || out.event_count > 0) {
		struct chain *chain = managed_pool_chain(mp);
		chain_document(mp, chain, verdict_save(ej->verdict), verdict);
		managed_pool_commit(mp, chain, &j->next, state->stat.version);
	}
	pool_state_fini(&j->next);
}

static bool read_verdict(struct managed_pool *mp, const struct mirror_node *node)
{
	if (node->state == MIRROR_PENDING) return false;
	if (mp->ejector->verdict) return true;
	json_t *doc =
	    node->state == MIRROR_OK ? json_loadb(node->data.p, node->data.n, 0, NULL) : NULL;
	mp->ejector->verdict = verdict_load(doc);
	json_decref(doc);
	return true;
}

void ejector_judge(struct managed_pool *mp, const struct mirror_node *state,
		   const struct barrier_result *b)
{
	char path[STORE_PATH_MAX];
	const struct state_transition *t = mp->state.transition;
	struct evidence ev;
	bool pending;
	if (!managed_pool_ring(mp, &pending) || (t && !managed_pool_read_rings(mp))) return;
	/* A Redis Cluster judges its own nodes. */
	if (pool_is_cluster(&mp->body->pools[0])) {
		ejector_forget(mp);
		return;
	}
	pool_path(path, mp->name, "verdict");
	const struct mirror_node *verdict = mirror_data(mp->c->mirror, path);
	if (!read_verdict(mp, verdict)) return;
	struct judging j = { .mp = mp,
			     .barrier = b,
			     .options = options_in_force(mp),
			     .all = managed_pool_members(mp),
			     .room_bytes = pool_state_room(&mp->state) };
	j.is_cache = j.options->mode == MODE_CACHE && !(t && t->rules.storage);
	j.flushes = (j.is_cache && j.options->on_rejoin == REJOIN_FLUSH) || MUTATED(FLUSHSTORE);
	j.way_back = choose_way_back(&j);
	json_decref(mp->notices);
	mp->notices = NULL;
	note_held(mp);
	evidence_read(&ev, mp, &j.all);
	ev.pending |= !lost_deletes_read(&mp->ejector->lost, mp, &j.all, j.flushes);
	complete_evidence(&j, &ev);
	if (!ev.pending) decide(&j, &ev, verdict, state);
	const bool waits = mp->notices || pool_state_holds_keys(&mp->state) ||
			   (t && pool_state_is_returning(&mp->state) && transition_is_prepared(t));
	if (!waits || !j.is_cache) mp->ejector->stuck_us = 0;
	else if (!mp->ejector->stuck_us) mp->ejector->stuck_us = clock_now_us();
	evidence_fini(&ev);
	members_fini(&j.all);
}

/* --- for the other parts ------------------------------------------------------------------- */

uint32_t ejector_spare(const struct managed_pool *mp, bool *cap_reached_out)
{
	*cap_reached_out = mp->ejector->cap_reached;
	return mp->ejector->spare;
}

const json_t *ejector_regained(const struct managed_pool *mp)
{
	return mp->ejector->verdict ? verdict_regained(mp->ejector->verdict) : NULL;
}

void ejector_awaited(const struct managed_pool *mp, json_t *out)
{
	const uint64_t since_us = mp->ejector->stuck_us;
	if (!mp->body || !mp->has_state || !since_us || clock_now_us() - since_us < STUCK_US)
		return;
	for (uint32_t i = 0; i < mp->body->pools[0].server_count; i++) {
		const char *server = mp->body->pools[0].servers[i].ring_name;
		if (pool_state_serves(&mp->state, server) || flushing_has_failed(mp, server))
			json_object_set_new(out, server, json_true());
	}
}

bool ejector_finds_bad(const struct managed_pool *mp, const char *server)
{
	return mp->ejector->verdict && verdict_is_out(mp->ejector->verdict, server);
}

void ejector_forget_verdict(struct managed_pool *mp)
{
	verdict_free(&mp->ejector->verdict);
}

void ejector_chain_verdict(struct managed_pool *mp, struct chain *chain, const struct pool_state *s,
			   const struct mirror_node *verdict)
{
	json_t *out = json_array();
	for (uint32_t i = 0; i < s->ejected_count; i++)
		json_array_append_new(out, json_pack("{s:s, s:I, s:I, s:s}", "server",
						     s->ejected[i].server, "since",
						     (json_int_t)s->ejected[i].since_ms, "until",
						     (json_int_t)(clock_wall_us() / 1000), "why",
						     s->ejected[i].why ? s->ejected[i].why : ""));
	chain_document(mp, chain, json_pack("{s:o}", "ejected", out), verdict);
	ejector_forget_verdict(mp);
}

/* --- life ---------------------------------------------------------------------------------- */

struct ejector *ejector_new(void)
{
	struct ejector *ej = xcalloc(1, sizeof(*ej));
	return ej;
}

void ejector_forget(struct managed_pool *mp)
{
	struct ejector *ej = mp->ejector;
	verdict_free(&ej->verdict);
	json_decref(ej->held_since_us);
	json_decref(ej->unheard);
	lost_deletes_forget(&ej->lost);
	*ej = (struct ejector){ 0 };
	flushing_forget(mp, NULL, NULL);
	json_decref(mp->notices);
	mp->notices = NULL;
}

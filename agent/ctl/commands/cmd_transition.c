/* cmd_transition.c - a pool on its way from one ring to another: how it goes, and what shall become
 * of it.
 *
 * A wish is a node of its own, which says which transition it means: the coordinator grants it, or
 * drops it when that one is over. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/spec/peak_warnings.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/cost.h"
#include "agent/view/out.h"
#include "agent/view/peak_query.h"
#include "agent/view/status_text.h"
#include "agent/view/tree_transition.h"
#include "agent/view/view.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/ring_body.h"

/* --- status -------------------------------------------------------------------------------- */

static enum ctl_exit status_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	struct arena arena = { 0 };
	json_t *all = arena_hold(&arena, json_array());
	bool has_any = false;
	enum ctl_exit e = views_read(c, a->count > 0 ? a->operands[0] : NULL,
				     VIEW_SPEC | VIEW_STATE | VIEW_STATUS, &views);
	for (uint32_t i = 0; e == CTL_OK && i < views.count; i++) {
		const struct transition_status *t = tree_transition_of(&arena, &views.items[i]);
		if (c->json) json_array_append_new(all, JSON_OF(transition_status, t));
		else tell_walk(t);
		has_any |= t->is_running;
	}
	if (e == CTL_OK && c->json) out_json(json_incref(all));
	else if (e == CTL_OK && !has_any) out_line("no pool is in transition");
	arena_fini(&arena);
	views_fini(&views);
	return e;
}

const struct ctl_command cmd_transition_status = {
	.name = "transition status",
	.operands = "[POOL]",
	.help = "show the progress of ring changes, and what they are waiting for",
	.most = 1,
	.first = OPERAND_POOL,
	.run = status_run,
};

/* --- wishes -------------------------------------------------------------------------------- */

static void wish_print(struct ctl *c, const struct pool_view *v, const char *word,
		       const char *server)
{
	char what[300];
	snprintf(what, sizeof(what), "transition %s%s%s", word, server != NULL ? " " : "",
		 server != NULL ? server : "");
	operator_log(c, v->name, what, "");
	if (c->json)
		out_json(json_pack("{s:s, s:s, s:I, s:s?}", "pool", v->name, "wish", word, "epoch",
				   (json_int_t)v->state.epoch, "server", server));
	else
		out_line("%s: asked the coordinator: %s%s%s (transition %llu)", v->name, word,
			 server != NULL ? " " : "", server != NULL ? server : "",
			 (unsigned long long)v->state.epoch);
}

static enum ctl_exit wish_tell(struct ctl *c, const struct pool_view *v, const char *word,
			       const char *server)
{
	enum ctl_exit e = wish_write(c, v, word, server);
	if (e == CTL_OK && !c->dry_run) wish_print(c, v, word, server);
	return e;
}

static enum ctl_exit wish_run(struct ctl *c, const struct args *a, const char *wish)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_STATE, &views);
	if (e == CTL_OK && (!views.items->has_state || !views.items->state.transition)) {
		ctl_say("%s: there is no transition", a->operands[0]);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK) e = wish_tell(c, views.items, wish, NULL);
	views_fini(&views);
	return e;
}

static enum ctl_exit pause_run(struct ctl *c, const struct args *a)
{
	return wish_run(c, a, "pause");
}

static enum ctl_exit resume_run(struct ctl *c, const struct args *a)
{
	return wish_run(c, a, "resume");
}

/* Say what the way back costs where memcached servers cannot list their keys, or have no cas. */
static void abort_tell_memcached(const struct pool_view *v)
{
	struct memcached_cost cost;
	struct scratch text = { 0 };
	if (!v->state.transition->dirty || !view_pool(v) || !view_goal(v)) return;
	memcached_cost_of_abort(view_pool(v), view_goal(v), &v->state, &cost);
	memcached_cost_text(&cost, &text);
	if (text.n > 0)
		out_note("%s: keys go back to their old servers%.*s", v->name, (int)text.n, text.p);
	scratch_fini(&text);
	memcached_cost_fini(&cost);
}

/* Say which Redis servers lack the memory for the way back. */
static void abort_tell_peaks(const struct ctl *c, const struct pool_view *v)
{
	const struct peak_question q = { .from = view_goal(v),
					 .to = view_pool(v),
					 .is_store = v->state.transition->rules.storage,
					 .is_abort = true };
	struct peaks peaks;
	if (!v->state.transition->dirty || !q.from || !q.to) return;
	peak_query(q, NULL, &peaks);
	peak_warnings(c, v->name, v->spec, &peaks);
	peaks_fini(&peaks);
}

/* Say what scripts can lose while keys move between these rings; either may be NULL. */
static void tell_script_risk(const struct pool_view *v, const struct pool_spec *from,
			     const struct pool_spec *to)
{
	const char *risk = from && to ? cost_script_risk(from, to) : NULL;
	if (risk) out_note("%s: %s", v->name, risk);
}

static void tell_single_server(const struct pool_view *v)
{
	struct scratch text = { 0 };
	if (view_pool(v)) cost_single_server_text(view_pool(v), v->spec->pool, &text);
	if (text.n > 0) out_note("%s: %.*s", v->name, (int)text.n, text.p);
	scratch_fini(&text);
}

/* Say what an abort takes back, and what happens then. */
static void abort_tell(const struct pool_view *v)
{
	struct arena a = { 0 };
	const struct transition_status *t = tree_transition_of(&a, v);
	out_note("%s: this undoes: %s (%s)", v->name, server_diff_text(&a, t->change),
		 transition_progress_text(&a, t));
	if (t->then != NULL)
		out_note("%s: the spec was edited since, so the next change begins afterwards: "
			 "%s. To prevent that, first write into the spec what you want",
			 v->name,
			 server_diff_text(&a, server_diff_of(&a, view_pool(v), v->spec->pool)));
	arena_fini(&a);
}

static enum ctl_exit abort_view(struct ctl *c, const struct args *a, const struct pool_view *v)
{
	const struct pool_spec *ring = view_pool(v), *next = view_goal(v);
	if (!v->has_state || !v->state.transition) {
		ctl_say("%s: there is no transition", v->name);
		return CTL_REFUSED;
	}
	if (v->state.transition->dirty && ring && next &&
	    pool_change_is_one_way(&v->state.transition->rules, ring, next)) {
		ctl_say("%s: this transition cannot go back: a server was given up, or replaced by "
			"its replica, and the old ring would use it again. Wait for its end, then "
			"change the ring again",
			v->name);
		return CTL_REFUSED;
	}
	if (v->state.transition->back) {
		out_note("%s: it is going back already", v->name);
		return CTL_OK;
	}
	abort_tell(v);
	abort_tell_memcached(v);
	abort_tell_peaks(c, v);
	if (v->state.transition->dirty) tell_script_risk(v, next, ring);
	/* A script knows what it wants. A person may have an earlier change in mind. */
	if (args_option(a, "yes") != NULL || c->dry_run || !isatty(STDIN_FILENO))
		return wish_tell(c, v, "abort", NULL);
	ctl_say("%s: if that is what you want, add --yes", v->name);
	return CTL_REFUSED;
}

static enum ctl_exit abort_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	enum ctl_exit e =
	    views_read(c, a->operands[0], VIEW_SPEC | VIEW_STATE | VIEW_STATUS, &views);
	if (e == CTL_OK) e = abort_view(c, a, views.items);
	views_fini(&views);
	return e;
}

const struct ctl_command cmd_transition_pause = {
	.name = "transition pause",
	.operands = "POOL",
	.help = "pause a transition in its current phase",
	.more = "The copying of keys pauses too. A transition in the phase `hold` first leaves "
		"that\n"
		"phase, because it blocks writes to moving keys.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.run = pause_run,
};

const struct ctl_command cmd_transition_resume = {
	.name = "transition resume",
	.operands = "POOL",
	.help = "continue after a manual or automatic pause",
	.more = "A storage pool, or a pool with replicas, pauses by itself when a server restarts "
		"while keys move.\n"
		"If the phase `hold` has timed out, this command retries it immediately.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.run = resume_run,
};

static const struct ctl_option abort_options[] = {
	{ "yes", 'y', NULL, "yes, undo this change" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_transition_abort = {
	.name = "transition abort",
	.operands = "POOL",
	.help = "go back to the old ring, without losing anything",
	.more = "Shows what is undone, and on a terminal requires --yes. The spec keeps the new\n"
		"servers, but only `transition retry` restarts the change. You can also abort by "
		"writing\n"
		"the old servers back into the spec.\n",
	.options = abort_options,
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.run = abort_run,
};

/* --- retry --------------------------------------------------------------------------------- */

static enum ctl_exit retry_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	enum ctl_exit e =
	    views_read(c, a->operands[0], VIEW_SPEC | VIEW_STATE | VIEW_STATUS, &views);
	const struct pool_view *v = views.items;
	if (e == CTL_OK && v->has_state && v->state.transition) {
		ctl_say("%s: a transition is under way", v->name);
		e = CTL_REFUSED;
	} else if (e == CTL_OK &&
		   (!v->has_state || (v->state.undone[0] == '\0' &&
				      strcmp(out_string(v->status, "state"), "undone") != 0))) {
		ctl_say("%s: no change was aborted", v->name);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK && v->spec) tell_script_risk(v, view_pool(v), v->spec->pool);
	if (e == CTL_OK && v->spec) tell_single_server(v);
	if (e == CTL_OK) e = wish_tell(c, v, "retry", NULL);
	views_fini(&views);
	return e;
}

const struct ctl_command cmd_transition_retry = {
	.name = "transition retry",
	.operands = "POOL",
	.help = "restart a change that was aborted",
	.more =
	    "You also need it after restoring the tree from a backup: a restored spec counts as\n"
	    "aborted if the active ring is newer.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.run = retry_run,
};

/* --- skip ---------------------------------------------------------------------------------- */

/* Say what a skip costs in the phase that the pool is in. Returns the wish; NULL: it skips nothing.
 */
static const char *skip_tell(const struct pool_view *v)
{
	const struct state_transition *t = v->state.transition;
	const enum phase phase = t->rules.phases[0];
	/* Do slices still roll? On the way back, those that never left PREPARE stay there. */
	for (int i = 1; i < TRANSITION_SLICES; i++) {
		const enum phase other = t->rules.phases[i];
		if (other != phase && !(t->back && other == PHASE_PREPARE)) return NULL;
	}
	if (phase == (t->back ? PHASE_DUAL_R : PHASE_DUAL)) {
		struct arena a = { 0 };
		const struct job_status *job = tree_transition_of(&a, v)->report.job;
		if (job != NULL && job->left.value > 0)
			out_note("%s: about %lld keys are not moved yet, and become misses",
				 v->name, (long long)job->left.value);
		else out_note("%s: the keys that are not moved yet become misses", v->name);
		arena_fini(&a);
		return "skip-move";
	}
	if (phase != PHASE_DRAIN && phase != PHASE_DRAIN_R) return NULL;
	if (phase == PHASE_DRAIN && t->back)
		out_note("%s: the servers that still have stale copies are flushed: all their keys "
			 "become misses",
			 v->name);
	else
		out_note(
		    "%s: the transition ends, and stale copies are deleted afterwards. If a server "
		    "is ejected before that is done, the servers that still have any are flushed",
		    v->name);
	return "skip-sweep";
}

static enum ctl_exit skip_view(struct ctl *c, const struct args *a, const struct pool_view *v)
{
	const struct state_transition *t = v->has_state ? v->state.transition : NULL;
	const char *wish = NULL;
	if (!t) ctl_say("%s: there is no transition", v->name);
	else if (t->rules.storage)
		ctl_say("%s: it is a storage pool: all its keys have to move", v->name);
	else if (t->paused) ctl_say("%s: it is paused: first 'transition resume'", v->name);
	else if ((wish = skip_tell(v)) == NULL)
		ctl_say("%s: there is nothing to skip in this phase: see 'transition status'",
			v->name);
	if (wish == NULL) return CTL_REFUSED;
	if (args_option(a, "yes") != NULL || c->dry_run) return wish_tell(c, v, wish, NULL);
	ctl_say("%s: if that is what you want, add --yes", v->name);
	return CTL_REFUSED;
}

static enum ctl_exit skip_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_STATE | VIEW_STATUS, &views);
	if (e == CTL_OK) e = skip_view(c, a, views.items);
	views_fini(&views);
	return e;
}

static const struct ctl_option skip_options[] = {
	{ "yes", 'y', NULL, "yes, accept the misses" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_transition_skip = {
	.name = "transition skip",
	.operands = "POOL",
	.help = "in a cache, stop waiting for keys to be moved or cleaned up",
	.more =
	    "In the phase `dual`, unmoved keys become misses. In the phase `drain`, the "
	    "transition\n"
	    "ends, and moved keys are deleted from their old servers afterwards. Neither causes\n"
	    "stale reads. The command shows the cost, and asks for --yes.\n",
	.options = skip_options,
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.run = skip_run,
};

/* --- lose, discard ------------------------------------------------------------------------- */

/* The server in the ring in force or in the one of its transition; NULL: said so. */
static const struct pool_spec *pool_with(const struct pool_view *v, const char *server,
					 uint32_t *index)
{
	const struct pool_spec *pools[] = { view_pool(v), v->next != NULL ? v->next->pools : NULL };
	for (int k = 0; k < 2; k++)
		for (uint32_t i = 0; pools[k] != NULL && i < pools[k]->server_count; i++)
			if (strcmp(pools[k]->servers[i].ring_name, server) == 0) {
				*index = i;
				return pools[k];
			}
	server_say_unknown(v, server, "");
	return NULL;
}

/* Of the whole pool's keys, by its ring. */
static double share_percent(const struct pool_spec *pool, uint32_t index)
{
	struct ring *ring = NULL;
	if (pool_ring_build(pool, &ring) != ERR_NONE) return 0;
	double *shares = ring_shares(ring, pool->server_count), percent = shares[index];
	free(shares);
	ring_free(&ring);
	return percent;
}

/* How many keys are given up with a server: what it says itself, or its share of the others'. */
static void lose_tell(const struct pool_view *v, const struct pool_spec *pool, uint32_t index)
{
	int64_t *held = xcalloc(pool->server_count + 1, sizeof(*held)), others = 0;
	key_count(pool, NULL, held);
	double percent = share_percent(pool, index);
	const char *name = pool->servers[index].ring_name;
	for (uint32_t i = 0; i < pool->server_count; i++)
		if (i != index && held[i] > 0) others += held[i];
	if (held[index] >= 0)
		out_note(
		    "%s: %s answers and holds %lld keys: those not moved yet would be given up",
		    v->name, name, (long long)held[index]);
	else if (others > 0 && percent < 100)
		out_note(
		    "%s: %s does not answer; it owns %.1f %% of the keys, so about %.0f would be "
		    "given up, less those that were moved",
		    v->name, name, percent, (double)others * percent / (100 - percent));
	else
		out_note(
		    "%s: %s does not answer; it owns %.1f %% of the keys: all that were not moved "
		    "would be given up",
		    v->name, name, percent);
	free(held);
}

static bool has_address(const struct server_spec *s, const char *word)
{
	char *address = xasprintf("%s:%u", s->endpoint.host, s->endpoint.port);
	const bool same = strcmp(address, word) == 0;
	free(address);
	return same;
}

static bool answers(const struct pool_spec *pool, const struct server_spec *s)
{
	struct pool_spec one = *pool;
	struct server_spec server = *s;
	int64_t keys;
	one.servers = &server;
	one.server_count = 1;
	key_count(&one, NULL, &keys);
	return keys >= 0;
}

/* The old or the new ring, whichever has the server that the operator means by a name that gets
 * another address: the one that does not answer. NULL: that is not clear, which is printed. */
static const struct pool_spec *
ring_of_dead(const struct pool_view *v, const struct server_spec *was, const struct server_spec *is)
{
	const struct state_transition *t = v->state.transition;
	const struct pool_spec *ring = view_pool(v), *next = v->next->pools;
	if (!t->dirty || transition_is_lost(&t->rules, was->ring_name)) return ring;
	if (transition_is_lost_box(&t->rules, ring, is)) return next;
	const bool old_answers = answers(ring, was), new_answers = answers(next, is);
	if (old_answers && !new_answers) return next;
	if (new_answers && (!old_answers || !t->back)) return ring;
	ctl_say("%s: %s has two servers, and %s from here: name the lost one by its address, %s:%u "
		"(old) or %s:%u (new)",
		v->name, was->ring_name, old_answers ? "both answer" : "neither answers",
		was->endpoint.host, was->endpoint.port, is->endpoint.host, is->endpoint.port);
	return NULL;
}

/* The ring with the server that `word`, a name or an address, means. NULL: said why. */
static const struct pool_spec *ring_to_lose_from(const struct pool_view *v, const char *word,
						 bool incoming, uint32_t *index)
{
	const struct pool_spec *ring = view_pool(v), *next = v->next ? v->next->pools : NULL;
	if (ring == NULL || next == NULL) return pool_with(v, word, index);
	const struct server_spec *was = pool_spec_server(ring, word),
				 *is = pool_spec_server(next, word);
	if (was != NULL && is != NULL && !server_spec_same(was, is)) {
		const struct pool_spec *pool = incoming ? view_goal(v) : ring_of_dead(v, was, is);
		if (pool != NULL) *index = (uint32_t)(pool_spec_server(pool, word) - pool->servers);
		return pool;
	}
	const struct pool_spec *both[] = { ring, next };
	for (int k = 0; k < 2 && was == NULL && is == NULL; k++)
		for (*index = 0; *index < both[k]->server_count; ++*index)
			if (has_address(&both[k]->servers[*index], word)) return both[k];
	return pool_with(v, word, index);
}

/* --lose-keys: do not wait for a server at this address either. */
static enum ctl_exit lose_incoming(struct ctl *c, const struct args *a, const struct pool_view *v,
				   const struct server_spec *s, const char *entry)
{
	const char *name = s->ring_name;
	const struct pool_spec *goal = view_goal(v);
	const struct server_spec *target = goal != NULL ? pool_spec_server(goal, name) : NULL;
	if (target == NULL || !server_spec_same(s, target)) {
		ctl_say("%s: no key is to move to the lost server %s: leave out --lose-keys",
			v->name, name);
		return CTL_REFUSED;
	}
	out_note("%s: the keys that are to move to %s stay where they are, unreachable for "
		 "clients. The ring keeps %s: replace it when this change is over",
		 v->name, name, name);
	if (args_option(a, "yes") == NULL && !c->dry_run) {
		ctl_say("%s: if that is what you want, add --yes", v->name);
		return CTL_REFUSED;
	}
	enum ctl_exit e = wish_write_lose_incoming(c, v, entry);
	if (e == CTL_OK && !c->dry_run) wish_print(c, v, "lose", entry);
	return e;
}

static enum ctl_exit lose_view(struct ctl *c, const struct args *a, const struct pool_view *v)
{
	uint32_t index;
	if (!v->has_state || !v->state.transition) {
		ctl_say("%s: there is no transition", v->name);
		return CTL_REFUSED;
	}
	const struct pool_spec *pool =
	    ring_to_lose_from(v, a->operands[1], lose_keys_given(a), &index);
	if (pool == NULL) return CTL_REFUSED;
	char room[LOST_ENTRY_MAX];
	const struct server_spec *s = &pool->servers[index];
	const char *entry = view_pool(v) != NULL ? lost_entry(view_pool(v), s, room) : s->ring_name;
	if (entry == room && !v->state.transition->dirty) {
		ctl_say("%s: no key has moved there yet; %s", v->name,
			ADVISE(GO_BACK, .pool = v->name));
		return CTL_REFUSED;
	}
	lose_tell(v, pool, index);
	if (lose_keys_given(a)) return lose_incoming(c, a, v, s, entry);
	if (args_option(a, "yes") != NULL || c->dry_run) return wish_tell(c, v, "lose", entry);
	ctl_say("%s: if its data is lost for good, add --yes; otherwise start %s again, and the "
		"transition goes on",
		v->name, a->operands[1]);
	return CTL_REFUSED;
}

static enum ctl_exit lose_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_STATE, &views);
	if (e == CTL_OK) e = lose_view(c, a, views.items);
	views_fini(&views);
	return e;
}

static const struct ctl_option lose_options[] = {
	{ "yes", 'y', NULL, "yes, give up this server's data" },
	{ "lose-keys", 0, NULL, "also give up the keys that are to move to this server" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_transition_lose = {
	.name = "transition lose",
	.operands = "POOL SERVER",
	.help = "continue without a permanently lost server, and give up its keys",
	.more = "A transition of a storage pool waits for a server that is down, because no other "
		"server\n"
		"has its keys. This command estimates how many keys that is, and asks for --yes.\n"
		"SERVER is a name or HOST:PORT. During a replace, a name means whichever of its "
		"two\n"
		"addresses does not answer.\n"
		"If keys are also due to move to that server, the transition waits until a server "
		"answers\n"
		"at its address, even an empty one. Then it pauses until 'transition resume'. If "
		"it\n"
		"pauses again, use 'transition abort'. With --lose-keys it does not wait, and "
		"gives up\n"
		"those keys too.\n",
	.least = 2,
	.most = 2,
	.first = OPERAND_POOL,
	.writes = true,
	.options = lose_options,
	.run = lose_run,
};

static enum ctl_exit discard_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	uint32_t index;
	const char *server = a->count > 1 ? a->operands[1] : NULL;
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_STATE, &views);
	const struct pool_view *v = views.items;
	if (e == CTL_OK && (!v->has_state || !v->state.transition)) {
		ctl_say("%s: there is no transition", v->name);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK && server != NULL && pool_with(v, server, &index) == NULL) e = CTL_REFUSED;
	if (e == CTL_OK) e = wish_tell(c, v, "discard", server);
	views_fini(&views);
	return e;
}

const struct ctl_command cmd_transition_discard = {
	.name = "transition discard",
	.operands = "POOL [SERVER]",
	.help = "delete stray keys on a new server that block a transition",
	.more = "A transition of a storage pool stops when a server that is to take over keys "
		"already has\n"
		"some of them, and their current owners do not. transition status shows how many, "
		"and names\n"
		"one. They are leftovers from an earlier use of that server, or data that somebody "
		"needs:\n"
		"check first. Without SERVER, it deletes them at every new owner.\n",
	.least = 1,
	.most = 2,
	.first = OPERAND_POOL,
	.writes = true,
	.run = discard_run,
};

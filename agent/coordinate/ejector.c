#include "agent/coordinate/ejector.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/spec/dns_spec.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/shared_servers.h"
#include "agent/coordinate/transition/transition.h"
#include "agent/health/verdict.h"
#include "agent/server/probe.h"
#include "agent/server/primary_watch.h"
#include "agent/server/probe_flush.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/pool/replication.h"

enum {
	HOLD_MAX_MS = 5000, /* the keys of an ejected server wait so long for agents */
	HOLD_POLL_MS = 50,
	FLUSH_TIMEOUT_MS = 3000,
	FLUSH_RETRY_MS = 2000,
	NOTICES_MAX = 20,
};

struct ejector {
	struct verdict *verdict;    /* NULL: to be read              */
	struct emptying *emptyings; /* a list                        */
	json_t *notices;	    /* see ejector_notices()         */
	uint32_t spare;		    /* see ejector_spare()           */
	bool cap_reached;
	/* An ejection by hand waits until all agents have acknowledged a step. */
	bool pin_waits;	      /* a server is to be ejected by hand, and is not yet */
	uint64_t asked_epoch; /* this step; 0: none is published yet */
	uint32_t asked_step;
	bool asked_acked;
	/* What follows an ejection: see "other servers take over". */
	uint64_t held_since_us; /* monotonic: we first saw ejected servers held; 0: none are */
	bool gutter_due;	/* the pool that takes over has to be emptied                */
	/* For transitions. */
	json_t *newly_lost;
	bool return_failed;
};

static void notice_add(struct managed_pool *mp, const char *server, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void notice_add(struct managed_pool *mp, const char *server, const char *format, ...)
{
	struct ejector *ej = mp->ejector;
	char why[VERDICT_WHY_MAX];
	va_list ap;
	va_start(ap, format);
	vsnprintf(why, sizeof(why), format, ap);
	va_end(ap);
	if (!ej->notices) ej->notices = json_array();
	if (json_array_size(ej->notices) < NOTICES_MAX)
		json_array_append_new(ej->notices, json_sprintf("server %s %s", server, why));
}

static void notices_forget(struct ejector *ej)
{
	json_decref(ej->notices);
	ej->notices = NULL;
}

json_t *ejector_notices(const struct managed_pool *mp)
{
	return mp->ejector->notices;
}

uint32_t ejector_spare(const struct managed_pool *mp, bool *cap_reached_out)
{
	*cap_reached_out = mp->ejector->cap_reached;
	return mp->ejector->spare;
}

/* --- may a server be emptied? -------------------------------------------------------------- */

/* A cache's server that was out of the ring has missed deletes, so it is emptied before it serves
 * again. The keys of a store exist only once: so a server is emptied only when its pool is known to
 * be a cache, and when no other pool that uses the same server may be a store. On Redis the script
 * of rejoin_flush() also looks for the label of a store. */

/* A pool whose state is broken, or is being read again, may use any server. */
static const char *find_unknown_pool(const struct coordination *c)
{
	for (const struct managed_pool *n = c->pools; n; n = n->next)
		if (n->has_spec && !n->has_state && (n->problem.why[0] || n->body)) return n->name;
	return NULL;
}

/* why[0] == 0: it may. */
static void check_may_empty(const struct managed_pool *of, const struct server_spec *s,
			    char why[VERDICT_WHY_MAX])
{
	const struct spec *options = options_in_force(of);
	const char *other;
	why[0] = 0;
	if (!options || !of->body)
		snprintf(why, VERDICT_WHY_MAX, "it is not known whether pool %.80s is a cache",
			 of->name);
	else if (pool_is_cluster(&of->body->pools[0]))
		snprintf(why, VERDICT_WHY_MAX, "pool %.80s is a Redis Cluster", of->name);
	else if (MUTATED(FLUSHSTORE)) return;
	else if (options->mode != MODE_CACHE)
		snprintf(why, VERDICT_WHY_MAX, "pool %.80s is a store", of->name);
	else if (of->body->pools[0].protocol != PROTOCOL_REDIS) return; /* never a store's */
	else if (!shared_servers_know_neighbours(of))
		snprintf(why, VERDICT_WHY_MAX, "not all pools have been read yet");
	else if ((other = find_unknown_pool(of->c)) != NULL)
		snprintf(why, VERDICT_WHY_MAX, "it is not known whether pool %.80s uses it, too",
			 other);
	else if ((other = shared_servers_other_pool(of, s)) != NULL)
		snprintf(why, VERDICT_WHY_MAX, "pool %.80s uses it, too, and may be a store",
			 other);
}

bool ejector_may_empty(const struct managed_pool *mp, const struct server_spec *s)
{
	char why[VERDICT_WHY_MAX];
	check_may_empty(mp, s, why);
	return !why[0];
}

/* --- emptying ------------------------------------------------------------------------------ */

/* A server that is being emptied, or has been. */
struct emptying {
	struct emptying *next;
	struct managed_pool *owner; /* in whose list this is: its pool, or one that `pool` takes
				     * over for */
	char *pool, *server;
	struct probe *probe; /* NULL: nothing is under way, see `clean` */
	bool clean;
	uint64_t retry_us;	   /* not before, by clock_now_us() */
	char why[VERDICT_WHY_MAX]; /* the last attempt failed, or was not allowed; "": neither */
};

static void emptying_failed(struct emptying *e, const char *what, const char *why)
{
	char text[VERDICT_WHY_MAX];
	snprintf(text, sizeof(text), "%s: %.160s", what, why);
	if (strcmp(text, e->why) != 0) log_warn("pool %s: server %s %s", e->pool, e->server, text);
	memcpy(e->why, text, sizeof(text));
	e->retry_us = clock_now_us() + FLUSH_RETRY_MS * 1000ull;
}

static void emptying_on_done(void *ctx, const struct probe_result *result)
{
	struct emptying *e = ctx;
	e->probe = NULL;
	e->clean = result->outcome == PROBE_GOOD;
	if (!e->clean) emptying_failed(e, "cannot be emptied", result->why);
	managed_pool_run_in(e->owner, 0);
}

static void emptying_start(struct emptying *e, struct managed_pool *of, const struct server_spec *s)
{
	const struct pool_spec *pool = &of->body->pools[0];
	char why[VERDICT_WHY_MAX];
	struct probe_target t = { .kind = pool->protocol == PROTOCOL_REDIS ? PROBE_REDIS
									   : PROBE_MEMCACHED,
				  .endpoint = s->endpoint,
				  .pool = pool->name,
				  .server = s->ring_name,
				  .login = server_login_of(pool, s),
				  .timeout_ms = FLUSH_TIMEOUT_MS };
	const struct primary_place *primary = primary_watch_find(of->primary_watch, s);
	if (server_is_replicated(pool, s) && !primary) {
		emptying_failed(e, "cannot be emptied", "no primary is known");
		return;
	}
	if (server_is_replicated(pool, s)) {
		t.endpoint = primary->endpoint;
		t.addresses = &primary->addresses;
	}
	check_may_empty(of, s, why);
	if (why[0]) emptying_failed(e, "must not be emptied", why);
	else e->probe = rejoin_flush(of->c->loop, &t, emptying_on_done, e);
}

static struct emptying *emptying_find(struct managed_pool *mp, const char *pool, const char *server)
{
	for (struct emptying *e = mp->ejector->emptyings; e; e = e->next)
		if (strcmp(e->server, server) == 0 && strcmp(e->pool, pool) == 0) return e;
	return NULL;
}

static struct emptying *emptying_new(struct managed_pool *mp, const char *pool, const char *server)
{
	struct emptying *e = calloc(1, sizeof(*e));
	if (!e || !(e->server = strdup(server)) || !(e->pool = strdup(pool))) abort();
	e->owner = mp;
	e->next = mp->ejector->emptyings;
	mp->ejector->emptyings = e;
	return e;
}

/* Empty the server `s` of the pool `of`, unless that could cost stored data; true: it is empty.
 * `of`: `mp`, or the pool that takes over for it. */
static bool empty_server(struct managed_pool *mp, struct managed_pool *of,
			 const struct server_spec *s)
{
	struct emptying *e = emptying_find(mp, of->name, s->ring_name);
	if (!e) e = emptying_new(mp, of->name, s->ring_name);
	if (!e->probe && !e->clean && clock_now_us() >= e->retry_us) emptying_start(e, of, s);
	if (!e->probe && !e->clean) coordination_run_in(mp->c, FLUSH_RETRY_MS);
	if (!e->clean && e->why[0]) notice_add(mp, s->ring_name, "%s", e->why);
	return e->clean;
}

bool ejector_empty(struct managed_pool *mp, const struct server_spec *s)
{
	return empty_server(mp, mp, s);
}

bool ejector_try_empty(struct managed_pool *mp, const struct server_spec *s)
{
	if (empty_server(mp, mp, s)) return true;
	const struct emptying *e = emptying_find(mp, mp->name, s->ring_name);
	return e && e->why[0] && shared_servers_know_neighbours(mp);
}

bool ejector_has_emptied(struct managed_pool *mp, const char *server)
{
	const struct emptying *e = emptying_find(mp, mp->name, server);
	return e && e->clean;
}

/* They have to be emptied again. `pool` NULL: all servers of all pools; `server` NULL: all servers
 * of `pool`. */
static void emptyings_forget(struct managed_pool *mp, const char *pool, const char *server)
{
	for (struct emptying **at = &mp->ejector->emptyings; *at;) {
		struct emptying *e = *at;
		bool same = !pool || (strcmp(e->pool, pool) == 0 &&
				      (!server || strcmp(e->server, server) == 0));
		if (!same) {
			at = &e->next;
			continue;
		}
		*at = e->next;
		if (e->probe) probe_cancel(&e->probe);
		free(e->pool);
		free(e->server);
		free(e);
	}
}

void ejector_forget_emptied(struct managed_pool *mp)
{
	emptyings_forget(mp, mp->name, NULL);
}

/* --- ejected by hand ----------------------------------------------------------------------- */

/* An operator may take a server out of a cache that works well. A host that does not hear of it
 * would go on to read and write there, for as long as its agent stands still, while all others use
 * another server. So first all agents have to acknowledge a step in which nothing changes; only
 * then the server is ejected, with the short hold of every ejection. A server that nannies find bad
 * does not wait for that: hosts that have not heard get errors from it, not old values. */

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

/* While keys move, the first step in which the ejections differ is published through `hold` anyway.
 */
static bool needs_acknowledgement(const struct managed_pool *mp)
{
	return options_in_force(mp)->mode == MODE_CACHE &&
	       mp->body->pools[0].failover != FAILOVER_ERROR &&
	       (!mp->state.transition || transition_is_prepared(mp->state.transition));
}

static enum pin pin_in_force(struct managed_pool *mp, const char *server)
{
	struct ejector *ej = mp->ejector;
	enum pin pin = wanted_pin(mp, server);
	if (pin != PIN_OUT || verdict_is_out(ej->verdict, server) || !needs_acknowledgement(mp))
		return pin;
	ej->pin_waits = true; /* until it is out: this pass may end without a verdict */
	if (ej->asked_acked) return pin;
	notice_add(mp, server, "is ejected as soon as all agents have acknowledged that");
	return PIN_NONE;
}

/* Is the step published that all agents have to acknowledge? A later one does as well. */
static bool is_asked(const struct managed_pool *mp)
{
	const struct ejector *ej = mp->ejector;
	if (!ej->asked_epoch || mp->state.epoch < ej->asked_epoch) return false;
	return mp->state.epoch > ej->asked_epoch || mp->state.step >= ej->asked_step;
}

void ejector_note_acked(struct managed_pool *mp, const struct barrier_result *b)
{
	struct ejector *ej = mp->ejector;
	if (!ej->pin_waits) {
		ej->asked_epoch = 0;
		ej->asked_acked = false;
	} else if (is_asked(mp) && b->acked && !b->excluded && !ej->asked_acked) {
		ej->asked_acked = true;
		managed_pool_run_in(mp, 0);
	}
}

/* --- what a verdict rests on --------------------------------------------------------------- */

/* All that verdict_decide() borrows. */
struct evidence {
	struct verdict_input in;
	struct verdict_server *servers;
	struct verdict_nanny *nannies;
	char (*addresses)[300];
	json_t *reasons; /* votes: their texts are borrowed */
	bool pending;
};

static void evidence_read_nannies(struct coordination *c, struct evidence *ev)
{
	const struct mirror_node *list = mirror_list(c->mirror, "lock/nanny");
	ev->pending |= list->state == MIRROR_PENDING;
	ev->nannies = xcalloc(list->count + 1, sizeof(*ev->nannies));
	for (uint32_t i = 0; i < list->count; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "lock/nanny/%.255s", list->names[i]);
		const struct mirror_node *n = mirror_data(c->mirror, path);
		ev->pending |= n->state == MIRROR_PENDING;
		if (n->state != MIRROR_OK) continue;
		json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
		ev->nannies[ev->in.nanny_count++] =
		    (struct verdict_nanny){ .id = list->names[i],
					    .abstains =
						json_is_string(json_object_get(doc, "abstains")) };
		json_decref(doc);
	}
	ev->in.nannies = ev->nannies;
}

/* The vote of a nanny. False: it is about another box, which had this server's name before. */
static bool evidence_read_vote(struct managed_pool *mp, struct evidence *ev, const char *votes,
			       const char *nanny, const char *address, struct verdict_vote *out)
{
	char path[STORE_PATH_MAX];
	*out = (struct verdict_vote){ .nanny = nanny };
	snprintf(path, sizeof(path), "%.400s/%.100s", votes, nanny);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	ev->pending |= n->state == MIRROR_PENDING;
	if (n->state != MIRROR_OK) return true;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	if (doc) json_array_append_new(ev->reasons, doc);
	const char *about = json_string_value(json_object_get(doc, "address"));
	out->why = json_string_value(json_object_get(doc, "why"));
	return !about || strcmp(about, address) == 0;
}

static void evidence_read_votes(struct managed_pool *mp, struct evidence *ev,
				struct verdict_server *s, const char *node)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "votes/%.200s", node);
	const struct mirror_node *list = mirror_list(mp->c->mirror, path);
	ev->pending |= list->state == MIRROR_PENDING;
	if (list->count == 0) return;
	struct verdict_vote *votes = xcalloc(list->count, sizeof(*votes));
	for (uint32_t i = 0; i < list->count; i++)
		s->vote_count += evidence_read_vote(mp, ev, path, list->names[i], s->address,
						    &votes[s->vote_count]);
	s->votes = votes;
}

static uint32_t count_racks(struct coordination *c, struct evidence *ev,
			    const struct mirror_node *agents)
{
	json_t *racks = json_object();
	for (uint32_t i = 0; i < agents->count; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "agents/%.255s", agents->names[i]);
		const struct mirror_node *n = mirror_data(c->mirror, path);
		ev->pending |= n->state == MIRROR_PENDING;
		if (n->state != MIRROR_OK) continue;
		json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
		const char *rack = json_string_value(json_object_get(doc, "rack"));
		json_object_set_new(racks, rack ? rack : "", json_true());
		json_decref(doc);
	}
	uint32_t count = (uint32_t)json_object_size(racks);
	json_decref(racks);
	return count;
}

/* Agents whose proxies have the server marked down. */
static void evidence_read_suspects(struct managed_pool *mp, struct evidence *ev,
				   struct verdict_server *s, const char *node)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "suspects/%.200s", node);
	const struct mirror_node *list = mirror_list(mp->c->mirror, path);
	ev->pending |= list->state == MIRROR_PENDING;
	s->suspects = list->count;
	if (list->count > 0) s->racks = count_racks(mp->c, ev, list);
}

static bool is_listed(const struct mirror_node *list, const char *name)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (strcmp(list->names[i], name) == 0) return true;
	return false;
}

static void evidence_read_servers(struct managed_pool *mp, struct evidence *ev)
{
	const struct pool_spec *ring = &mp->body->pools[0];
	const struct spec *options = options_in_force(mp);
	char votes_path[STORE_PATH_MAX], suspects_path[STORE_PATH_MAX];
	pool_path(votes_path, mp->name, "votes");
	pool_path(suspects_path, mp->name, "suspects");
	const struct mirror_node *votes = mirror_list(mp->c->mirror, votes_path);
	const struct mirror_node *suspects = mirror_list(mp->c->mirror, suspects_path);
	ev->pending |= votes->state == MIRROR_PENDING || suspects->state == MIRROR_PENDING;
	ev->servers = calloc(ring->server_count, sizeof(*ev->servers));
	ev->addresses = calloc(ring->server_count, sizeof(*ev->addresses));
	if (!ev->servers || !ev->addresses) abort();
	bool flush = (options->mode == MODE_CACHE && options->on_rejoin == REJOIN_FLUSH) ||
		     MUTATED(FLUSHSTORE);
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		char node[NODE_NAME_MAX];
		node_name(node, s->ring_name);
		snprintf(ev->addresses[i], sizeof(ev->addresses[i]), "%.280s:%u", s->endpoint.host,
			 s->endpoint.port);
		ev->servers[i] = (struct verdict_server){
			.name = s->ring_name,
			.address = ev->addresses[i],
			.weight = s->weight,
			.pin = pin_in_force(mp, s->ring_name),
			.hold = flush && !ejector_has_emptied(mp, s->ring_name),
			.serves = !pool_state_ejection(&mp->state, s->ring_name),
		};
		if (dns_spec_is_gone(mp, s->ring_name))
			ev->servers[i].pin_why = "DNS has dropped it, and it does not answer";
		/* A failed primary is replaced by a replica; its keys stay with this server. */
		if (server_is_replicated(ring, s)) continue;
		if (is_listed(votes, node)) evidence_read_votes(mp, ev, &ev->servers[i], node);
		if (is_listed(suspects, node))
			evidence_read_suspects(mp, ev, &ev->servers[i], node);
	}
	ev->in.servers = ev->servers;
	ev->in.server_count = ring->server_count;
}

static void evidence_fini(struct evidence *ev)
{
	for (uint32_t i = 0; i < ev->in.server_count; i++) free((void *)ev->servers[i].votes);
	free(ev->servers);
	free(ev->nannies);
	free(ev->addresses);
	json_decref(ev->reasons);
}

/* --- from a verdict to the next state ------------------------------------------------------ */

/* While keys move the ring must not change. A cache's server that goes out meanwhile counts as
 * lost: keys that move away from it are not copied, and it is out of the ring once the transition
 * is over. A server that could come back waits until then. A store's server is never lost by a
 * vote: its keys exist nowhere else, so the transition waits for it. */
static void find_newly_lost(struct managed_pool *mp, const struct verdict_output *out)
{
	struct ejector *ej = mp->ejector;
	bool store =
	    mp->state.transition->rules.storage || options_in_force(mp)->mode != MODE_CACHE;
	if (store && !MUTATED(VOTELOSES)) return;
	json_t *lost = json_array();
	for (uint32_t i = 0; i < mp->body->pools[0].server_count; i++) {
		const char *server = mp->body->pools[0].servers[i].ring_name;
		const struct ejection *e = pool_state_ejection(&mp->state, server);
		ej->return_failed |= e && e->returning && out->status[i].out;
		if (!out->status[i].out || (e && !e->returning) ||
		    transition_is_lost(&mp->state.transition->rules, server))
			continue;
		json_array_append_new(lost, json_string(server));
	}
	json_decref(ej->newly_lost);
	ej->newly_lost = json_array_size(lost) > 0 ? json_incref(lost) : NULL;
	json_decref(lost);
}

/* A server may come back: at once, or by a transition that carries its keys home first. False: it
 * has to wait. */
static bool state_let_return(struct managed_pool *mp, struct pool_state *next, const char *server)
{
	const struct spec *options = options_in_force(mp);
	/* Its keys may wait long for an unswept server. Then no other server has had them. */
	bool kept = next->unswept[0] && pool_state_ejection(next, server)->held;
	if (kept || !transition_returns_by_steps(options, &mp->body->pools[0])) {
		pool_state_restore(next, server);
		return true;
	}
	bool begun = next->transition && !mp->state.transition;
	for (uint32_t i = 0; i < next->ejected_count; i++) {
		struct ejection *e = &next->ejected[i];
		/* One transition after the other, and none while a ring is about to change. */
		if (e->held || (next->transition && !begun)) return false;
	}
	for (uint32_t i = 0; i < next->ejected_count; i++)
		if (strcmp(next->ejected[i].server, server) == 0) next->ejected[i].returning = true;
	if (!begun) transition_begin(options, &mp->body->pools[0], next->ring, next);
	return true;
}

/* An ejected server of a store keeps its keys, which fail as long as it is out. So it may come back
 * while keys move, too; but not in HOLD, which another step would make longer. */
static bool return_stored(struct managed_pool *mp, const struct verdict_output *out,
			  struct pool_state *next)
{
	enum phase lead = transition_lead(next->transition->rules.phases);
	bool changed = false;
	if (!next->transition->rules.storage || mp->body->pools[0].failover != FAILOVER_ERROR ||
	    lead == PHASE_HOLD || lead == PHASE_HOLD_R)
		return false;
	for (uint32_t i = 0; i < mp->body->pools[0].server_count; i++) {
		const char *server = mp->body->pools[0].servers[i].ring_name;
		if (out->status[i].out || !pool_state_ejection(next, server)) continue;
		pool_state_restore(next, server);
		changed = true;
	}
	if (changed) next->step++;
	return changed;
}

/* Make the state in which exactly those servers are out that the verdict says. True: it differs
 * from the one in force. */
static bool make_next_state(struct managed_pool *mp, const struct verdict_output *out,
			    struct pool_state *next)
{
	struct ejector *ej = mp->ejector;
	const struct pool_spec *ring = &mp->body->pools[0];
	bool changed = false;
	pool_state_copy(next, &mp->state);
	json_decref(ej->newly_lost);
	ej->newly_lost = NULL;
	ej->return_failed = false;
	if (next->transition && !transition_is_prepared(next->transition)) {
		find_newly_lost(mp, out);
		return return_stored(mp, out, next);
	}
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const char *server = ring->servers[i].ring_name;
		const struct verdict_status *s = &out->status[i];
		const struct ejection *e = pool_state_ejection(&mp->state, server);
		if (e && e->returning) ej->return_failed |= s->out;
		if ((e && e->returning) || s->out == (e != NULL)) continue;
		if (!s->out && !state_let_return(mp, next, server)) continue;
		changed = true;
		emptyings_forget(mp, mp->name, server);
		if (!s->out) continue;
		if (ring->failover == FAILOVER_POOL)
			emptyings_forget(mp, ring->failover_pool, NULL);
		pool_state_eject(next, server, s->since_ms, s->why);
		next->ejected[next->ejected_count - 1].held = ring->failover != FAILOVER_ERROR;
	}
	/* In PREPARE, which is routed as a stable pool is, the same transition goes on: its jobs
	 * look at the servers again. */
	if (changed && mp->state.transition) {
		next->step++;
	} else if (changed) {
		next->epoch++;
		next->step = 0;
		if (next->transition) next->ring_epoch = next->epoch;
	}
	return changed;
}

static void write_verdict(struct managed_pool *mp, const struct verdict_output *out,
			  const struct mirror_node *verdict, const struct mirror_node *state)
{
	struct ejector *ej = mp->ejector;
	struct pool_state next;
	bool changed = make_next_state(mp, out, &next);
	bool ask = ej->pin_waits && !is_asked(mp);
	if (ask) {
		if (!changed) next.step++;
		ej->asked_epoch = next.epoch;
		ej->asked_step = next.step;
	}
	if (changed || ask || out->event_count > 0) {
		char path[STORE_PATH_MAX];
		struct chain *chain = managed_pool_chain(mp);
		json_t *doc = verdict_save(ej->verdict);
		char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
		if (!text) abort();
		pool_path(path, mp->name, "verdict");
		chain_put(chain, path, slice_of(text),
			  verdict->state == MIRROR_OK ? verdict->stat.version : -1);
		for (uint32_t i = 0; i < out->event_count; i++)
			managed_pool_decide(mp, verdict_what_text(out->events[i].what),
					    out->events[i].server, out->events[i].why);
		managed_pool_commit(mp, chain, &next, state->stat.version);
		free(text);
		json_decref(doc);
	}
	pool_state_fini(&next);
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

void ejector_judge(struct managed_pool *mp, const struct mirror_node *state)
{
	char path[STORE_PATH_MAX];
	struct ejector *ej = mp->ejector;
	struct evidence ev = { .in.settings = options_in_force(mp)->ejection };
	struct verdict_output out;
	bool pending;
	if (!managed_pool_ring(mp, &pending)) return;
	/* A Redis Cluster judges its own nodes. */
	if (pool_is_cluster(&mp->body->pools[0])) {
		ejector_forget(mp);
		return;
	}
	pool_path(path, mp->name, "verdict");
	const struct mirror_node *verdict = mirror_data(mp->c->mirror, path);
	const struct mirror_node *live = mirror_list(mp->c->mirror, "live");
	if (!read_verdict(mp, verdict)) return;
	/* While a store's server is out, nobody has its keys. */
	ev.in.returns_at_once = options_in_force(mp)->mode == MODE_STORAGE;
	ev.in.agents = live->count;
	ev.reasons = json_array();
	ej->pin_waits = false;
	notices_forget(ej);
	evidence_read_nannies(mp->c, &ev);
	evidence_read_servers(mp, &ev);
	if (!ev.pending && live->state != MIRROR_PENDING) {
		uint64_t now_ms = clock_wall_us() / 1000;
		verdict_decide(ej->verdict, &ev.in, now_ms, &out);
		ej->spare = out.spare;
		ej->cap_reached = out.panic;
		for (uint32_t i = 0; i < ev.in.server_count; i++)
			if (out.status[i].returnable)
				empty_server(mp, mp, &mp->body->pools[0].servers[i]);
		if (out.next_ms)
			coordination_run_in(mp->c, out.next_ms > now_ms ? out.next_ms - now_ms : 0);
		write_verdict(mp, &out, verdict, state);
	}
	evidence_fini(&ev);
}

/* --- other servers take over the keys of an ejected one ------------------------------------ */

/* If they did at once, a proxy that has not heard of the ejection yet could still read from the
 * ejected server what has been overwritten or deleted elsewhere. So at first its keys are held,
 * which means that they fail: until all proxies have stopped using it, or for HOLD_MAX_MS.
 *
 * With failover: pool:NAME the pool that takes over (the gutter) is emptied in that time, if it has
 * copies from the last time that a server was out. If another server is out then, that costs
 * misses, but no old value. */

/* False: not yet. */
static bool gutter_is_clean(struct managed_pool *mp, bool held)
{
	struct ejector *ej = mp->ejector;
	bool pending, clean = true;
	if (!mp->body || !ej->verdict) return false;
	const struct pool_spec *ring = &mp->body->pools[0];
	if (ring->failover != FAILOVER_POOL) return true;
	if (held) ej->gutter_due |= verdict_had_returns(ej->verdict);
	if (!ej->gutter_due) return true;
	struct managed_pool *gutter = managed_pool_find(mp->c, ring->failover_pool);
	const struct pool_spec *now = gutter ? managed_pool_ring(gutter, &pending) : NULL;
	for (uint32_t i = 0; now && i < now->server_count; i++)
		if (!pool_state_ejection(&gutter->state, now->servers[i].ring_name))
			clean &= empty_server(mp, gutter, &now->servers[i]);
	if (!now || !clean) return false;
	ej->gutter_due = false;
	verdict_forget_returns(ej->verdict);
	return true;
}

/* An unswept server may have old copies of the keys that it is about to take over. The sweeper has
 * until `late` to delete them; then the server is emptied. No time limit ends this wait. True: no
 * server in the ring has old copies. */
static bool old_copies_are_gone(struct managed_pool *mp, bool late)
{
	bool gone = true;
	if (!mp->state.unswept[0]) return true;
	if (!mp->body) return false;
	const struct pool_spec *ring = &mp->body->pools[0];
	for (uint32_t i = 0; ring->failover == FAILOVER_RING && i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		if (pool_state_is_unswept(&mp->state, s) &&
		    !pool_state_ejection(&mp->state, s->ring_name))
			gone &= late && empty_server(mp, mp, s);
	}
	return gone;
}

/* In `next`, the servers that old_copies_are_gone() has emptied are not unswept any more. */
static void note_emptied(struct managed_pool *mp, struct pool_state *next)
{
	if (!mp->state.unswept[0]) return;
	const struct pool_spec *ring = &mp->body->pools[0];
	next->unswept[0] = 0;
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		if (!pool_state_is_unswept(&mp->state, s)) continue;
		if (!ejector_has_emptied(mp, s->ring_name)) pool_state_add_unswept(next, s);
		else
			managed_pool_decide(mp, "emptied", s->ring_name,
					    "it takes over keys of an ejected server, and may have "
					    "had old copies of them");
	}
}

void ejector_release_held(struct managed_pool *mp, const struct mirror_node *state,
			  const struct barrier_result *b)
{
	struct ejector *ej = mp->ejector;
	bool any = false;
	uint64_t now = clock_now_us();
	for (uint32_t i = 0; i < mp->state.ejected_count; i++) any |= mp->state.ejected[i].held;
	if (!any) ej->held_since_us = 0;
	else if (!ej->held_since_us) ej->held_since_us = now;
	bool clean = gutter_is_clean(mp, any);
	/* While keys move no other server takes over. */
	if (!any || (mp->state.transition && !transition_is_prepared(mp->state.transition))) return;
	bool late = now - ej->held_since_us >= HOLD_MAX_MS * 1000ull;
	if (!old_copies_are_gone(mp, late) || ((!b->acked || !clean) && !late)) {
		coordination_run_in(mp->c, HOLD_POLL_MS);
		return;
	}
	struct pool_state next;
	pool_state_copy(&next, &mp->state);
	for (uint32_t i = 0; i < next.ejected_count; i++) next.ejected[i].held = false;
	note_emptied(mp, &next);
	next.step++;
	managed_pool_commit(mp, managed_pool_chain(mp), &next, state->stat.version);
	pool_state_fini(&next);
}

/* --- for transitions and restored states --------------------------------------------------- */

const json_t *ejector_newly_lost(const struct managed_pool *mp)
{
	return mp->ejector->newly_lost;
}

bool ejector_return_failed(const struct managed_pool *mp)
{
	return mp->ejector->return_failed;
}

bool ejector_is_well(const struct managed_pool *mp, const char *server)
{
	return mp->ejector->verdict && !verdict_is_out(mp->ejector->verdict, server);
}

void ejector_forget_verdict(struct managed_pool *mp)
{
	verdict_free(&mp->ejector->verdict);
}

void ejector_chain_verdict(struct managed_pool *mp, struct chain *chain, const struct pool_state *s,
			   const struct mirror_node *verdict)
{
	char path[STORE_PATH_MAX];
	json_t *out = json_array();
	for (uint32_t i = 0; i < s->ejected_count; i++)
		json_array_append_new(out, json_pack("{s:s, s:I, s:I, s:s}", "server",
						     s->ejected[i].server, "since",
						     (json_int_t)s->ejected[i].since_ms, "until",
						     (json_int_t)(clock_wall_us() / 1000), "why",
						     s->ejected[i].why ? s->ejected[i].why : ""));
	json_t *doc = json_pack("{s:o}", "ejected", out);
	char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
	if (!text) abort();
	pool_path(path, mp->name, "verdict");
	chain_put(chain, path, slice_of(text),
		  verdict->state == MIRROR_OK ? verdict->stat.version : -1);
	ejector_forget_verdict(mp);
	free(text);
	json_decref(doc);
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
	emptyings_forget(mp, NULL, NULL);
	notices_forget(ej);
	ej->asked_epoch = 0;
	ej->asked_acked = ej->pin_waits = ej->gutter_due = ej->cap_reached = false;
	ej->spare = 0;
	json_decref(ej->newly_lost);
	ej->newly_lost = NULL;
}

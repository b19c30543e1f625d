#include "agent/coordinate/pool/managed_pool.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/health/verdict.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/pool/ring_body.h"

enum {
	LOG_KEEP = 500,
	NOTICES_MAX = 20,
	LOG_PRUNE_EVERY = 50,
	CONFIRM_EVERY_MS = 300,
	CONFIRM_FOR_MS = 60000,
	CONFIRMED_MS = 1500, /* a confirmation counts for so long: less than any session lasts */
	LASTS_MS = 2000,     /* what is not over by then was no matter of a moment            */
	WRITE_FAILED_MS = 100,
	WISH_FAILED_MS = 1000,
};

/* --- the next pass ------------------------------------------------------------------------- */

enum { IDLE_PASS_MS = 30000 }; /* even when nothing seems to happen */

static void coordination_run_at(struct coordination *c, uint64_t due_us)
{
	const uint64_t now = clock_now_us();
	if (io_timer_armed(&c->pass_timer) && c->pass_due_us <= due_us) return;
	c->pass_due_us = due_us;
	io_timer_set(&c->pass_timer, due_us > now ? due_us - now : 0);
}

/* *due_us 0: not set. */
static void coordination_advance(struct coordination *c, uint64_t *due_us, uint64_t in_ms)
{
	const uint64_t wanted_us = clock_now_us() + in_ms * 1000;
	if (!*due_us || wanted_us < *due_us) *due_us = wanted_us;
	coordination_run_at(c, *due_us);
}

void managed_pool_run_in(struct managed_pool *mp, uint64_t in_ms)
{
	coordination_advance(mp->c, &mp->due_us, in_ms);
}

void coordination_run_in(struct coordination *c, uint64_t in_ms)
{
	coordination_advance(c, c->passing ? &c->passing->due_us : &c->all_due_us, in_ms);
}

void coordination_pass_in(struct coordination *c, uint64_t in_ms)
{
	coordination_run_at(c, clock_now_us() + in_ms * 1000);
}

void coordination_begin_pass(struct coordination *c)
{
	const uint64_t now = clock_now_us();
	const bool all = c->all_due_us && c->all_due_us <= now;
	c->pass_count++;
	if (all) c->all_due_us = 0;
	for (struct managed_pool *mp = c->pools; mp; mp = mp->next) {
		const bool is_due = mp->due_us && mp->due_us <= now;
		if (is_due) mp->due_us = 0;
		if (is_due || all) mp->is_at_rest = false;
	}
}

void coordination_end_pass(struct coordination *c)
{
	const uint64_t idle_us = clock_now_us() + IDLE_PASS_MS * 1000ull;
	coordination_run_at(c, idle_us);
	if (c->all_due_us) coordination_run_at(c, c->all_due_us);
	for (struct managed_pool *mp = c->pools; mp; mp = mp->next) {
		if (!mp->due_us) mp->due_us = idle_us;
		coordination_run_at(c, mp->due_us);
	}
}

/* --- does this agent still lead? ----------------------------------------------------------- */

/* An agent that was stopped for a while, or is cut off, may have a successor already. The store
 * answers a sync only within the session that our place in the election belongs to, and it keeps
 * that session for longer than CONFIRMED_MS after it has heard from us. */

static void confirm_on_answer(void *ctx, enum store_rc rc, const struct store_stat *stat,
			      const char *path)
{
	(void)stat;
	(void)path;
	struct coordination *c = ctx;
	c->confirming = false;
	if (rc == STORE_OK) c->confirmed_us = c->asked_us;
}

static void confirm_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct coordination *c = owner;
	uint64_t now = clock_boot_us();
	if (!c->elected || now > c->confirm_until_us) return;
	io_timer_set(&c->confirm_timer, CONFIRM_EVERY_MS * 1000);
	if (c->confirming || !c->connected) return;
	c->confirming = true;
	c->asked_us = now;
	store_sync(c->store, confirm_on_answer, c);
}

bool coordination_leads(const struct coordination *c)
{
	return c->elected && c->connected &&
	       clock_boot_us() - c->confirmed_us < CONFIRMED_MS * 1000;
}

void coordination_confirm_leadership(struct coordination *c)
{
	c->confirm_until_us = clock_boot_us() + CONFIRM_FOR_MS * 1000ull;
	if (!io_timer_armed(&c->confirm_timer)) confirm_on_timer(0, 0, c);
}

/* Only an answer to a question from after `boot_us` counts, however young an earlier one is. */
static bool is_confirmed_since(void *ctx, uint64_t boot_us)
{
	struct coordination *c = ctx;
	if (!c->elected || !c->connected) return false;
	if (c->confirmed_us > boot_us) return true;
	if (c->confirming) return false;
	c->confirming = true;
	c->asked_us = clock_boot_us();
	store_sync(c->store, confirm_on_answer, c);
	return false;
}

void coordination_elect(struct coordination *c, bool elected)
{
	uint64_t token[2];
	random_bytes(token, sizeof(token));
	snprintf(c->leadership.token, sizeof(c->leadership.token), "%016llx%016llx",
		 (unsigned long long)token[0], (unsigned long long)token[1]);
	c->elected = elected;
	c->confirmed_us = c->refused_us = 0;
}

/* --- decisions ----------------------------------------------------------------------------- */

enum { DECISION_WHY_SIZE = 1600 }; /* it may end in commands, which must not be cut */

/* One that is being written. */
struct decision {
	struct decision *next;
	char what[32], server[256], why[DECISION_WHY_SIZE];
	char *change;  /* what it changes, for people; or NULL */
	json_t *parts; /* or NULL */
};

void managed_pool_decide(struct managed_pool *mp, const char *what, const char *server,
			 const char *why)
{
	struct decision *d = calloc(1, sizeof(*d)), **at = &mp->decisions;
	if (!d) abort();
	snprintf(d->what, sizeof(d->what), "%s", what);
	snprintf(d->server, sizeof(d->server), "%s", server ? server : "");
	snprintf(d->why, sizeof(d->why), "%s", why ? why : "");
	text_make_valid(d->why);
	while (*at) at = &(*at)->next;
	*at = d;
}

static struct decision *last_decision(const struct managed_pool *mp)
{
	struct decision *last = mp->decisions;
	while (last->next) last = last->next;
	return last;
}

void managed_pool_decide_change(struct managed_pool *mp, const char *what, const char *why,
				char *change)
{
	managed_pool_decide(mp, what, NULL, why);
	last_decision(mp)->change = change;
}

void managed_pool_add_parts(struct managed_pool *mp, json_t *parts)
{
	last_decision(mp)->parts = parts;
}

static void log_on_pruned(void *ctx, enum store_rc rc, const struct store_stat *stat,
			  const char *path)
{
	(void)ctx;
	(void)rc;
	(void)stat;
	(void)path;
}

static void log_on_list(void *ctx, enum store_rc rc, const char *const *names, uint32_t count)
{
	struct coordination *c = ctx;
	for (uint32_t i = 0; rc == STORE_OK && count > LOG_KEEP && i < count - LOG_KEEP; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "log/%.200s", names[i]);
		store_delete(c->store, path, STORE_ANY_VERSION, log_on_pruned, c);
	}
}

static void log_on_written(void *ctx, enum store_rc rc, const struct store_stat *stat,
			   const char *path)
{
	(void)stat;
	(void)path;
	struct coordination *c = ctx;
	if (rc != STORE_OK) log_warn("the decision log cannot be written: %s", store_rc_text(rc));
	else if (++c->log_count % LOG_PRUNE_EVERY == 0)
		store_list(c->store, "log", false, log_on_list, c);
}

/* `pool` "": the decision is about an agent, whose id is d->server. */
static void decision_tell(struct coordination *c, const char *pool, const struct decision *d)
{
	const char *server = d->server[0] ? d->server : NULL;
	json_t *doc = json_pack("{s:I, s:s, s:s, s:s, s:s?, s:s}", "time",
				(json_int_t)(clock_wall_us() / 1000), "agent", c->agent_id, "pool",
				pool, "what", d->what, "server", server, "why", d->why);
	if (d->change) json_object_set_new(doc, "change", json_string(d->change));
	if (d->parts) json_object_set(doc, "parts", d->parts);
	char *text = doc ? json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
	log_notice("%s%s%s%s%s%s: %s", pool[0] ? "pool " : "", pool, pool[0] ? ": " : "", d->what,
		   server ? " " : "", d->server, d->why);
	if (text)
		store_create(c->store, "log/n-", slice_of(text), STORE_SEQUENTIAL | STORE_PARENTS,
			     log_on_written, c);
	c->events.on_decision(c->events.ctx, d->what, pool, server, d->why);
	free(text);
	json_decref(doc);
}

static void announce(struct coordination *c, const char *pool, const char *what, const char *about,
		     const char *why)
{
	struct decision d = { 0 };
	snprintf(d.what, sizeof(d.what), "%s", what);
	snprintf(d.server, sizeof(d.server), "%s", about);
	snprintf(d.why, sizeof(d.why), "%s", why);
	text_make_valid(d.why);
	decision_tell(c, pool, &d);
}

void managed_pool_announce(struct managed_pool *mp, const char *what, const char *why)
{
	announce(mp->c, mp->name, what, "", why);
}

void managed_pool_announce_server(struct managed_pool *mp, const char *what, const char *server,
				  const char *why)
{
	announce(mp->c, mp->name, what, server, why);
}

struct diagnosis_context managed_pool_scene(const struct managed_pool *mp,
					    struct shard_statuses shards)
{
	const bool is_changing = mp->state.transition != NULL && mp->next_body != NULL;
	return (struct diagnosis_context){ .name = mp->name,
					   .pool = mp->body != NULL ? &mp->body->pools[0] : NULL,
					   .next = is_changing ? &mp->next_body->pools[0] : NULL,
					   .source = DIAGNOSIS_IN_TREE,
					   .servers = mp->dns != NULL ? DIAGNOSIS_SERVERS_FROM_DNS
								      : DIAGNOSIS_SERVERS_LISTED,
					   .shards = shards };
}

void coordination_announce(struct coordination *c, const char *what, const char *agent,
			   const char *why)
{
	announce(c, "", what, agent, why);
}

void coordination_announce_change(struct coordination *c, const char *what, const char *why,
				  char *change)
{
	struct decision d = { .change = change };
	snprintf(d.what, sizeof(d.what), "%s", what);
	snprintf(d.why, sizeof(d.why), "%s", why);
	text_make_valid(d.why);
	decision_tell(c, "", &d);
}

void managed_pool_log_refusal(struct managed_pool *mp, const struct err_at *at)
{
	struct coordination *c = mp->c;
	char *text = json_text_take(json_pack("{s:I, s:s, s:s, s:s, s:n, s:s, s:s}", "time",
					      (json_int_t)(clock_wall_us() / 1000), "agent",
					      c->agent_id, "pool", mp->name, "what",
					      agent_event_name(AGENT_EVENT_REFUSED), "server",
					      "why", at->why, "where", at->where),
				    JSON_COMPACT | JSON_SORT_KEYS);
	store_create(c->store, "log/n-", slice_of(text), STORE_SEQUENTIAL | STORE_PARENTS,
		     log_on_written, c);
	free(text);
}

static void decisions_end(struct managed_pool *mp, bool tell)
{
	while (mp->decisions) {
		struct decision *d = mp->decisions;
		mp->decisions = d->next;
		if (tell) decision_tell(mp->c, mp->name, d);
		free(d->change);
		json_decref(d->parts);
		free(d);
	}
}

/* --- writing ------------------------------------------------------------------------------- */

static void wish_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
			    const char *path)
{
	(void)stat;
	(void)path;
	struct coordination *c = ctx;
	c->is_wish_stuck = rc == STORE_REFUSED || rc == STORE_NOT_EMPTY || rc == STORE_INVALID;
	if (rc != STORE_OK) coordination_run_in(c, WISH_FAILED_MS);
}

void managed_pool_delete_wish(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "wish");
	if (mp->wish_version < 0) return;
	store_delete(mp->c->store, path, mp->wish_version, wish_on_deleted, mp->c);
	mp->wish_version = -1;
	/* No pass may see it again: a second delete could hit a new wish of the same version. */
	if (mp->c->elected && !mp->c->is_wish_stuck) mirror_refresh(mp->c->mirror, path);
}

/* A pass must see at least what it has written itself: decisions about which agents have followed
 * rest on that. */
static void read_again(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "state");
	mirror_refresh(mp->c->mirror, path);
	mirror_refresh(mp->c->mirror, "agents");
	mirror_refresh(mp->c->mirror, "live");
}

static void commit_succeeded(struct managed_pool *mp)
{
	if (mp->failpoint_after) failpoint(mp->failpoint_after);
	if (!mp->delete_wish_after) return;
	failpoint("wish granted");
	managed_pool_delete_wish(mp);
}

static void commit_on_done(void *ctx, enum store_rc rc)
{
	struct managed_pool *mp = ctx;
	mp->writing = false;
	if (rc != STORE_REFUSED) mp->c->refused_us = 0;
	else if (!mp->c->refused_us) mp->c->refused_us = clock_now_us();
	mp->c->last_refused_us = clock_now_us();
	if (rc == STORE_OK) commit_succeeded(mp);
	mp->failpoint_after = NULL;
	mp->delete_wish_after = false;
	if (mp->c->elected) read_again(mp);
	/* What was not written has not happened: another agent was faster, or we were cut off. */
	if (rc != STORE_OK) {
		log_info("pool %s: not written: %s", mp->name, store_rc_text(rc));
		mp->c->on_write_failed(mp);
	}
	decisions_end(mp, rc == STORE_OK);
	managed_pool_run_in(mp, rc == STORE_OK ? 0 : WRITE_FAILED_MS);
}

uint64_t coordination_refused_ms(const struct coordination *c)
{
	const bool is_recent = clock_now_us() - c->last_refused_us < LASTS_MS * 1000;
	return c->refused_us && is_recent ? (c->last_refused_us - c->refused_us) / 1000 : 0;
}

struct chain *managed_pool_chain(struct managed_pool *mp)
{
	return chain_new(mp->c->store, commit_on_done, mp);
}

void managed_pool_commit(struct managed_pool *mp, struct chain *chain,
			 const struct pool_state *state, int32_t version)
{
	char path[STORE_PATH_MAX];
	struct scratch text = { 0 };
	if (pool_state_print(state, &text) != ERR_NONE) {
		/* More ejected servers than a state can hold: then no other one is ejected. */
		log_error("pool %s: its state would be too large", mp->name);
		scratch_clear(&text);
		pool_state_print(&mp->state, &text);
	}
	pool_path(path, mp->name, "state");
	chain_put(chain, path, scratch_slice(&text), version);
	mp->writing = true;
	mp->write_count++;
	chain_run(chain);
	scratch_fini(&text);
}

/* --- rings --------------------------------------------------------------------------------- */

/* The ring body with this name, kept in *slot; NULL: it has not arrived yet, or is damaged. */
static const struct pool_spec *read_body(struct managed_pool *mp, const char *hex,
					 char slot_hex[65], struct topology **slot,
					 struct address_set *addresses)
{
	char path[STORE_PATH_MAX];
	struct err_at at = { 0 };
	if (*slot && strcmp(slot_hex, hex) == 0) return &(*slot)->pools[0];
	pool_path(path, mp->name, "rings/%s", hex);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	topology_free(slot);
	address_set_fini(addresses);
	if (n->state != MIRROR_OK) return NULL;
	if (ring_body_parse(n->data, hex, mp->name, slot, &at) != ERR_NONE) {
		log_error("pool %s: a ring body is damaged: %s: %s", mp->name, at.where, at.why);
		return NULL;
	}
	snprintf(slot_hex, 65, "%s", hex);
	address_set_fill(addresses, &(*slot)->pools[0]);
	return &(*slot)->pools[0];
}

const struct pool_spec *managed_pool_ring(struct managed_pool *mp, bool *pending_out)
{
	char path[STORE_PATH_MAX];
	*pending_out = false;
	if (!mp->has_state) return NULL;
	const struct pool_spec *ring =
	    read_body(mp, mp->state.ring, mp->body_hex, &mp->body, &mp->body_addresses);
	pool_path(path, mp->name, "rings/%s", mp->state.ring);
	if (!ring) *pending_out = mirror_data(mp->c->mirror, path)->state == MIRROR_PENDING;
	return ring;
}

bool managed_pool_read_rings(struct managed_pool *mp)
{
	bool here =
	    read_body(mp, mp->state.ring, mp->body_hex, &mp->body, &mp->body_addresses) != NULL;
	return read_body(mp, mp->state.transition->next, mp->next_hex, &mp->next_body,
			 &mp->next_addresses) != NULL &&
	       here;
}

struct members managed_pool_members(const struct managed_pool *mp)
{
	const struct state_transition *t = mp->state.transition;
	const bool uses_next = t && t->dirty && !t->rules.storage;
	return members_of(&mp->body->pools[0], uses_next ? &mp->next_body->pools[0] : NULL);
}

bool managed_pool_knows_rings(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	bool pending;
	managed_pool_ring(mp, &pending);
	if (pending || !mp->has_state || !mp->state.transition || managed_pool_read_rings(mp))
		return !pending;
	pool_path(path, mp->name, "rings/%s", mp->state.transition->next);
	return mirror_data(mp->c->mirror, path)->state != MIRROR_PENDING;
}

const char *managed_pool_ring_id(struct managed_pool *mp)
{
	bool pending;
	const struct pool_spec *ring = managed_pool_ring(mp, &pending);
	if (!ring) return "";
	if (strcmp(mp->ring_id_hex, mp->body_hex) != 0) {
		pool_label_ring(ring, mp->ring_id);
		snprintf(mp->ring_id_hex, sizeof(mp->ring_id_hex), "%s", mp->body_hex);
	}
	return mp->ring_id;
}

/* --- the state ----------------------------------------------------------------------------- */

/* Is the state in the tree one to go on from? One that is broken, of another lineage or older than
 * there has been is never repaired by guessing: agents keep the last good one, and an operator
 * decides. */

void managed_pool_set_problem(struct managed_pool *mp, const char *where, const char *why)
{
	snprintf(mp->problem.where, sizeof(mp->problem.where), "%.90s", where);
	snprintf(mp->problem.why, sizeof(mp->problem.why), "%.200s", why);
	text_make_valid(mp->problem.where);
	text_make_valid(mp->problem.why);
}

/* Our own agent and our mirror read the tree separately, a moment before or after each other. So a
 * difference counts only once it has lasted. *since_us: 0 at first. */
static bool lasts(struct managed_pool *mp, uint64_t *since_us)
{
	uint64_t now = clock_now_us();
	if (!*since_us) *since_us = now;
	if (now - *since_us >= LASTS_MS * 1000) return true;
	coordination_run_in(mp->c, LASTS_MS);
	return false;
}

bool managed_pool_stays_missing(struct managed_pool *mp, bool missing)
{
	if (missing) return lasts(mp, &mp->missing_us);
	mp->missing_us = 0;
	return false;
}

bool managed_pool_read_state(struct managed_pool *mp, const struct mirror_node *node)
{
	struct err_at at = { 0 };
	pool_state_fini(&mp->state);
	mp->has_state = false;
	mp->problem = (struct err_at){ 0 };
	if (node->state == MIRROR_PENDING) return false;
	if (node->state == MIRROR_NONE) return true;
	if (pool_state_parse(node->data, &mp->state, &at) != ERR_NONE) {
		char where[sizeof(at.where) + 8];
		snprintf(where, sizeof(where), "state%s%s", at.where[0] ? ": " : "", at.where);
		managed_pool_set_problem(mp, where, at.why);
		return false;
	}
	if (strcmp(mp->state.lineage, mp->c->lineage) != 0) {
		managed_pool_set_problem(mp, "state", "belongs to another lineage than `cluster`");
		return false;
	}
	if (mp->state.format > POOL_STATE_FORMAT) {
		char why[200];
		snprintf(why, sizeof(why),
			 "was written by a newer program, in format %u: the coordinator must be an "
			 "agent that reads it; this agent reads %d",
			 mp->state.format, POOL_STATE_FORMAT);
		managed_pool_set_problem(mp, "state", why);
		mp->c->outdated = true;
		return false;
	}
	mp->has_state = true;
	if (mp->epoch_floor < mp->state.epoch) mp->epoch_floor = mp->state.epoch;
	return true;
}

/* What our own agent refuses to follow, all others refuse, too. */
static void ask_own_agent(struct managed_pool *mp)
{
	struct coordinator_view v = { 0 };
	const struct coordinator_events *events = &mp->c->events;
	mp->behind = false;
	if (!events->in_force || !events->in_force(events->ctx, mp->name, &v)) return;
	bool ours = v.lineage && strcmp(v.lineage, mp->c->lineage) == 0;
	if (ours && mp->epoch_floor < v.epoch) mp->epoch_floor = v.epoch;
	mp->behind = ours && (!mp->has_state || v.epoch > mp->state.epoch ||
			      (v.epoch == mp->state.epoch && v.step > mp->state.step));
	if (v.problem && !mp->problem.why[0] && lasts(mp, &mp->unfollowed_us))
		managed_pool_set_problem(mp, "state", v.problem);
	if (!v.problem) mp->unfollowed_us = 0;
}

bool managed_pool_is_followed(const struct managed_pool *mp)
{
	struct coordinator_view v = { 0 };
	const struct coordinator_events *events = &mp->c->events;
	if (!events->in_force || !events->in_force(events->ctx, mp->name, &v)) return true;
	return !v.problem && v.epoch == mp->state.epoch && v.step == mp->state.step;
}

/* pools/P/NAME has an "epoch" that there has been. False: it has not arrived yet. */
static bool read_epoch_in(struct managed_pool *mp, const char *name)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "%s", name);
	const struct mirror_node *node = mirror_data(mp->c->mirror, path);
	if (node->state == MIRROR_PENDING) return false;
	if (node->state != MIRROR_OK) return true;
	json_t *doc = json_loadb(node->data.p, node->data.n, 0, NULL);
	json_int_t epoch = json_integer_value(json_object_get(doc, "epoch"));
	if (epoch > 0 && mp->epoch_floor < (uint64_t)epoch) mp->epoch_floor = (uint64_t)epoch;
	json_decref(doc);
	return true;
}

/* A state that was deleted, or put back from a backup, may have a lower epoch than there has been.
 * The status that was written with the latest one remembers it, and so does our own agent. A pool
 * that was removed and made again goes on from the epoch that it had. */
bool managed_pool_read_epoch(struct managed_pool *mp)
{
	if (!read_epoch_in(mp, "status")) return false;
	if (!mp->has_state && !read_epoch_in(mp, "before")) return false;
	if (mp->epoch_floor < mp->c->epoch_floor) mp->epoch_floor = mp->c->epoch_floor;
	ask_own_agent(mp);
	return true;
}

void managed_pool_notice(struct managed_pool *mp, const char *server, const char *text)
{
	if (!mp->notices) mp->notices = json_array();
	if (json_array_size(mp->notices) < NOTICES_MAX)
		json_array_append_new(mp->notices, json_sprintf("server %s %s", server, text));
}

void managed_pool_tell_problem(struct managed_pool *mp)
{
	bool now = mp->problem.why[0] != 0;
	if (now == mp->problem_told) return;
	mp->problem_told = now;
	if (!now) {
		managed_pool_announce(mp, agent_event_name(AGENT_EVENT_STATE_WHOLE),
				      "it is followed again");
		return;
	}
	char why[VERDICT_WHY_MAX];
	snprintf(why, sizeof(why), "%.80s: %.100s", mp->problem.where, mp->problem.why);
	log_error("pool %s: an operator must act: %s: %s", mp->name, mp->problem.where,
		  mp->problem.why);
	managed_pool_announce(mp, agent_event_name(AGENT_EVENT_STATE_BROKEN), why);
}

/* --- ring bodies and policies that no state names any more --------------------------------- */

/* They are deleted, or ZooKeeper, which holds everything in memory, would grow with every edit.
 *
 * An agent fetches only bodies that a state names, or named when the agent read it a moment ago. So
 * a body is deleted when we ourselves have seen it unnamed for all of ring_grace_ms, without a gap:
 * the time begins anew for one that is used again, or was created for a state that is just being
 * written. A successor begins anew with all of them; that only delays. */

struct unused_body {
	struct unused_body *next;
	char name[256];	   /* below pools/P: rings/HEX or policies/HEX */
	uint64_t since_us; /* when we first saw that no state names it */
	bool listed;	   /* in this pass: it is still in the tree    */
	bool deleting;
};

static void unused_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
			      const char *path)
{
	(void)stat;
	(void)path;
	(void)ctx;
	/* The watch on the list tells which ones are gone. */
	if (rc != STORE_OK && rc != STORE_NO_NODE)
		log_warn("an old ring body or policy cannot be deleted: %s", store_rc_text(rc));
}

static struct unused_body *unused_note(struct managed_pool *mp, const char *name, uint64_t now)
{
	for (struct unused_body *u = mp->unused_bodies; u; u = u->next)
		if (strcmp(u->name, name) == 0) return u;
	struct unused_body *u = xcalloc(1, sizeof(*u));
	snprintf(u->name, sizeof(u->name), "%s", name);
	u->since_us = now;
	u->next = mp->unused_bodies;
	mp->unused_bodies = u;
	return u;
}

/* Forget those that are not listed; outside of managed_pool_delete_unused() that is all. */
static void unused_forget(struct managed_pool *mp)
{
	for (struct unused_body **at = &mp->unused_bodies; *at;) {
		struct unused_body *u = *at;
		if (u->listed) {
			u->listed = false;
			at = &u->next;
			continue;
		}
		*at = u->next;
		free(u);
	}
}

static void unused_delete(struct managed_pool *mp, struct unused_body *u)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "%s", u->name);
	log_info("pool %s: %.21s is no longer used: deleted", mp->name, u->name);
	u->deleting = true;
	store_delete(mp->c->store, path, STORE_ANY_VERSION, unused_on_deleted, mp->c);
}

/* `nodes`: the list of pools/P/`dir`. */
static void unused_sweep(struct managed_pool *mp, const char *dir, const struct mirror_node *nodes,
			 const struct mirror_node *state)
{
	char name[256];
	uint64_t now = clock_now_us(), grace_us = mp->c->times.ring_grace_ms * 1000ull;
	for (uint32_t i = 0; i < nodes->count; i++) {
		/* Wherever the state names it: as the ring in force, the next or an old one. */
		if (strstr(state->data.p, nodes->names[i])) continue;
		snprintf(name, sizeof(name), "%s/%.200s", dir, nodes->names[i]);
		struct unused_body *u = unused_note(mp, name, now);
		u->listed = true;
		uint64_t age_us = now - u->since_us;
		if (age_us < grace_us) coordination_run_in(mp->c, (grace_us - age_us) / 1000 + 1);
		else if (!u->deleting) unused_delete(mp, u);
	}
}

void managed_pool_delete_unused(struct managed_pool *mp, const struct mirror_node *state)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "rings");
	const struct mirror_node *rings = mirror_list(mp->c->mirror, path);
	pool_path(path, mp->name, "policies");
	const struct mirror_node *policies = mirror_list(mp->c->mirror, path);
	/* The time of a body that is missing from one list would begin anew. */
	if (rings->state == MIRROR_PENDING || policies->state == MIRROR_PENDING ||
	    state->state != MIRROR_OK)
		return;
	unused_sweep(mp, "rings", rings, state);
	unused_sweep(mp, "policies", policies, state);
	unused_forget(mp);
}

/* --- life ---------------------------------------------------------------------------------- */

struct managed_pool *managed_pool_find(const struct coordination *c, const char *name)
{
	for (struct managed_pool *mp = c->pools; mp; mp = mp->next)
		if (strcmp(mp->name, name) == 0) return mp;
	return NULL;
}

struct managed_pool *managed_pool_new(struct coordination *c, const char *name)
{
	struct managed_pool *mp = calloc(1, sizeof(*mp));
	if (!mp || !(mp->name = strdup(name))) abort();
	mp->c = c;
	mp->next = c->pools;
	c->pools = mp;
	return mp;
}

void managed_pool_forget(struct managed_pool *mp)
{
	mp->known = false;
	mp->spec_loss = (struct spec_loss){ 0 };
	unused_forget(mp);
	topology_free(&mp->next_body);
	address_set_fini(&mp->next_addresses);
	mp->is_at_rest = mp->is_heard = false;
	mirror_notes_fini(&mp->notes);
	mp->failpoint_after = NULL;
	mp->delete_wish_after = false;
	mp->problem_told = false;
	mp->unfollowed_us = 0;
}

void managed_pool_free(struct managed_pool *mp)
{
	managed_pool_forget(mp);
	decisions_end(mp, false);
	pool_state_fini(&mp->state);
	topology_free(&mp->body);
	address_set_fini(&mp->body_addresses);
	free(mp->name);
	free(mp);
}

static void coordination_on_pass_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct coordination *c = owner;
	c->pass(c->pass_ctx);
}

void coordination_init(struct coordination *c, void (*pass)(void *ctx), void *ctx)
{
	c->pass = pass;
	c->pass_ctx = ctx;
	c->leadership = (struct leadership){ .is_confirmed_since = is_confirmed_since, .ctx = c };
	c->mirror = mirror_new(c->loop, c->store, pass, ctx);
	io_timer_init(&c->pass_timer, c->loop, coordination_on_pass_timer, c);
	io_timer_init(&c->confirm_timer, c->loop, confirm_on_timer, c);
}

void coordination_fini(struct coordination *c)
{
	io_timer_stop(&c->pass_timer);
	io_timer_stop(&c->confirm_timer);
	mirror_free(&c->mirror);
	free(c->agent_id);
}

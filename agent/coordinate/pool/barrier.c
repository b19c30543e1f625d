#include "agent/coordinate/pool/barrier.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/coordinate/pool/stopped_hosts.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replication.h"

enum {
	BLOCKED_MAX = 50,
	REASON_AFTER_MS = 1000,
	LEASE_MARGIN_PERCENT = 110,
	OP_TIMEOUT_MS = 5000,	 /* for a pool without a timeout */
	OP_ROUND_TRIPS = 4,	 /* one operation takes at most so many, each with its timeout */
	RETURN_LEASE_MS = 60000, /* when a server returns to a cache with lease_ms 0 */
	DEREGISTERING_MS = 2000, /* enough to deregister an agent that is due */
};

struct silent_agent {
	struct silent_agent *next;
	char *agent;
	uint64_t since_us;    /* clock_boot_us()                                              */
	uint64_t watched_us;  /* the same, but not before the store was connected again       */
	uint64_t due_wall_ms; /* when it is deregistered, for people; 0: it is not going to be */
	bool listed;	      /* in this pass */
};

/* How long silent agents have held up the transition of an epoch. */
struct silent_wait {
	uint64_t epoch;
	uint64_t total_us;
	uint64_t held_us; /* when the last pass found it held up; 0: it did not */
	bool is_over;	  /* it waits for no silent agent any more */
};

struct barrier {
	struct step_times times;
	struct silent_wait wait;
	/* Agents that do not follow while a server is out. */
	struct silent_agent *late;
	/* Older steps than this one are deleted. */
	uint64_t swept_epoch;
	uint32_t swept_step;
};

/* --- silent agents ------------------------------------------------------------------------- */

static void silent_note(struct silent_agent **list, const char *agent, uint64_t now)
{
	for (struct silent_agent *s = *list; s; s = s->next) {
		if (strcmp(s->agent, agent) != 0) continue;
		s->listed = true;
		return;
	}
	struct silent_agent *s = calloc(1, sizeof(*s));
	if (!s || !(s->agent = strdup(agent))) abort();
	*s = (struct silent_agent){
		.next = *list, .agent = s->agent, .since_us = now, .watched_us = now, .listed = true
	};
	*list = s;
}

static void silent_free(struct silent_agent **at)
{
	struct silent_agent *s = *at;
	*at = s->next;
	free(s->agent);
	free(s);
}

/* Forget those that were not noted in this pass: they are back. */
static void silent_sweep(struct silent_agent **list)
{
	while (*list) {
		if ((*list)->listed) list = &(*list)->next;
		else silent_free(list);
	}
}

void barrier_forget_silent(struct coordination *c)
{
	while (c->silent) silent_free(&c->silent);
}

void barrier_note_silent(struct coordination *c)
{
	const struct mirror_node *agents = mirror_list(c->mirror, "agents");
	const struct mirror_node *live = mirror_list(c->mirror, "live");
	if (agents->state == MIRROR_PENDING || live->state == MIRROR_PENDING) return;
	for (struct silent_agent *s = c->silent; s; s = s->next) s->listed = false;
	for (uint32_t i = 0; i < agents->count; i++)
		if (!mirror_lists(live, agents->names[i]))
			silent_note(&c->silent, agents->names[i], clock_boot_us());
	silent_sweep(&c->silent);
}

uint32_t barrier_silent_count(const struct coordination *c)
{
	uint32_t count = 0;
	for (const struct silent_agent *s = c->silent; s; s = s->next) count++;
	return count;
}

const char *barrier_newly_silent(const struct coordination *c, uint32_t ms)
{
	for (const struct silent_agent *s = c->silent; s; s = s->next)
		if (clock_boot_us() - s->since_us < ms * 1000ULL) return s->agent;
	return NULL;
}

static uint64_t silent_ms(const struct silent_agent *list, const char *agent)
{
	for (const struct silent_agent *s = list; s; s = s->next)
		if (strcmp(s->agent, agent) == 0) return (clock_boot_us() - s->since_us) / 1000;
	return 0;
}

/* --- which silent agents are passed over --------------------------------------------------- */

/* Do its proxies have leases of this transition? */
static bool agent_is_armed(struct managed_pool *mp, const char *agent, bool *pending_out)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	if (n->state == MIRROR_PENDING) *pending_out = true;
	if (n->state != MIRROR_OK) return false;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const json_t *epoch = json_object_get(json_object_get(doc, "armed"), mp->name);
	bool armed =
	    json_is_integer(epoch) && (uint64_t)json_integer_value(epoch) == mp->state.epoch;
	json_decref(doc);
	return armed;
}

/* So long after the last renewal of a lease no proxy acts on it any more, whatever it had begun. */
static uint64_t lease_end_ms(const struct managed_pool *mp, uint32_t lease_ms)
{
	uint32_t timeout_ms = pool_plain_timeout_ms(&mp->body->pools[0]);
	if (!timeout_ms) timeout_ms = OP_TIMEOUT_MS;
	return (uint64_t)lease_ms * LEASE_MARGIN_PERCENT / 100 +
	       (uint64_t)timeout_ms * OP_ROUND_TRIPS;
}

/* An agent is passed over after so long a silence; 0: never. */
static uint64_t exclusion_ms(const struct managed_pool *mp)
{
	return mp->state.lease_ms && mp->body ? lease_end_ms(mp, mp->state.lease_ms) : 0;
}

/* Does an ejection or a return wait for this agent, which has not acknowledged? Not if its session
 * has ended, and not for ever: while a server is out, all hosts lose more than this one would. The
 * proxies of this agent keep their old state, so they may read old values until they follow. */
static bool holds_up_servers(struct managed_pool *mp, const char *agent, bool live)
{
	if (!live) return false;
	const uint64_t late = silent_ms(mp->barrier->late, agent);
	if (!mp->body || mp->state.ejected_count == 0 || !(late || barrier_is_late(mp)))
		return true;
	silent_note(&mp->barrier->late, agent, clock_boot_us());
	uint64_t after =
	    lease_end_ms(mp, mp->state.lease_ms ? mp->state.lease_ms : RETURN_LEASE_MS);
	if (late < after) coordination_run_in(mp->c, after - late);
	return late < after;
}

bool barrier_is_late(const struct managed_pool *mp)
{
	const struct step_times *step = &mp->barrier->times;
	return step->epoch == mp->state.epoch && step->step == mp->state.step && step->seen_ms &&
	       clock_boot_us() / 1000 >= step->seen_ms + REASON_AFTER_MS;
}

/* Why has this live agent not acknowledged? By its own words, or those of its proxies. Most agents
 * follow within a moment, so agents/ID is read only after REASON_AFTER_MS. */
static void agent_reason(struct managed_pool *mp, const char *agent, char why[160])
{
	char path[STORE_PATH_MAX];
	snprintf(why, 160, "not all of its proxies have applied the change and drained");
	if (!barrier_is_late(mp)) return;
	json_t *proxy;
	size_t i;
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	json_t *doc = n->state == MIRROR_OK ? json_loadb(n->data.p, n->data.n, 0, NULL) : NULL;
	const char *text = json_string_value(json_object_get(doc, "problem"));
	json_array_foreach (json_object_get(doc, "proxies"), i, proxy) {
		const char *error = json_string_value(json_object_get(proxy, "error"));
		if (!text && error && error[0]) text = error;
	}
	if (text) snprintf(why, 160, "%s", text);
	json_decref(doc);
}

static void barrier_wait(struct barrier_result *b, const char *agent, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void barrier_wait(struct barrier_result *b, const char *agent, const char *format, ...)
{
	char why[400];
	va_list ap;
	b->missing++;
	if (json_array_size(b->agents) >= BLOCKED_MAX) return;
	va_start(ap, format);
	vsnprintf(why, sizeof(why), format, ap);
	va_end(ap);
	json_array_append_new(b->agents, json_string(agent));
	json_array_append_new(b->reasons, json_sprintf("agent %s: %s", agent, why));
}

/* `agent` has not acknowledged: does the barrier wait for it? */
static void barrier_judge(struct managed_pool *mp, struct barrier_result *b, const char *agent,
			  bool live)
{
	if (mp->put_back || holds_up_servers(mp, agent, live)) {
		b->heard = false;
	} else if (pool_state_is_returning(&mp->state)) {
		b->excluded++;
		return;
	}
	if (!live && mp->put_back) {
		barrier_wait(b, agent, "silent: start it, or, if the host is dead: %s",
			     ADVISE(DEREGISTER, .host = agent));
		return;
	}
	if (!live && mp->barrier->wait.is_over) {
		b->excluded++;
		return;
	}
	if (live || !mp->state.transition) {
		char why[160] = "silent";
		if (live) agent_reason(mp, agent, why);
		barrier_wait(b, agent, "%s", why);
		return;
	}
	uint64_t silent = silent_ms(mp->c->silent, agent), after = exclusion_ms(mp);
	if (!agent_is_armed(mp, agent, &b->pending)) {
		barrier_wait(b, agent,
			     "silent for %llu s, and its proxies may still use the old ring alone: "
			     "if the host is dead: %s",
			     (unsigned long long)(silent / 1000),
			     ADVISE(DEREGISTER, .host = agent));
	} else if (!after) {
		barrier_wait(b, agent, "silent, and with lease_ms 0 no agent is skipped");
	} else if (silent < after) {
		barrier_wait(b, agent, "silent; skipped in %llu s",
			     (unsigned long long)(after - silent) / 1000 + 1);
		coordination_run_in(mp->c, after - silent);
	} else {
		b->excluded++;
	}
}

/* Did this silent agent and its proxies have the state in force when the agent last wrote? It is
 * only for reports: no change relies on it. */
static bool agent_had_followed(struct managed_pool *mp, const char *agent)
{
	char path[STORE_PATH_MAX];
	if (mp->state.transition || mp->put_back) return false;
	pool_path(path, mp->name, "state");
	const json_int_t wanted = mirror_data(mp->c->mirror, path)->stat.mzxid;
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	if (n->state != MIRROR_OK) return n->state == MIRROR_PENDING; /* another pass follows */
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL), *proxy;
	const char *lineage = json_string_value(json_object_get(doc, "lineage"));
	bool has_followed = lineage && strcmp(lineage, mp->state.lineage) == 0 &&
			    !json_is_string(json_object_get(doc, "problem")) &&
			    json_integer_value(json_object_get(doc, "topology")) >= wanted;
	size_t i;
	json_array_foreach (json_object_get(doc, "proxies"), i, proxy)
		has_followed &= json_integer_value(json_object_get(proxy, "version")) >= wanted;
	json_decref(doc);
	return has_followed;
}

static void barrier_count(struct managed_pool *mp, struct barrier_result *b, const char *agent,
			  bool live)
{
	if (!live && stopped_host_is_excused(mp, agent)) return;
	const uint32_t missing = b->missing;
	barrier_judge(mp, b, agent, live);
	if (b->missing > missing && !live && mp->state.transition)
		mp->barrier->wait.held_us = clock_boot_us();
	if (b->missing == missing || (!live && agent_had_followed(mp, agent))) return;
	if (b->behind++ < BLOCKED_MAX) json_array_append_new(b->agents_behind, json_string(agent));
}

static uint64_t deregister_ms(const struct coordination *c);

/* One host is deregistered before this limit, so only hosts that go one after the other reach it.
 */
static void limit_silent_wait(struct managed_pool *mp)
{
	struct silent_wait *w = &mp->barrier->wait;
	if (w->epoch != mp->state.epoch) *w = (struct silent_wait){ .epoch = mp->state.epoch };
	if (w->held_us == 0) return;
	w->total_us += clock_boot_us() - w->held_us;
	w->held_us = 0;
	const uint64_t after = deregister_ms(mp->c), waited = w->total_us / 1000;
	if (after == 0) return;
	if (waited < after + DEREGISTERING_MS) {
		coordination_run_in(mp->c, after + DEREGISTERING_MS - waited);
		return;
	}
	w->is_over = true;
	log_notice("pool %s: silent hosts have delayed the change for %llu s: continuing without "
		   "them",
		   mp->name, (unsigned long long)(waited / 1000));
}

void barrier_wait_anew(struct managed_pool *mp)
{
	mp->barrier->wait = (struct silent_wait){ 0 };
}

void barrier_ask(struct managed_pool *mp, struct barrier_result *b)
{
	char path[STORE_PATH_MAX];
	const struct mirror_node *agents = mirror_list(mp->c->mirror, "agents");
	const struct mirror_node *live = mirror_list(mp->c->mirror, "live");
	pool_path(path, mp->name, "barrier/%llu.%u", (unsigned long long)mp->state.epoch,
		  mp->state.step);
	const struct mirror_node *passed = mirror_list(mp->c->mirror, path);
	*b = (struct barrier_result){ .agents = json_array(),
				      .reasons = json_array(),
				      .agents_behind = json_array() };
	b->pending = agents->state == MIRROR_PENDING || live->state == MIRROR_PENDING ||
		     passed->state == MIRROR_PENDING;
	if (b->pending) return;
	limit_silent_wait(mp);
	b->registered = agents->count;
	b->heard = true;
	for (struct silent_agent *s = mp->barrier->late; s; s = s->next) s->listed = false;
	for (uint32_t i = 0; i < agents->count; i++)
		if (!mirror_lists(passed, agents->names[i]))
			barrier_count(mp, b, agents->names[i],
				      mirror_lists(live, agents->names[i]));
	silent_sweep(&mp->barrier->late);
	b->acked = !b->pending && !b->missing;
}

void barrier_result_fini(struct barrier_result *b)
{
	json_decref(b->agents);
	json_decref(b->reasons);
	json_decref(b->agents_behind);
}

const struct step_times *barrier_note_step(struct managed_pool *mp, bool acked)
{
	struct step_times *t = &mp->barrier->times;
	uint64_t now_ms = clock_boot_us() / 1000;
	if (t->epoch != mp->state.epoch || t->step != mp->state.step || !t->seen_ms)
		*t = (struct step_times){ mp->state.epoch, mp->state.step, now_ms, 0 };
	if (acked && !t->acked_ms) t->acked_ms = now_ms;
	return t;
}

/* --- hosts that are gone ------------------------------------------------------------------- */

/* One that is being deregistered. */
struct departure {
	struct coordination *c;
	char *agent;
	uint64_t silent_s;
	int32_t version; /* of agents/ID */
};

/* After so long a silence an agent is deregistered; 0: not now. */
static uint64_t deregister_ms(const struct coordination *c)
{
	uint64_t after = c->times.deregister_after_ms;
	uint64_t least = (uint64_t)c->times.lease_ms * LEASE_MARGIN_PERCENT / 100;
	if (!after) return 0;
	if (after < least) after = least;
	for (const struct managed_pool *mp = c->pools; mp; mp = mp->next) {
		if (!mp->known || (mp->has_spec && mp->problem.why[0])) return 0;
		/* Only that agent may know a later state. */
		if (mp->put_back || mp->behind) return 0;
		/* Its state is being written, or read again. */
		if (mp->has_spec && !mp->has_state && (mp->body || mp->write_count > 0)) return 0;
		if (!mp->has_state) continue;
		if (!mp->body || !mp->state.lease_ms) return 0;
		uint32_t lease_ms = c->times.lease_ms;
		if (mp->state.lease_ms > lease_ms) lease_ms = mp->state.lease_ms;
		uint64_t end = lease_end_ms(mp, lease_ms);
		if (end > after) after = end;
	}
	return after;
}

static void departure_end(struct departure *d)
{
	d->c->deregistering = false;
	free(d->agent);
	free(d);
}

static void departure_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
				 const char *path)
{
	(void)stat;
	(void)path;
	struct departure *d = ctx;
	char why[120];
	snprintf(why, sizeof(why), "silent for %llu s: no change waits for it any more",
		 (unsigned long long)d->silent_s);
	if (rc == STORE_OK)
		coordination_announce(d->c, agent_event_name(AGENT_EVENT_DEREGISTERED), d->agent,
				      why);
	departure_end(d);
}

static void departure_on_looked(void *ctx, enum store_rc rc, struct slice data,
				const struct store_stat *stat)
{
	(void)data;
	(void)stat;
	struct departure *d = ctx;
	char path[STORE_PATH_MAX];
	if (rc != STORE_NO_NODE || !d->c->elected) {
		departure_end(d); /* it is back, or another agent decides */
		return;
	}
	snprintf(path, sizeof(path), "agents/%.255s", d->agent);
	store_delete(d->c->store, path, d->version, departure_on_deleted, d);
}

static void departure_on_read(void *ctx, enum store_rc rc, struct slice data,
			      const struct store_stat *stat)
{
	(void)data;
	struct departure *d = ctx;
	char path[STORE_PATH_MAX];
	if (rc != STORE_OK) {
		departure_end(d);
		return;
	}
	d->version = stat->version;
	snprintf(path, sizeof(path), "live/%.255s", d->agent);
	store_get(d->c->store, path, false, departure_on_looked, d);
}

static void departure_begin(struct coordination *c, const char *agent, uint64_t silent_ms)
{
	char path[STORE_PATH_MAX];
	struct departure *d = xcalloc(1, sizeof(*d));
	*d = (struct departure){ .c = c, .agent = xstrdup(agent), .silent_s = silent_ms / 1000 };
	c->deregistering = true;
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	store_get(c->store, path, false, departure_on_read, d);
}

void barrier_deregister_silent(struct coordination *c)
{
	enum { WALL_STEP_MS = 2000 }; /* smaller changes of the due time are no news */
	enum { NEWS_MS = 200 };
	uint64_t after = deregister_ms(c), now = clock_boot_us(), wall_ms = clock_wall_us() / 1000;
	for (struct silent_agent *s = c->silent; s; s = s->next) {
		uint64_t silent = (now - s->watched_us) / 1000;
		uint64_t left = silent < after ? after - silent : 0;
		uint64_t due = after ? wall_ms + left : 0;
		if (due > s->due_wall_ms + WALL_STEP_MS || due + WALL_STEP_MS < s->due_wall_ms) {
			s->due_wall_ms = due;
			coordination_run_in(c, NEWS_MS); /* the status of each pool has it */
		}
		if (!after) continue;
		coordination_run_in(c, left ? left : 1000);
		if (!left && !c->deregistering) departure_begin(c, s->agent, silent);
	}
}

void barrier_watch_anew(struct coordination *c)
{
	for (struct silent_agent *s = c->silent; s; s = s->next) s->watched_us = clock_boot_us();
	for (struct managed_pool *mp = c->pools; mp; mp = mp->next) barrier_wait_anew(mp);
}

json_t *barrier_deregistrations(const struct coordination *c)
{
	json_t *out = json_object();
	for (const struct silent_agent *s = c->silent; s; s = s->next)
		if (s->due_wall_ms && json_object_size(out) < BLOCKED_MAX)
			json_object_set_new(out, s->agent,
					    json_integer((json_int_t)s->due_wall_ms));
	return out;
}

/* --- client names of live proxies ---------------------------------------------------------- */

json_t *barrier_client_names(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	bool pending = false;
	json_t *names = json_array();
	pool_path(path, mp->name, "barrier/%llu.%u", (unsigned long long)mp->state.epoch,
		  mp->state.step);
	const struct mirror_node *passed = mirror_list(mp->c->mirror, path);
	pending = passed->state == MIRROR_PENDING;
	for (uint32_t i = 0; i < passed->count; i++) {
		size_t k;
		json_t *proxy;
		pool_path(path, mp->name, "barrier/%llu.%u/%.200s",
			  (unsigned long long)mp->state.epoch, mp->state.step, passed->names[i]);
		const struct mirror_node *n = mirror_data(mp->c->mirror, path);
		pending |= n->state == MIRROR_PENDING;
		json_t *doc =
		    n->state == MIRROR_OK ? json_loadb(n->data.p, n->data.n, 0, NULL) : NULL;
		json_array_foreach (json_object_get(doc, "proxies"), k, proxy) {
			json_t *name = json_object_get(proxy, "client_name");
			if (json_string_length(name) > 0) json_array_append(names, name);
		}
		json_decref(doc);
	}
	if (!pending) return names;
	json_decref(names);
	return NULL;
}

/* --- older steps --------------------------------------------------------------------------- */

static void barrier_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
			       const char *path)
{
	(void)ctx;
	(void)stat;
	(void)path;
	if (rc != STORE_OK && rc != STORE_NO_NODE && rc != STORE_NOT_EMPTY && rc != STORE_AWAY)
		log_warn("an old barrier cannot be deleted: %s", store_rc_text(rc));
}

/* Agents delete their own acknowledgements of older steps; here the empty folders are deleted, a
 * few in each pass. */
void barrier_delete_old(struct managed_pool *mp, const struct barrier_result *b)
{
	enum { AT_ONCE = 8 };
	char path[STORE_PATH_MAX], now[64];
	uint32_t asked = 0;
	pool_path(path, mp->name, "barrier");
	if (!b->acked || (mp->barrier->swept_epoch == mp->state.epoch &&
			  mp->barrier->swept_step == mp->state.step))
		return;
	const struct mirror_node *list = mirror_list(mp->c->mirror, path);
	if (list->state == MIRROR_PENDING) return;
	snprintf(now, sizeof(now), "%llu.%u", (unsigned long long)mp->state.epoch, mp->state.step);
	for (uint32_t i = 0; i < list->count && asked < AT_ONCE; i++) {
		if (strcmp(list->names[i], now) == 0) continue;
		failpoint("barrier swept");
		pool_path(path, mp->name, "barrier/%.60s", list->names[i]);
		store_delete(mp->c->store, path, STORE_ANY_VERSION, barrier_on_deleted, mp->c);
		asked++;
	}
	if (asked < AT_ONCE) {
		mp->barrier->swept_epoch = mp->state.epoch;
		mp->barrier->swept_step = mp->state.step;
	}
}

/* --- life ---------------------------------------------------------------------------------- */

struct barrier *barrier_new(void)
{
	struct barrier *b = xcalloc(1, sizeof(*b));
	return b;
}

void barrier_forget(struct managed_pool *mp)
{
	while (mp->barrier->late) silent_free(&mp->barrier->late);
	mp->barrier->times = (struct step_times){ 0 };
	barrier_wait_anew(mp);
}

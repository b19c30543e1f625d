#include "agent/coordinate/newer.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/coordinate/ejector.h"
#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/spec/options.h"
#include "agent/follow/pool_list.h"
#include "agent/follow/reader.h"
#include "agent/health/verdict.h"
#include "agent/store/chain.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/model/pool/ring_body.h"

/* --- every agent --------------------------------------------------------------------------- */

/* The tree may have an older state for a moment: a pool that is being removed loses its state
 * before we read its tombstone, and a ZooKeeper server may be behind the others. */
enum { BEHIND_US = 1000000 };

struct newer {
	struct store *store;
	const struct tree_reader *reader;
	bool busy;
	uint32_t at;		   /* the pool that is checked now: its index in the reader */
	char path[STORE_PATH_MAX]; /* where its state goes */
};

static void newer_next(struct newer *n);

/* False: this program prints the ring in another form than the one that wrote it, so the name would
 * not fit. */
static bool newer_chain_body(struct chain *chain, const char *pool, const struct topology *body,
			     const char *hex)
{
	char path[STORE_PATH_MAX], ours[RING_HEX_CHARS + 1];
	struct scratch text = { 0 };
	bool good =
	    ring_body_print(&body->pools[0], &text, ours) == ERR_NONE && strcmp(ours, hex) == 0;
	pool_path(path, pool, "rings/%s", hex);
	if (good) chain_create(chain, path, scratch_slice(&text), STORE_PARENTS);
	else log_warn("pool %s: its ring %.12s cannot be written again by this version", pool, hex);
	scratch_fini(&text);
	return good;
}

static void newer_go_on(struct newer *n, enum store_rc rc)
{
	n->at++;
	if (rc == STORE_AWAY) n->busy = false;
	else newer_next(n);
}

static void newer_on_written(void *ctx, enum store_rc rc)
{
	struct newer *n = ctx;
	if (rc == STORE_OK)
		log_notice("%s: the tree has an older state than this agent: the coordinator "
			   "restores the agent's state",
			   n->path);
	else if (rc != STORE_AWAY) log_warn("%s cannot be written: %s", n->path, store_rc_text(rc));
	newer_go_on(n, rc);
}

/* The state comes last: whoever finds it must find its bodies, too. */
static void newer_write(struct newer *n, const struct reader_pool *p)
{
	char path[STORE_PATH_MAX];
	struct chain *chain = chain_new(n->store, newer_on_written, n);
	const struct state_transition *t = p->state.transition;
	bool good = newer_chain_body(chain, p->name, p->body, p->state.ring);
	if (t && strcmp(t->next, p->state.ring) != 0)
		good = good && newer_chain_body(chain, p->name, p->next, t->next);
	if (p->policy) {
		pool_path(path, p->name, "policies/%s", p->state.policy);
		chain_create(chain, path, slice_of(p->policy), STORE_PARENTS);
	}
	chain_create(chain, n->path, slice_of(p->state_text), STORE_PARENTS);
	if (good) {
		chain_run(chain);
		return;
	}
	chain_free(&chain);
	n->at++;
	newer_next(n);
}

static void newer_path(const struct reader_pool *p, char path[STORE_PATH_MAX])
{
	pool_path(path, p->name, "newer/%llu.%u", (unsigned long long)p->state.epoch,
		  p->state.step);
}

static void newer_on_looked(void *ctx, enum store_rc rc, struct slice data,
			    const struct store_stat *stat)
{
	(void)data;
	(void)stat;
	struct newer *n = ctx;
	char path[STORE_PATH_MAX] = "";
	const struct reader_pool *p =
	    n->at < reader_pool_count(n->reader) ? reader_pool(n->reader, n->at) : NULL;
	if (p) newer_path(p, path);
	/* Not if another agent was faster, or the tree was read again meanwhile. */
	if (rc == STORE_NO_NODE && p && p->behind_us && strcmp(path, n->path) == 0) {
		newer_write(n, p);
		return;
	}
	newer_go_on(n, rc);
}

static void newer_next(struct newer *n)
{
	uint64_t now = clock_now_us();
	for (; n->at < reader_pool_count(n->reader); n->at++) {
		const struct reader_pool *p = reader_pool(n->reader, n->at);
		if (!p->behind_us || now - p->behind_us < BEHIND_US) continue;
		newer_path(p, n->path);
		store_get(n->store, n->path, false, newer_on_looked, n);
		return;
	}
	n->busy = false;
}

void newer_offer(struct newer *n, const struct tree_reader *r)
{
	if (n->busy) return;
	n->busy = true;
	n->reader = r;
	n->at = 0;
	newer_next(n);
}

struct newer *newer_new(struct store *s)
{
	struct newer *n = calloc(1, sizeof(*n));
	if (n) n->store = s;
	return n;
}

void newer_free(struct newer **n)
{
	free(*n);
	*n = NULL;
}

/* --- the coordinator ----------------------------------------------------------------------- */

/* The spec in a tree from a backup is as old as the backup. So it counts as applied, and its ring
 * as aborted, until an operator edits the spec, or says `twinringctl transition retry` or
 * `twinringctl recover`. */

enum {
	AGENT_LOOKS_MS = 100,
	HEARD_POLL_MS = 200,
	TELL_AFTER_MS = 15000,	/* then an operator has to see to the missing agents */
	CACHE_WAITS_MS = 30000, /* then a cache goes on without them                 */
};

static void newer_on_deleted(void *ctx, enum store_rc rc, const struct store_stat *stat,
			     const char *path)
{
	(void)ctx;
	(void)stat;
	if (rc != STORE_OK && rc != STORE_NO_NODE && rc != STORE_AWAY)
		log_warn("%s: cannot be deleted: %s", path, store_rc_text(rc));
}

static void delete_newer(struct managed_pool *mp, const char *path)
{
	store_delete(mp->c->store, path, STORE_ANY_VERSION, newer_on_deleted, mp->c);
}

/* The latest state below pools/P/newer, if it is later than mp->state; earlier ones are deleted.
 * One that equals mp->state was put back: mp->put_back. out->lineage NULL: there is no later one.
 * False: something has not been read yet. */
static bool find_latest(struct managed_pool *mp, struct pool_state *out)
{
	char path[STORE_PATH_MAX];
	bool here = true;
	*out = (struct pool_state){ 0 };
	mp->put_back = false;
	pool_path(path, mp->name, "newer");
	const struct mirror_node *list = mirror_list(mp->c->mirror, path);
	if (list->state == MIRROR_PENDING) return false;
	for (uint32_t i = 0; i < list->count; i++) {
		struct pool_state s;
		pool_path(path, mp->name, "newer/%.100s", list->names[i]);
		const struct mirror_node *n = mirror_data(mp->c->mirror, path);
		here &= n->state != MIRROR_PENDING;
		if (n->state != MIRROR_OK || pool_state_parse(n->data, &s, NULL) != ERR_NONE)
			continue;
		bool ours = strcmp(s.lineage, mp->c->lineage) == 0;
		enum pool_state_order order =
		    mp->has_state ? pool_state_compare(&s, &mp->state) : POOL_STATE_HIGHER;
		if (ours && order == POOL_STATE_LOWER) delete_newer(mp, path);
		if (ours && order == POOL_STATE_EQUAL) mp->put_back = true;
		if (ours && order == POOL_STATE_HIGHER &&
		    (!out->lineage || pool_state_compare(&s, out) == POOL_STATE_HIGHER)) {
			pool_state_fini(out);
			*out = s;
		} else {
			pool_state_fini(&s);
		}
	}
	return here;
}

/* Was the pool removed on purpose, and not made again since? */
static bool is_removed(struct managed_pool *mp, uint64_t epoch, bool *pending_out)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "removed/%.200s", mp->name);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	*pending_out |= n->state == MIRROR_PENDING;
	return n->state == MIRROR_OK && removal_counts(n->data, epoch);
}

bool newer_is_lost(struct managed_pool *mp, const struct mirror_node *state)
{
	struct pool_state latest;
	bool pending = !managed_pool_read_state(mp, state) || !find_latest(mp, &latest);
	if (pending) return false;
	const struct pool_state *known = latest.lineage ? &latest : &mp->state;
	bool lost = (latest.lineage || mp->put_back) && !is_removed(mp, known->epoch, &pending);
	pool_state_fini(&latest);
	return lost && !pending;
}

/* The tombstone goes first: agents that do not know the pool would believe it. */
void newer_write_spec(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "removed/%.200s", mp->name);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	if (n->state == MIRROR_OK)
		store_delete(mp->c->store, path, n->stat.version, newer_on_deleted, mp->c);
	options_write_spec(mp);
}

static bool has_body(struct managed_pool *mp, const char *hex, bool *pending_out)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "rings/%s", hex);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	*pending_out |= n->state == MIRROR_PENDING;
	return n->state == MIRROR_OK;
}

static void write_latest(struct managed_pool *mp, struct pool_state *next,
			 const struct mirror_node *state)
{
	char path[STORE_PATH_MAX], why[VERDICT_WHY_MAX];
	bool pending = false;
	bool whole = has_body(mp, next->ring, &pending);
	if (next->transition) whole &= has_body(mp, next->transition->next, &pending);
	pool_path(path, mp->name, "verdict");
	const struct mirror_node *verdict = mirror_data(mp->c->mirror, path);
	if (pending || verdict->state == MIRROR_PENDING) return;
	if (!whole || next->format > POOL_STATE_FORMAT) {
		managed_pool_set_problem(
		    mp, "newer",
		    whole ? "agents have a state in force that only a newer program may write"
			  : "agents have a later state in force, but its ring is not here");
		return;
	}
	options_skip_spec(mp, next);
	options_doubt_has_data(mp, next, true);
	struct chain *chain = managed_pool_chain(mp);
	ejector_chain_verdict(mp, chain, next, verdict);
	const char *summary = "the tree was older than what agents have in force";
	snprintf(why, sizeof(why), "%s: epoch %llu.%u", summary, (unsigned long long)next->epoch,
		 next->step);
	managed_pool_decide(mp, agent_event_name(AGENT_EVENT_PUT_BACK), NULL, why);
	managed_pool_add_parts(mp, json_pack("{s:s}", "summary", summary));
	managed_pool_commit(mp, chain, next, state->state == MIRROR_OK ? state->stat.version : -1);
}

/* Has there ever been a state? Then agents will say which, if any of them knows. */
static bool had_state(struct managed_pool *mp, bool *pending_out)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "rings");
	const struct mirror_node *rings = mirror_list(mp->c->mirror, path);
	*pending_out = rings->state == MIRROR_PENDING;
	return rings->count > 0;
}

bool newer_put_back(struct managed_pool *mp, const struct mirror_node *spec,
		    const struct mirror_node *state)
{
	struct pool_state latest;
	bool pending = false;
	if (!find_latest(mp, &latest)) {
		pool_state_fini(&latest);
		return false;
	}
	if (latest.lineage) {
		options_read_spec(mp, spec);
		write_latest(mp, &latest, state);
		pool_state_fini(&latest);
		return false;
	}
	if (mp->behind) {
		/* No agent has written it yet. Ours, which reads the tree by itself, soon will. */
		coordination_run_in(mp->c, AGENT_LOOKS_MS);
		return false;
	}
	if (mp->has_state) {
		managed_pool_stays_missing(mp, false);
		return true;
	}
	if (!had_state(mp, &pending)) return !pending;
	return managed_pool_stays_missing(mp, true);
}

bool newer_all_heard(struct managed_pool *mp, struct barrier_result *b)
{
	char path[STORE_PATH_MAX], why[200];
	const struct spec *spec = options_in_force(mp);
	if (!mp->put_back) return true;
	barrier_ask(mp, b);
	if (b->pending) return false;
	uint64_t seen_ms = barrier_note_step(mp, b->acked)->seen_ms;
	uint64_t waited_ms = clock_boot_us() / 1000 - seen_ms;
	if (!b->acked && !(spec && spec->mode == MODE_CACHE && waited_ms >= CACHE_WAITS_MS)) {
		snprintf(why, sizeof(why),
			 "comes from one agent, and another agent may know a later one: %s",
			 json_string_value(json_array_get(b->reasons, 0)));
		if (waited_ms >= TELL_AFTER_MS) managed_pool_set_problem(mp, "state", why);
		coordination_run_in(mp->c, HEARD_POLL_MS);
		return false;
	}
	if (!mp->has_spec) return true;
	pool_path(path, mp->name, "newer/%llu.%u", (unsigned long long)mp->state.epoch,
		  mp->state.step);
	delete_newer(mp, path);
	mp->put_back = false;
	barrier_result_fini(b);
	*b = (struct barrier_result){ 0 };
	return true;
}

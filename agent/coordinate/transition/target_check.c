#include "agent/coordinate/transition/target_check.h"

#include <stdarg.h>
#include <stdio.h>

#include "agent/coordinate/transition/transition.h"
#include "agent/view/cost.h"
#include "agent/view/index_loss.h"
#include "agent/view/peaks.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

/* --- helpers ------------------------------------------------------------------------------- */

static bool is_store(const struct target_question *q)
{
	return q->state->transition->rules.storage;
}

static const struct surveyed *facts_of(const struct target_question *q, const struct server_spec *s)
{
	for (uint32_t i = 0; i < q->count; i++)
		if (q->servers[i].port == s->endpoint.port &&
		    strcmp(q->servers[i].host, s->endpoint.host) == 0)
			return &q->servers[i];
	return NULL;
}

__attribute__((format(printf, 2, 3))) static void refuse(struct target_answer *out,
							 const char *format, ...)
{
	if (!out->ok) return; /* the first reason counts */
	va_list args;
	va_start(args, format);
	vsnprintf(out->why, sizeof(out->why), format, args);
	va_end(args);
	out->ok = false;
}

/* --- whose data are where? ----------------------------------------------------------------- */

/* Is it the label that we have written to the server of this name? Another server has it only as a
 * replica of that one. */
static bool has_label_of(const struct target_question *q, const struct surveyed *f,
			 const char *name)
{
	const struct label *l = &f->label, *ours = &q->order->label;
	return f->has_label && strcmp(l->cluster, ours->cluster) == 0 &&
	       strcmp(l->pool, ours->pool) == 0 && strcmp(l->server, name) == 0 &&
	       strcmp(l->ring, q->order->in_force) == 0;
}

/* A replica that was detached long ago has the label of its master, too, but not its last writes.
 */
static bool has_writes_of(const struct surveyed *copy, const struct surveyed *master)
{
	return master->written.id[0] && strcmp(copy->copied.id, master->written.id) == 0 &&
	       copy->copied.offset >= master->written.offset;
}

/* An operator says that this server has the data of `name`. Refuse if it cannot have. Keys without
 * a label are believed, because a tool may have copied them. */
static bool refuse_wrong_copy(const struct target_question *q, const struct surveyed *f,
			      const char *name, struct target_answer *out)
{
	const char *copy_of = f->has_label ? f->label.server : "";
	if (strcmp(copy_of, name) == 0 || (!copy_of[0] && f->keys > 0)) return false;
	refuse(out,
	       "%.60s: has_data names %.80s:%u, but that server %s%.60s; %s; then name the right "
	       "server",
	       name, f->host, f->port, copy_of[0] ? "has the label of " : "is empty", copy_of,
	       ADVISE(GO_BACK, .pool = q->ring->name));
	return true;
}

/* Nobody reads the old server any more, and the new one is no source: what it has of keys that the
 * next ring gives to others would stay there. */
static bool refuse_two_changes(const struct target_question *q, const char *name,
			       struct target_answer *out)
{
	if (!transition_gives_keys_away(q->ring, q->next)) return false;
	refuse(out,
	       "%.60s: its new server has its data already, but the same change gives some of its "
	       "keys to others, which would not get them; %s; then "
	       "replace %.60s with --has-data, and make the other changes when that is done",
	       name, ADVISE(GO_BACK, .pool = q->ring->name), name);
	return true;
}

/* The address of this name changes: is the new server a copy of the old one? */
static void check_replaced(const struct target_question *q, const struct server_spec *now,
			   const struct server_spec *old, struct target_answer *out)
{
	const struct surveyed *new_box = facts_of(q, now), *old_box = facts_of(q, old);
	const char *name = now->ring_name;
	if (!new_box || !new_box->answers || new_box->master[0]) return;
	if (names_have(q->has_data, name) && refuse_wrong_copy(q, new_box, name, out)) return;
	if (transition_is_lost(&q->state->transition->rules, name)) return; /* decided already */
	if (new_box->is_source) return;
	if (names_have(q->has_data, name)) {
		if (!refuse_two_changes(q, name, out))
			json_array_append_new(out->has_data, json_string(name));
		return;
	}
	if (new_box->keys == 0 || names_apply_to(q->discard, name)) return;
	if (names_have(q->had_data, name)) {
		if (refuse_two_changes(q, name, out)) return;
		const bool is_away = !old_box->answers && !old_box->refuses;
		refuse(
		    out,
		    "%.60s: has_data was written before this change could begin, and the old "
		    "server may have taken writes since. To keep the old server's data: %s; %s%s",
		    name, ADVISE(DISCARD, .pool = q->ring->name, .server = name),
		    is_away ? "the old one does not answer: "
			    : "to keep the new server's data instead: stop the old server",
		    is_away ? ADVISE(LOSE_SERVER, .pool = q->ring->name, .server = name) : "");
		return;
	}
	const bool was_replica = has_label_of(q, new_box, name);
	if (!old_box->answers && was_replica && has_writes_of(new_box, old_box)) {
		if (refuse_two_changes(q, name, out)) return;
		out->by_label = true;
		json_array_append_new(out->has_data, json_string(name));
		return;
	}
	const char *why =
	    old_box->answers ? "both its old and its new server hold keys"
	    : was_replica
		? "its old server is unreachable, and the new one may be missing its last writes"
		: "its old server is unreachable, and the new one holds keys";
	refuse(out,
	       "%.60s: %s. If the new one has its data, as a promoted replica has, write has_data: "
	       "{%.60s: \"%.80s:%u\"} into the spec; if its data is not needed: %s",
	       name, why, name, now->endpoint.host, now->endpoint.port,
	       ADVISE(DISCARD, .pool = q->ring->name, .server = name));
}

/* --- commands ------------------------------------------------------------------------------ */

static bool refuse_lacks(const struct surveyed *f, struct target_answer *out)
{
	if (!redis_lacks(&f->lacks, NEED_ALWAYS)) return false;
	refuse(
	    out,
	    "%.60s refuses %s (%s). A ring change needs these commands, and the keys twinring:*, "
	    "on every server",
	    f->name, f->lacks.commands[NEED_ALWAYS], f->lacks.error);
	return true;
}

/* A store's server that comes back with an old snapshot has lost keys that had moved there. */
static void check_restarts(const struct target_question *q, const struct surveyed *f,
			   struct target_answer *out)
{
	if (is_store(q) && redis_lacks(&f->lacks, NEED_INFO) && redis_lacks(&f->lacks, NEED_TOKENS))
		refuse(out,
		       "%.60s refuses INFO and SCRIPT. A storage pool needs one of them to notice "
		       "a restart while keys move",
		       f->name);
}

/* The commands of a type are needed only if the pool has a key of that type. */
static void check_keys(const struct target_question *q, const struct surveyed *f,
		       struct target_answer *out)
{
	if (!f->stuck_key[0]) return;
	if (f->stuck_for == NEED_ANY_KEY) {
		refuse(out,
		       "%.60s: the pool's user may not use the %s there, so the key cannot be "
		       "moved. Allow the user all keys of this database",
		       f->name, f->stuck_key);
		return;
	}
	for (uint32_t i = 0; i < q->count; i++) {
		const struct surveyed *other = &q->servers[i];
		if (redis_lacks(&other->lacks, f->stuck_for))
			refuse(out, "%.60s refuses %s, which are needed to move the %s %s of %.60s",
			       other->name, other->lacks.commands[f->stuck_for],
			       redis_need_type(f->stuck_for), f->stuck_key, f->name);
	}
}

/* --- sources ------------------------------------------------------------------------------- */

static void check_source(const struct target_question *q, const struct server_spec *s,
			 struct target_answer *out)
{
	const struct surveyed *f = facts_of(q, s);
	if (!f || transition_is_lost(&q->state->transition->rules, s->ring_name) ||
	    names_have(out->has_data, s->ring_name) || refuse_lacks(f, out))
		return;
	check_keys(q, f, out);
	check_restarts(q, f, out);
	if (f->answers || !is_store(q)) return;
	if (server_is_replicated(q->ring, s))
		refuse(out, "%.60s has no primary that answers: %.100s. This waits for one",
		       s->ring_name, f->why);
	if (f->refuses)
		refuse(out, "%.60s (%.80s:%u) cannot be checked: %.150s. This waits for it",
		       s->ring_name, s->endpoint.host, s->endpoint.port,
		       f->why[0] ? f->why : "it is too slow");
	refuse(
	    out,
	    "%.60s (%.80s:%u) does not answer, and its keys are nowhere else: %.100s. This waits "
	    "for it: %s",
	    s->ring_name, s->endpoint.host, s->endpoint.port, f->why,
	    ADVISE(LOSE_SERVER, .pool = q->ring->name, .server = s->ring_name));
}

/* --- targets ------------------------------------------------------------------------------- */

static bool evicts(const struct surveyed *f)
{
	return f->policy[0] && strcmp(f->policy, "noeviction") != 0;
}

/* May it evict keys that never expire? Volatile policies do not. */
static bool evicts_any(const struct surveyed *f)
{
	return strncmp(f->policy, "allkeys", 7) == 0;
}

static const char accept_advice[] = "if that is meant: moving: {accept_worse: true}";

/* Without CONFIG, only a snapshot that exists shows that the server writes some. */
static bool saves(const struct surveyed *f)
{
	return f->persistence == PERSISTENCE_SOME ||
	       (f->persistence == PERSISTENCE_UNKNOWN && f->has_snapshot);
}

/* Also for an old server that gets keys. Until its next snapshot they would be on no disk. */
static void check_unsaved(const struct target_question *q, const struct surveyed *f,
			  struct target_answer *out)
{
	if (q->accept_worse || f->has_aof || !redis_lacks(&f->lacks, NEED_SNAPSHOTS)) return;
	for (const struct surveyed *from = q->servers; from < q->servers + q->count; from++)
		if (from != f && from->is_source && from->answers && saves(from))
			refuse(out,
			       "%.60s refuses BGSAVE and reports no appendonly, so a crash would "
			       "lose the keys "
			       "that %.60s has on its disk; %s",
			       f->name, from->name, accept_advice);
}

static void check_worse(const struct target_question *q, const struct surveyed *f,
			struct target_answer *out)
{
	for (uint32_t i = 0; i < q->count && !q->accept_worse; i++) {
		const struct surveyed *from = &q->servers[i];
		if (!from->is_source || !from->answers) continue;
		if ((evicts(f) && !evicts(from)) || (evicts_any(f) && !evicts_any(from)))
			refuse(out,
			       "%.60s may evict keys when its memory is full (maxmemory-policy "
			       "%s), %.60s does not (%s); %s",
			       f->name, f->policy, from->name, from->policy, accept_advice);
		if (f->persistence == PERSISTENCE_NONE && from->persistence == PERSISTENCE_SOME)
			refuse(
			    out,
			    "%.60s writes nothing to disk (no appendonly, no save), %.60s does; %s",
			    f->name, from->name, accept_advice);
	}
	if (f->worse_settings[0] && !q->accept_worse)
		refuse(out, "%.60s %s; %s", f->name, f->worse_settings, accept_advice);
}

static void check_target(const struct target_question *q, const struct server_spec *s,
			 struct target_answer *out)
{
	const struct surveyed *f = facts_of(q, s);
	if (!is_store(q) && (!f || s->ejected)) return;
	if (!f) { /* an operator has given it up */
		if (pool_server_gets_keys(q->ring, q->next, s->ring_name))
			refuse(out,
			       "%.60s was given up, but keys are to move there: transition abort; "
			       "then start or replace it, and transition retry",
			       s->ring_name);
		return;
	}
	if (f->master[0])
		refuse(
		    out,
		    "%.60s (%.80s:%u) is a replica of %s: what is written there would be gone with "
		    "the next sync; REPLICAOF NO ONE first",
		    s->ring_name, s->endpoint.host, s->endpoint.port, f->master);
	if (refuse_lacks(f, out)) return;
	/* check_source() says more about a store's source that does not answer. */
	if (!f->answers && (!f->is_source || !is_store(q)))
		refuse(out, "server %.60s: %.150s", s->ring_name, f->why);
	check_keys(q, f, out);
	check_restarts(q, f, out);
	if (!f->answers || !is_store(q)) return;
	if (!f->is_source) check_worse(q, f, out);
	if (!f->is_source || pool_server_gets_keys(q->ring, q->next, s->ring_name))
		check_unsaved(q, f, out);
}

static void check_label(const struct target_question *q, const struct surveyed *f,
			struct target_answer *out)
{
	char why[LABEL_WHY_MAX];
	if (f->answers && f->has_label &&
	    server_label_change(&f->label, q->order, why) == LABEL_CONFLICT)
		refuse(out, "%.60s: %.300s", f->name, why);
}

/* Marks and moved keys wait for a replica. And keys do not move to a new server that could not
 * survive the loss of its primary yet. */
static void check_copies(const struct target_question *q, const struct surveyed *f,
			 struct target_answer *out)
{
	if (f->answers && f->uncopied[0])
		refuse(out, "%.60s: a ring change needs one of its replicas: %.160s", f->name,
		       f->uncopied);
	if (f->answers && f->alone && !f->is_source && !q->accept_worse)
		refuse(out,
		       "%.60s: none of its replicas is in sync yet. This waits for one; to go on "
		       "without: moving: {accept_worse: true}",
		       f->name);
}

/* --- memory -------------------------------------------------------------------------------- */

struct memory_facts {
	const struct target_question *question;
	const json_t *has_data;
};

static const struct redis_memory *memory_of(void *ctx, const struct server_spec *s, bool is_source)
{
	const struct memory_facts *m = ctx;
	const struct surveyed *f = facts_of(m->question, s);
	return f && !(is_source && names_have(m->has_data, s->ring_name)) ? &f->memory : NULL;
}

/* Of the servers for which the change does not wait, the notes name the first. */
static void check_memory(const struct target_question *q, struct target_answer *out)
{
	bool has_limit = false;
	for (uint32_t i = 0; i < q->count; i++) has_limit |= q->servers[i].memory.limit_bytes > 0;
	if (!has_limit) return;
	struct memory_facts facts = { q, out->has_data };
	struct scratch text = { 0 };
	struct peaks peaks;
	const struct peak_question question = { .from = q->ring,
						.to = q->next,
						.is_store = is_store(q),
						.memory_of = memory_of,
						.ctx = &facts };
	peaks_find(&question, &peaks);
	for (const struct peak *p = peaks.items; p < peaks.items + peaks.count; p++) {
		if (p->verdict == PEAK_FITS) continue;
		scratch_clear(&text);
		peak_text(p, &text);
		if (p->verdict == PEAK_LACKS_ROOM && !q->accept_worse)
			refuse(out, "%.*s. This waits for that", (int)text.n, text.p);
		else if (!out->notes[0])
			snprintf(out->notes, sizeof(out->notes), "%.*s", (int)text.n, text.p);
	}
	scratch_fini(&text);
	peaks_fini(&peaks);
}

/* --- search indexes ------------------------------------------------------------------------ */

static const struct search_indexes *indexes_of(const void *ctx, const struct server_spec *s)
{
	const struct surveyed *f = facts_of(ctx, s);
	return f ? &f->indexes : NULL;
}

/* The last reason to be checked: a new server that does not answer may have the index. */
static void check_indexes(const struct target_question *q, struct target_answer *out)
{
	struct scratch text = { 0 };
	struct index_loss loss;
	index_loss_find(&(struct index_question){ q->ring, q->next, indexes_of, q }, &loss);
	if (loss.server) index_loss_text(&loss, &text);
	if (loss.server && out->ok && is_store(q) && !q->accept_worse) {
		refuse(out, "%.*s. This waits for moving.accept_worse", (int)text.n, text.p);
		out->index_server = loss.server;
	} else if (loss.server) {
		const size_t at = strlen(out->notes);
		snprintf(out->notes + at, sizeof(out->notes) - at, "%s%.*s", at > 0 ? "\n" : "",
			 (int)text.n, text.p);
	}
	index_loss_fini(&loss);
	scratch_fini(&text);
}

void target_check(const struct target_question *q, struct target_answer *out)
{
	*out = (struct target_answer){ .ok = true, .has_data = json_array() };
	for (uint32_t i = 0; i < q->count && is_store(q); i++) check_label(q, &q->servers[i], out);
	for (uint32_t i = 0; i < q->count; i++) check_copies(q, &q->servers[i], out);
	for (uint32_t i = 0; i < q->next->server_count; i++) {
		const struct server_spec *now = &q->next->servers[i];
		const struct server_spec *old = pool_spec_server(q->ring, now->ring_name);
		check_target(q, now, out);
		if (is_store(q) && old && !server_spec_same(old, now))
			check_replaced(q, now, old, out);
	}
	for (uint32_t i = 0; i < q->ring->server_count; i++)
		check_source(q, &q->ring->servers[i], out);
	check_memory(q, out);
	check_indexes(q, out);
	const char *script_risk = cost_script_risk(q->ring, q->next);
	if (script_risk && out->notes[0]) strlcat(out->notes, "\n", sizeof(out->notes));
	if (script_risk) strlcat(out->notes, script_risk, sizeof(out->notes));
	survey_warnings(q->servers, q->count, is_store(q), out->notes);
}

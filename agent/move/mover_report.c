#include "agent/move/mover_report.h"

#include <string.h>

#include "agent/move/mover.h"
#include "agent/move/mover_checkpoint.h"
#include "agent/move/mover_eta.h"
#include "agent/move/mover_impl.h"
#include "agent/move/mover_latency.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_replicas.h"
#include "common/base/clock.h"

/* Keys are any bytes; JSON is not. */
static json_t *printable(struct slice key)
{
	struct scratch text = { 0 };
	scratch_put_printable(&text, key, MOVER_WHY_MAX);
	json_t *j = json_stringn(text.p ? text.p : "", text.n);
	scratch_fini(&text);
	return j;
}

static json_t *describe_bigs(const struct mover *m)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < m->big_count; i++) {
		const struct mover_big *b = &m->bigs[i];
		json_array_append_new(list,
				      json_pack("{s:s,s:o,s:I,s:s}", "server", b->server, "key",
						printable((struct slice){ b->key, b->n }), "bytes",
						(json_int_t)b->bytes, "why", b->why));
	}
	return list;
}

/* How much of the first round over this server is done, 0..1? A later round only finds what was
 * written meanwhile. */
static double node_share(const struct mover_node *n)
{
	const struct mover_spool *s = &n->spool;
	if (n->scan == SCAN_DONE || n->rounds > 0) return 1;
	double waits = (double)(spool_waiting(s) + n->busy_count), keys = (double)n->pass_found,
	       part = 0;
	if (n->scan == SCAN_ASKED && n->total > n->pass_listed && n->pass_listed > 0) {
		double unlisted =
		    keys * (double)(n->total - n->pass_listed) / (double)n->pass_listed;
		waits += unlisted;
		keys += unlisted;
	}
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED)
		part = keys > waits ? 1 - waits / keys : 0;
	/* A pass works on the keys whose hashes are in the spool's range. */
	return ((double)s->lo + part * (double)(s->hi - s->lo)) / (double)UINT64_MAX;
}

static void mover_count_left(const struct mover *m, struct mover_progress *out)
{
	out->left = m->tally.refused;
	out->unknown = 0;
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->scan == SCAN_OFF) continue;
		out->left += n->left;
		out->unknown += !n->left_known;
	}
}

uint64_t mover_keys_only_at(const struct mover *m, const struct server_spec *server)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (endpoint_equal(&n->endpoint, &server->endpoint)) return n->left + n->received;
	}
	return 0;
}

void mover_progress(const struct mover *m, struct mover_progress *out)
{
	double keys = 0, done = 0;
	*out = (struct mover_progress){ .worked = m->tally.moved + m->tally.deleted };
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->scan == SCAN_OFF) continue;
		double weight = (double)(n->total > 0 ? n->total : 1);
		keys += weight;
		done += weight * node_share(n);
	}
	out->share = keys > 0 ? done / keys : 0;
	out->checked = m->tally.checked;
	out->lacks_room = m->lacks_room;
	mover_count_left(m, out);
}

static const char *state_name(const struct mover *m)
{
	if (m->over) return m->ok ? "done" : "failed";
	if (m->paused) return "paused";
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		bool down =
		    (n->conn && !server_conn_up(n->conn)) || (n->sink && !server_conn_up(n->sink));
		if ((down && (!n->lost || m->storage)) || n->scan == SCAN_RESTING) return "waiting";
		if (m->stage == STAGE_SET_UP && n->flush.told_left_s > 0) return "waiting";
		if (n->copies.retry_us || n->copies.is_unprotected) return "waiting";
	}
	return m->stage >= STAGE_SAVE || mover_checkpoint_runs(m) ? "saving" : "running";
}

static bool is_silent(const struct mover_node *n)
{
	struct server_contact latest = { 0 };
	server_conn_add_contact(n->conn, &latest);
	server_conn_add_contact(n->sink, &latest);
	server_conn_add_contact(n->list, &latest);
	server_conn_add_contact(n->ping, &latest);
	return latest.failed_us > latest.answered_us;
}

/* The name of a server that the job needs and that does not answer, or NULL. One that is given up
 * comes last. */
static const char *silent_server(const struct mover *m)
{
	const char *lost = NULL;
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (!is_silent(n)) continue;
		if (!n->lost) return n->name;
		if (m->storage) lost = n->name;
	}
	return lost;
}

static double slowest_pace(const struct mover *m)
{
	double pace = RATE_MAX;
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->ping && mover_node_pace(n) < pace) pace = mover_node_pace(n);
	}
	return pace;
}

static json_int_t shared_count(const struct mover *m)
{
	json_int_t count = 0;
	for (uint32_t i = 0; i < m->node_count; i++)
		count += mover_node_is_shared(&m->nodes[i], clock_now_us());
	return count;
}

static json_t *estimate(double value)
{
	return value >= 0 ? json_integer((json_int_t)value) : json_null();
}

json_t *mover_describe(const struct mover *m)
{
	const struct mover_tally *t = &m->tally;
	const struct mover_eta eta = mover_eta(m);
	json_t *doc = json_pack(
	    "{s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:o,s:I,s:o,s:I,s:I,s:o,s:I,s:o,s:o,s:I,s:s*,s:s*"
	    "}",
	    "kind", mover_kind_name(m->kind), "state", state_name(m), "passes",
	    (json_int_t)t->passes, "scanned", (json_int_t)t->scanned, "found", (json_int_t)t->found,
	    "moved", (json_int_t)t->moved, "deleted", (json_int_t)t->deleted, "bytes",
	    (json_int_t)t->bytes, "held", (json_int_t)m->held, "left", estimate(eta.keys), "rate",
	    (json_int_t)m->per_s, "eta_s", estimate(eta.job_s), "pace", (json_int_t)slowest_pace(m),
	    "errors", (json_int_t)t->errors, "last_error",
	    m->last_error.code != FAILURE_NONE ? printable(slice_of(m->last_error.text))
					       : json_null(),
	    "big_key_count", (json_int_t)mover_big_count(m), "big_keys", describe_bigs(m),
	    "change_eta_s", estimate(eta.change_s), "servers_spared", shared_count(m),
	    "unprotected", mover_replicas_unprotected(m), "silent", silent_server(m));
	failure_add_to(doc, &m->last_error);
	return doc;
}

void mover_note_swept(const struct mover *m, json_t *swept)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		const char *name = n->names[m->back];
		/* A server that was out of the ring had no keys to give away. */
		const bool was_out = !n->in[m->back] && !m->strays;
		const bool is_copied = n->copies.rule == REPLICA_RULE_NEVER ||
				       (m->stage > STAGE_KEYS && !n->copies.is_due);
		if (name && (was_out || (n->scan == SCAN_DONE && !n->no_list && is_copied)))
			json_object_set_new(swept, name, json_true());
	}
}

#include "agent/move/mover_report.h"

#include <math.h>

#include "agent/move/mover_state.h"
#include "agent/move/servers/latency.h"
#include "agent/move/servers/protection.h"
#include "common/base/clock.h"

/* A SCAN takes this much longer than the fastest one did, on average. */
static const double scan_spread = 2;
/* memcached lists and deletes an old copy in about this time, or in half the time of its move. */
static const double sweep_key_s = 15e-6;

/* How many times longer the job takes at this server than at full speed. */
static double slowdown(const struct mover_node *n)
{
	if (!mover_node_is_shared(n, clock_now_us())) return 1;
	return 100.0 / share_percent(&n->latency.share);
}

/* Redis: to scan `keys` of this server, at most `keys_per_s` (0: no limit). */
static double scan_seconds(const struct mover *m, const struct mover_node *n, double keys,
			   double keys_per_s)
{
	const double seconds =
	    keys * pipeline_progress(m->pipeline, n).fastest_scan_s * scan_spread * slowdown(n);
	return keys_per_s > 0 ? fmax(seconds, keys / keys_per_s) : seconds;
}

/* A store's source deletes the copies that it has kept. */
static double drop_seconds(const struct mover *m, const struct mover_node *n)
{
	if (!m->job.storage || m->job.kind != MOVER_MOVE) return 0;
	const double keys =
	    mover_dropping_keys_left(m->dropping, n, pipeline_progress(m->pipeline, n).total);
	return scan_seconds(m, n, keys, mover_node_pace(n) * MOVER_DROP_PER_KEY);
}

/* The job after a move: the sweep of a cache. */
static double next_job_seconds(const struct mover *m, const struct mover_node *n, double left,
			       double keys_per_s)
{
	const struct pipeline_progress p = pipeline_progress(m->pipeline, n);
	const double limit = m->job.limits.next_keys_per_s;
	if (m->job.storage) return 0;
	if (m->job.protocol == PROTOCOL_REDIS)
		return scan_seconds(m, n, (double)p.total, limit * MOVER_SCAN_PER_KEY);
	const double all = (double)m->job.tally.ended + left;
	const double seconds = all * fmin(sweep_key_s * slowdown(n), 0.5 / keys_per_s);
	return fmax(fmax(seconds, limit > 0 ? p.found / limit : 0), MOVER_LEASE_S);
}

/* Each is negative as long as no estimate can be made. */
struct mover_eta {
	double keys;
	double job_s;	 /* until the job ends */
	double change_s; /* MOVER_MOVE: until the jobs that follow it have ended, too */
};

static struct mover_eta mover_eta(const struct mover *m)
{
	struct mover_eta eta = { 0, -1, -1 };
	double move_s = 0, drop_s = 0, next_s = 0;
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		const double left = pipeline_progress(m->pipeline, n).pass_left;
		if (left < 0) return (struct mover_eta){ -1, -1, -1 };
		eta.keys += left;
		/* A limit is for each server, so the one with most keys ends last. */
		if (left > 0) move_s = fmax(move_s, left / mover_node_pace(n));
	}
	if (m->speed.keys <= 0) return eta;
	const double keys_per_s = m->speed.keys / m->speed.seconds;
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		if (!m->job.nodes[i].is_scanned) continue;
		drop_s = fmax(drop_s, drop_seconds(m, &m->job.nodes[i]));
		next_s = fmax(next_s, next_job_seconds(m, &m->job.nodes[i], eta.keys, keys_per_s));
	}
	eta.job_s = fmax(move_s, eta.keys / keys_per_s) + drop_s;
	if (m->job.kind == MOVER_MOVE) eta.change_s = eta.job_s + next_s;
	return eta;
}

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
	struct mover_big_key b;
	for (uint32_t i = 0; pipeline_big_key(m->pipeline, i, &b); i++)
		json_array_append_new(list, json_pack("{s:s,s:o,s:I,s:s}", "server", b.server,
						      "key", printable(b.key), "bytes",
						      (json_int_t)b.bytes, "why", b.why));
	return list;
}

uint64_t mover_keys_only_at(const struct mover *m, const struct server_spec *server)
{
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		if (!endpoint_equal(&n->endpoint, &server->endpoint)) continue;
		const struct pipeline_progress p = pipeline_progress(m->pipeline, n);
		return p.left + p.received;
	}
	return 0;
}

void mover_progress(const struct mover *m, struct mover_progress *out)
{
	double keys = 0, done = 0;
	*out = (struct mover_progress){ .worked = m->job.tally.moved + m->job.tally.deleted,
					.left = m->job.tally.refused };
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		if (!n->is_scanned) continue;
		const struct pipeline_progress p = pipeline_progress(m->pipeline, n);
		double weight = (double)(p.total > 0 ? p.total : 1);
		keys += weight;
		done += weight * p.share;
		out->left += p.left;
		out->unknown += !p.left_known;
	}
	out->share = keys > 0 ? done / keys : 0;
	out->checked = m->job.tally.checked;
	out->lacks_room = mover_room_is_lacking(m->room);
}

static const char *state_name(const struct mover *m)
{
	const bool has_checkpoint = mover_checkpoint_runs(m->checkpoint);
	if (m->job.over) return m->job.outcome.failure.code == FAILURE_NONE ? "done" : "failed";
	if (m->job.paused) return "paused";
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		bool down =
		    (n->conn && !server_conn_up(n->conn)) || (n->sink && !server_conn_up(n->sink));
		if ((down && (!n->lost || m->job.storage)) ||
		    pipeline_progress(m->pipeline, n).is_resting)
			return "waiting";
		if (m->stage == STAGE_SET_UP && mover_flush_holds_up(m->flush, n)) return "waiting";
		if (n->protection.is_missing ||
		    (mover_replicating_progress(m->copying, n).has_failed &&
		     (m->stage > STAGE_KEYS || has_checkpoint)))
			return "waiting";
	}
	return m->stage >= STAGE_SAVE || has_checkpoint ? "saving" : "running";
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
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		if (!is_silent(n)) continue;
		if (!n->lost) return n->name;
		if (m->job.storage) lost = n->name;
	}
	return lost;
}

static double slowest_pace(const struct mover *m)
{
	double pace = RATE_MAX;
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		if (n->ping && mover_node_pace(n) < pace) pace = mover_node_pace(n);
	}
	return pace;
}

static json_int_t shared_count(const struct mover *m)
{
	json_int_t count = 0;
	for (uint32_t i = 0; i < m->job.node_count; i++)
		count += mover_node_is_shared(&m->job.nodes[i], clock_now_us());
	return count;
}

static json_t *estimate(double value)
{
	return value >= 0 ? json_integer((json_int_t)value) : json_null();
}

json_t *mover_describe(const struct mover *m)
{
	const struct mover_tally *t = &m->job.tally;
	const struct mover_eta eta = mover_eta(m);
	json_t *doc = json_pack(
	    "{s:s,s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:o,s:I,s:o,s:I,s:I,s:o,s:I,s:o,s:o,s:I,s:s*,s:s*"
	    "}",
	    "kind", mover_kind_name(m->job.kind), "state", state_name(m), "passes",
	    (json_int_t)t->passes, "scanned", (json_int_t)t->scanned, "found", (json_int_t)t->found,
	    "moved", (json_int_t)t->moved, "deleted", (json_int_t)t->deleted, "bytes",
	    (json_int_t)t->bytes, "held", (json_int_t)pipeline_held_bytes(m->pipeline), "left",
	    estimate(eta.keys), "rate", (json_int_t)m->per_s, "eta_s", estimate(eta.job_s), "pace",
	    (json_int_t)slowest_pace(m), "errors", (json_int_t)t->errors, "last_error",
	    m->job.outcome.last_error.code != FAILURE_NONE
		? printable(slice_of(m->job.outcome.last_error.text))
		: json_null(),
	    "big_key_count", (json_int_t)pipeline_big_count(m->pipeline), "big_keys",
	    describe_bigs(m), "change_eta_s", estimate(eta.change_s), "servers_spared",
	    shared_count(m), "unprotected", mover_unprotected(&m->job), "silent", silent_server(m));
	failure_add_to(doc, &m->job.outcome.last_error);
	return doc;
}

void mover_note_swept(const struct mover *m, json_t *swept)
{
	for (uint32_t i = 0; i < m->job.node_count; i++) {
		const struct mover_node *n = &m->job.nodes[i];
		const char *name = n->names[m->job.back];
		/* A server that was out of the ring had no keys to give away. */
		const bool was_out = !n->in[m->job.back] && !m->job.strays;
		const bool is_copied =
		    n->rule == REPLICA_RULE_NEVER ||
		    (m->stage > STAGE_KEYS && !mover_replicating_progress(m->copying, n).is_due);
		const struct pipeline_progress p = pipeline_progress(m->pipeline, n);
		if (name && (was_out || (p.is_done && !p.cannot_list && is_copied)))
			json_object_set_new(swept, name, json_true());
	}
}

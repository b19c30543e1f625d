#include "proxy/routes/types/rack_errors.h"

#include <inttypes.h>

#include "common/base/log.h"
#include "proxy/routes/multi.h"

enum { CAUSE_BYTES_MAX = 200, MISSED_LOG_US = 10000000 };

struct rack_error_tally {
	uint32_t good, failed, in_doubt;
	uint32_t first_failed; /* valid if `failed` is not 0 */
};

static struct rack_error_tally tally_of(const struct rack_votes *v)
{
	struct rack_error_tally t = { 0 };
	for (uint32_t i = 0; i < v->replica_count; i++) {
		const enum vote_state state = rack_votes_state(v, i);
		t.good += state == VOTE_GOOD;
		if (state != VOTE_FAILED) continue;
		if (t.failed++ == 0) t.first_failed = i;
		t.in_doubt += v->answers[i].is_in_doubt;
	}
	return t;
}

/* Append the printable start of a server's error, without its prefix such as "-ERR ". */
static void put_error_text(struct slice error, struct scratch *out)
{
	static const char *const starts[] = { "-ERR ", "-UNAVAILABLE ", "-", "SERVER_ERROR " };
	size_t from = 0;
	for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]) && from == 0; i++)
		if (slice_begins(error, slice_of(starts[i]))) from = strlen(starts[i]);
	size_t to = from;
	while (to < error.n && to < CAUSE_BYTES_MAX && error.p[to] >= ' ' && error.p[to] <= '~')
		to++;
	scratch_put(out, error.p + from, to - from);
}

/* Append where and why a replica has failed: "pool r2, server b: Connection refused". */
static void put_cause(const struct fan *f, const struct rack_votes *v, uint32_t replica,
		      const struct snapshot_view *view, struct scratch *out)
{
	const struct ask ask = { .info = f->info, .key = f->key, .head = f->head, .view = view };
	const struct route *pool =
	    tree_pool_below(tree_descend(v->plan->replicas[replica].route, &ask));
	const struct rack_answer *answer = &v->answers[replica];
	if (!tree_of(pool)) {
		const uint32_t server = tree_server(pool, &ask);
		scratch_printf(out, "pool %s", pool->pool->spec->name);
		if (server != UINT32_MAX)
			scratch_printf(out, ", server %s",
				       pool->pool->spec->servers[server].ring_name);
		scratch_puts(out, SLICE(": "));
	}
	if (answer->err) scratch_puts(out, slice_of(err_text(answer->err)));
	else put_error_text(answer->bytes, out);
}

/* --- for the client -------------------------------------------------------------------------- */

/* True if every server has refused the request with the same error. That error is passed on
 * unchanged, because clients recognize certain texts, such as "-OOM" or "object too large for
 * cache". */
static bool all_refuse_alike(const struct rack_votes *v, const struct rack_error_tally *t)
{
	if (t->failed < v->replica_count || t->in_doubt > 0) return false;
	for (uint32_t i = 0; i < v->replica_count; i++)
		if (v->answers[i].err || !slice_eq(v->answers[i].bytes, v->answers[0].bytes))
			return false;
	return true;
}

static void put_written(const struct fan *f, const struct rack_votes *v,
			const struct rack_error_tally *t, struct scratch *out)
{
	scratch_printf(out, "written to %u of %u copies", t->good, v->replica_count);
	if (t->in_doubt > 0) scratch_printf(out, ", and perhaps to %u more", t->in_doubt);
	if (multi_parent(f->parent)) scratch_puts(out, SLICE(", for some of the keys"));
	scratch_puts(out, SLICE(": "));
}

static void put_reason(const struct fan *f, const struct rack_votes *v,
		       const struct rack_error_tally *t, enum rack_outcome outcome,
		       struct scratch *out)
{
	if (v->plan->compares) scratch_puts(out, SLICE("no quorum: "));
	if (outcome == RACK_MISMATCH || t->failed == 0) {
		scratch_puts(out, SLICE("the answers of the copies differ"));
		return;
	}
	if (f->info->access == OP_READ)
		scratch_printf(out, "%u of %u copies failed: ", t->failed, v->replica_count);
	put_cause(f, v, t->first_failed, f->parent->view, out);
}

void rack_errors_answer(struct fan *f, const struct rack_votes *v, enum rack_outcome outcome)
{
	const struct server_pool *pool = f->parent->pool;
	const struct rack_error_tally t = tally_of(v);
	const bool is_write = f->info->access != OP_READ;
	const bool may_have_run = is_write && (t.good + t.in_doubt > 0 || multi_parent(f->parent));
	/* `part_err` tells a FailoverRoute above this route whether it may retry. After
	 * ERR_NO_SERVER, the FailoverRoute tries its next child. After ERR_UNCONFIRMED_PART it
	 * gives up, because the write may have run. */
	struct answer a = { .kind = REPLY_ERROR,
			    .part_err = may_have_run ? ERR_UNCONFIRMED_PART : ERR_NO_SERVER };
	struct scratch text = { 0 };
	if (v->plan->compares)
		metric_add(&pool->stats->slots[f->core->index].m[POOL_quorum_failures], 1);
	if (!is_write && pool->spec->on_error == ON_ERROR_MISS) {
		a = (struct answer){ .kind = REPLY_ERROR, .err = ERR_NO_SERVER };
	} else if (all_refuse_alike(v, &t)) {
		a = (struct answer){ .kind = REPLY_ERROR, .bytes = v->answers[0].bytes };
	} else {
		const char *failed = pool->failures_say_err ? "-ERR " : "-UNAVAILABLE ";
		const char *word = may_have_run ? "-UNCONFIRMED " : failed;
		scratch_puts(&text, slice_of(tree_is_redis(f->by) ? word : "SERVER_ERROR "));
		if (is_write) put_written(f, v, &t, &text);
		put_reason(f, v, &t, outcome, &text);
		scratch_puts(&text, SLICE("\r\n"));
		a.bytes = scratch_slice(&text);
	}
	fan_answer(f, &a);
	scratch_fini(&text);
}

/* --- for the operator ------------------------------------------------------------------------ */

/* True at most once in MISSED_LOG_US, across all workers that share `after_us`. */
static bool may_log(uint64_t *after_us, uint64_t now_us)
{
	uint64_t after = __atomic_load_n(after_us, __ATOMIC_RELAXED);
	return now_us >= after &&
	       __atomic_compare_exchange_n(after_us, &after, now_us + MISSED_LOG_US, false,
					   __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

void rack_errors_count_missed(const struct fan *f, const struct rack_votes *v,
			      const struct snapshot_view *view, uint64_t *log_after_us)
{
	const struct rack_error_tally t = tally_of(v);
	if (t.good == v->replica_count || t.good + t.in_doubt == 0) return;
	const struct ask ask = { .info = f->info, .key = f->key, .head = f->head, .view = view };
	for (uint32_t i = 0; i < v->replica_count; i++) {
		const enum vote_state state = rack_votes_state(v, i);
		if (state != VOTE_FAILED && (state != VOTE_ERROR || t.good == 0)) continue;
		struct stats_pool *stats =
		    tree_pool_below(tree_descend(v->plan->replicas[i].route, &ask))->pool->stats;
		metric_add(&stats->slots[f->core->index].m[POOL_missed_writes], 1);
		if (!may_log(&log_after_us[i], core_now(f->core))) continue;
		struct scratch cause = { 0 };
		put_cause(f, v, i, view, &cause);
		log_warn("a replica has missed a write (%" PRIu64
			 " so far), and may differ until it is "
			 "healed or repaired: %.*s",
			 stats_pool_sum(stats, POOL_missed_writes), (int)cause.n, cause.p);
		scratch_fini(&cause);
	}
}

#include "proxy/stats/faults.h"

enum {
	SECOND_FAILURE_US = 5000000, /* two checks with failures within this time begin a fault */
	/* A fault keeps its reason for at least this long, so that reports change rarely. */
	RENAME_US = 5000000,
	/* A single check needs this many failures to begin a fault; fewer may be chance. */
	BURST_FAILURES = 5,
	/* Some faults affect only writes. Such a fault counts as repaired once this many writes
	 * have reached the server without a failure. Writes are counted only for the whole pool, so
	 * a server's writes are estimated as an equal share of the pool's. */
	WRITES_AS_PROOF = 3,
};

static const double OLDER_WEIGHT = 0.7; /* each check multiplies the earlier counts by this */

/* --- workers ------------------------------------------------------------------------------- */

static void faults_record(struct fault_state *s, enum fault f)
{
	uint8_t *recorded = fault_is_refusal(f) ? &s->latest_refusal : &s->latest_failure;
	/* Store only if the value changes, so that workers do not compete for the cache line. */
	if (__atomic_load_n(recorded, __ATOMIC_RELAXED) != f)
		__atomic_store_n(recorded, (uint8_t)f, __ATOMIC_RELAXED);
}

enum fault faults_record_reply(struct stats_server *s, struct slice error)
{
	const enum fault f = fault_of_server_reply(error);
	/* Do not remember -NOPERM. It concerns one command, so it does not explain why later
	 * requests fail. */
	if (fault_is_refusal(f) && f != FAULT_NOPERM &&
	    __atomic_load_n(&s->faults->last_refusal, __ATOMIC_RELAXED) != f)
		__atomic_store_n(&s->faults->last_refusal, (uint8_t)f, __ATOMIC_RELAXED);
	return f;
}

void faults_record_no_right(struct stats_server *s)
{
	__atomic_store_n(&s->faults->last_refusal, FAULT_NOPERM, __ATOMIC_RELAXED);
}

enum fault faults_last_refusal(const struct stats_server *s)
{
	return (enum fault)__atomic_load_n(&s->faults->last_refusal, __ATOMIC_RELAXED);
}

void faults_count_server(struct stats_server *s, uint32_t worker, enum fault f)
{
	/* The server is not to blame for a fault of the proxy. */
	if (f == FAULT_NONE || fault_is_proxys(f)) return;
	faults_record(s->faults, f);
	metric_add(&s->slots[worker].m[SERVER_failed_requests], 1);
}

void faults_record_close(struct stats_server *s, enum err e)
{
	const bool is_silent = e == ERR_REFUSED || e == ERR_CONNECT_TIMEOUT || e == ERR_TIMEOUT;
	if (is_silent && faults_last_refusal(s) != FAULT_NONE)
		__atomic_store_n(&s->faults->last_refusal, FAULT_NONE, __ATOMIC_RELAXED);
}

static bool ends_connections(enum fault f)
{
	return f == FAULT_MAXCLIENTS || f == FAULT_DENIED || f == FAULT_NOAUTH ||
	       f == FAULT_WRONGPASS;
}

void faults_count_unanswered(struct stats_server *s, uint32_t worker, enum err e)
{
	/* If the server's last refusal is the likely cause of `e`, count that refusal instead,
	 * because it says more. There are two such cases. First, `e` is ERR_CONNECT or ERR_UNFIT,
	 * which result when the server has refused a handshake or a probe. Second, the server
	 * closes the connection after the refusal, as it does at `maxclients`. The server then only
	 * seems to be unreachable, or to break the protocol. */
	const enum fault f = fault_of_error(e), refusal = faults_last_refusal(s);
	const bool is_cause =
	    e == ERR_CONNECT || e == ERR_UNFIT ||
	    ((f == FAULT_UNREACHABLE || f == FAULT_PROTOCOL) && ends_connections(refusal));
	faults_count_server(s, worker, is_cause && refusal != FAULT_NONE ? refusal : f);
}

void faults_count_pool(struct stats_pool *p, uint32_t worker, enum fault f)
{
	if (f == FAULT_NONE) return;
	if (fault_is_proxys(f)) faults_record(p->faults, f);
	if ((f == FAULT_UNREACHABLE || f == FAULT_TIMEOUT) && !faults_has_unanswered(p))
		__atomic_store_n(&p->faults->has_unanswered, true, __ATOMIC_RELAXED);
	metric_add(&p->slots[worker].m[POOL_failed_requests], 1);
}

/* --- the main thread ----------------------------------------------------------------------- */

bool faults_has_unanswered(const struct stats_pool *p)
{
	return __atomic_load_n(&p->faults->has_unanswered, __ATOMIC_RELAXED);
}

void faults_forget_unanswered(struct stats_pool *p)
{
	__atomic_store_n(&p->faults->has_unanswered, false, __ATOMIC_RELAXED);
}

static enum fault take_reason(struct fault_state *s)
{
	const uint8_t refusal = __atomic_exchange_n(&s->latest_refusal, 0, __ATOMIC_RELAXED);
	const uint8_t failure = __atomic_exchange_n(&s->latest_failure, 0, __ATOMIC_RELAXED);
	return (enum fault)(refusal != FAULT_NONE ? refusal : failure);
}

/* Returns now - before, but at least 0. The counters are not read at the same instant, so a figure
 * that is computed from several of them can fall a little. */
static uint64_t growth(uint64_t before, uint64_t now)
{
	return now > before ? now - before : 0;
}

static void set_fault(struct fault_state *s, enum fault f, uint64_t now_us)
{
	const bool is_better_known = fault_is_refusal(f) && !fault_is_refusal(s->fault);
	if (s->fault != FAULT_NONE && !is_better_known && now_us - s->named_us < RENAME_US) return;
	s->fault = f;
	s->named_us = now_us;
}

static bool is_over(const struct fault_state *s, struct fault_counts now, uint64_t now_us)
{
	const uint64_t quiet_us = now_us - s->failed_us;
	const uint64_t writes = growth(s->at_failure.pool_writes, now.pool_writes);
	const bool works = now.worked > s->at_failure.worked &&
			   (!fault_stops_only_writes(s->fault) || writes >= WRITES_AS_PROOF);
	if (works) return quiet_us >= FAULT_QUIET_US;
	return quiet_us >= (fault_is_refusal(s->fault) ? FAULT_REFUSAL_IDLE_US : FAULT_IDLE_US);
}

void faults_check(struct fault_state *s, struct fault_counts now, uint64_t now_us, uint64_t wall_ms)
{
	const uint64_t failed = growth(s->last.failed, now.failed);
	const uint64_t worked = growth(s->last.worked, now.worked);
	/* A worker records the reason just before it counts the failure. So if no failure has been
	 * counted yet, leave the reason for the next check. */
	const enum fault reason = failed > 0 ? take_reason(s) : FAULT_NONE;
	const bool is_failing = fault_is_refusal(reason) || (failed > 0 && failed * 99 >= worked);
	s->last = now;
	if (failed == 0 && worked > 0)
		__atomic_store_n(&s->last_refusal, FAULT_NONE, __ATOMIC_RELAXED);
	if (s->failed_us == 0 && !is_failing) return;
	if (failed + worked > 0) {
		s->recent_failed = s->recent_failed * OLDER_WEIGHT + (double)failed;
		s->recent_worked = s->recent_worked * OLDER_WEIGHT + (double)worked;
	}
	if (!is_failing) {
		if (is_over(s, now, now_us)) faults_reset(s, now);
		return;
	}
	const bool is_again = s->failed_us != 0 && now_us - s->failed_us <= SECOND_FAILURE_US;
	const bool is_burst = failed >= BURST_FAILURES && failed > worked;
	if (s->fault == FAULT_NONE && !is_again) s->since_ms = wall_ms;
	if (reason != FAULT_NONE && (fault_is_refusal(reason) || is_again || is_burst))
		set_fault(s, reason, now_us);
	/* Requests still fail, but no reason has been recorded for a while. This happens only for a
	 * pool. A server's state gets a reason with every failure, but a pool's state gets one only
	 * when the proxy itself is to blame. So the current failures must come from a server. That
	 * server gets a fault of its own, so the pool's fault ends. */
	if (reason == FAULT_NONE && now_us - s->named_us > 2ull * RENAME_US) s->fault = FAULT_NONE;
	s->failed_us = now_us;
	s->at_failure = now;
}

void faults_reset(struct fault_state *s, struct fault_counts now)
{
	take_reason(s);
	s->fault = FAULT_NONE;
	s->failed_us = 0;
	s->recent_failed = s->recent_worked = 0;
	s->last = now;
}

uint32_t faults_percent(const struct fault_state *s)
{
	if (s->failed_us == 0) return 0;
	const double percent = 100 * s->recent_failed / (s->recent_failed + s->recent_worked);
	return percent < 1 ? 1 : (uint32_t)(percent + 0.5);
}

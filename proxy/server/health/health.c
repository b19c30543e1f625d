#include "proxy/server/health/health.h"

#include <sys/param.h>

enum {
	/* The delay before the first probe of a fenced server. A newer topology ends the wait
	 * sooner. */
	FENCED_FIRST_MS = 1000,
	/* The delay between probes of a server that answers, but cannot be used yet. */
	PROBE_AGAIN_MS = 50,
	/* The minimum delay between a refused connection and the next attempt. */
	TRY_AGAIN_US = 10000,
	/* Frequent probes have a short connect timeout. If the server's latency may be high
	 * (`is_near` is false), every 8th probe gets the full timeout. */
	FAR_PROBES = 8,
};

static struct health_step no_step(const struct health *h)
{
	return (struct health_step){ .was = h->state, .probe_us = HEALTH_KEEP_TIMER };
}

/* Returns `delay_ms` in microseconds, plus a random extra. The extra keeps workers and proxies from
 * all probing at the same time. */
static uint64_t with_jitter(struct health_input in, uint32_t delay_ms)
{
	const uint64_t percent_us = delay_ms * UINT64_C(10);
	const uint64_t least = percent_us * in.policy->marking->jitter_min_percent;
	const uint64_t most = percent_us * in.policy->marking->jitter_max_percent;
	return 100 * percent_us + least + in.random % (most - least + 1);
}

static struct health_step probe_after(const struct health *h, uint64_t us)
{
	return (struct health_step){ .was = h->state, .probe_us = us };
}

static uint64_t first_probe_us(struct health *h, struct health_input in)
{
	h->probe_delay_ms = in.policy->probe_initial_ms;
	return h->probes_often ? 0 : with_jitter(in, h->probe_delay_ms);
}

static struct health_step enter(struct health *h, enum dest_state state, const char *why)
{
	struct health_step step = no_step(h);
	if (h->state == state) return step;
	step.why = why;
	h->state = (uint8_t)state;
	h->takes_writes = h->probes_often = false;
	h->answered_us = 0;
	return step;
}

/* --- down ------------------------------------------------------------------------------------ */

/* With a gutter, only the first worker to find the server down probes it frequently. That worker
 * tells the others when the server is back. */
static struct health_step mark_down(struct health *h, struct health_input in, const char *why)
{
	struct health_step step = enter(h, DEST_TKO, why);
	h->heard_up = false;
	h->probes_often = in.policy->has_gutter && !in.is_marked_elsewhere;
	step.probe_us = first_probe_us(h, in);
	return step;
}

static bool may_mark_down(struct health_input in)
{
	return in.policy->marking->marks_down && !in.fails_open;
}

/* Normally, requests that fail together count as one failure. With `tko: mcrouter` (`is_shared`),
 * each request counts separately, and the failures of all workers are added up. */
static struct health_step count_failure(struct health *h, struct health_input in,
					struct health_failure f)
{
	const struct marking *marking = in.policy->marking;
	struct health_step step = no_step(h);
	if (f.requests == 0) return step;
	h->failures++;
	h->last_error = f.err;
	h->failed_us = in.now_us;
	if (h->state == DEST_TKO) {
		step.reaches_limit = h->failures == in.policy->failure_limit;
		return step;
	}
	const uint32_t in_row = marking->is_shared ? f.of_all_workers : h->failures;
	const bool is_fatal = f.err == ERR_REFUSED || f.err == marking->fatal_error;
	if ((in_row < in.policy->failure_limit && !is_fatal) || !may_mark_down(in)) return step;
	step = mark_down(h, in, err_text(f.err));
	step.tells_workers = marking->is_shared;
	step.news = f.err;
	h->takes_writes =
	    in.lets_writes_wait && (f.err == ERR_TIMEOUT || f.err == ERR_CONNECT_TIMEOUT);
	return step;
}

static struct health_step fence(struct health *h, struct health_input in, enum err e)
{
	struct health_step step = enter(h, DEST_FENCED, err_text(e));
	h->last_error = e;
	if (step.why == NULL) return step;
	h->probe_delay_ms = FENCED_FIRST_MS;
	step.probe_us = with_jitter(in, FENCED_FIRST_MS);
	return step;
}

struct health_step health_on_failure(struct health *h, struct health_input in,
				     struct health_failure f)
{
	struct health_step step = no_step(h);
	switch (f.sign) {
	case SIGN_COUNTED: return count_failure(h, in, f);
	case SIGN_SILENCE: /* a single failure marks the server down */
		step = count_failure(h, in, f);
		if (h->state != DEST_READY || h->failures == 0) return step;
		return mark_down(h, in, err_text(f.err));
	case SIGN_OVERDUE: /* mark it down, so that no new write overtakes the overdue write */
	case SIGN_OTHER_WORKER:
		if (f.sign == SIGN_OVERDUE) health_end_break(h);
		if (h->state != DEST_READY || !may_mark_down(in)) return step;
		h->last_error = f.err;
		return mark_down(h, in, err_text(f.err));
	case SIGN_LOST_WRITE:
		if (h->state != DEST_READY) return step;
		h->last_error = f.err;
		step = mark_down(h, in, "it may still run a write that was abandoned");
		step.probe_us = 0;
		return step;
	case SIGN_OLD_TOPOLOGY: return fence(h, in, f.err);
	}
	return step;
}

bool health_would_mark_down(const struct health *h, struct health_input in, struct health_failure f)
{
	struct health trial = *h;
	return health_on_failure(&trial, in, f).why != NULL && trial.state == DEST_TKO;
}

void health_end_break(struct health *h)
{
	h->takes_writes = false;
}

/* --- up -------------------------------------------------------------------------------------- */

struct health_step health_on_recovery(struct health *h, const char *why)
{
	if (h->state != DEST_READY) h->failures = 0;
	return enter(h, DEST_READY, why);
}

struct health_step health_on_new_address(struct health *h, struct health_input in)
{
	h->failures = 0;
	return in.is_probing ? no_step(h) : health_on_recovery(h, "it has another address");
}

struct health_step health_on_new_policy(struct health *h, struct health_input in,
					const struct failure_policy *was)
{
	const struct failure_policy *p = in.policy;
	if (h->state != DEST_TKO) return no_step(h);
	if (!p->marking->marks_down)
		return health_on_recovery(h, "its pool no longer marks servers down");
	if (in.is_probing ||
	    (p->probe_initial_ms == was->probe_initial_ms && p->probe_max_ms == was->probe_max_ms))
		return no_step(h);
	return probe_after(h, first_probe_us(h, in));
}

/* This worker's old connections may still be waiting for replies. So the worker only probes the
 * server, and does not mark it up yet. */
struct health_step health_on_up_elsewhere(struct health *h, struct health_input in)
{
	struct health_step step = no_step(h);
	if (h->state != DEST_TKO) return step;
	h->heard_up = true;
	h->probes_often = in.policy->has_gutter;
	if (in.is_probing) step.restarts_probe = h->probes_often && h->is_near;
	else step.probe_us = 0;
	return step;
}

struct health_step health_on_drained(const struct health *h, struct health_input in)
{
	const bool probes = h->state == DEST_TKO && !in.is_probing;
	return probes && in.policy->marking->probes_early ? probe_after(h, 0) : no_step(h);
}

/* --- probes ---------------------------------------------------------------------------------- */

bool health_on_connected(struct health *h, uint64_t took_us)
{
	h->is_near |= took_us < GUTTER_PROBE_US / 2;
	return h->probes_often;
}

uint64_t health_on_probe(struct health *h, struct health_input in)
{
	if (!h->probes_often) return 0;
	h->tried_us = in.now_us;
	return h->is_near || h->failures % FAR_PROBES != 0 ? GUTTER_PROBE_US : 0;
}

void health_on_failed_probe(struct health *h, struct health_input in)
{
	const uint64_t ms = h->probe_delay_ms;
	const uint64_t grown_ms = ms + (ms * in.policy->marking->growth_percent + 99) / 100;
	h->answered_us = 0;
	h->heard_up = false;
	h->probe_delay_ms = (uint32_t)MIN(grown_ms, in.policy->probe_max_ms);
}

struct health_step health_plan_probe(struct health *h, struct health_input in)
{
	const uint64_t waited_us = in.now_us - h->tried_us;
	if (h->probes_often)
		return probe_after(h,
				   waited_us < GUTTER_PROBE_US ? GUTTER_PROBE_US - waited_us : 0);
	/* One worker's late write (see health.h) blocks the writes of all workers to this server.
	 * The block may last until a probe succeeds, so backing off would prolong it. So if probes
	 * time out, keep the initial delay. Such probes cannot become too frequent, because each
	 * one lasts until its timeout. */
	if (in.has_late_writes &&
	    (h->last_error == ERR_TIMEOUT || h->last_error == ERR_CONNECT_TIMEOUT))
		h->probe_delay_ms = MIN(h->probe_delay_ms, in.policy->probe_initial_ms);
	return probe_after(h, with_jitter(in, h->probe_delay_ms));
}

struct health_step health_on_answered_probe(struct health *h, struct health_input in,
					    uint64_t wait_us)
{
	struct health_step step = no_step(h);
	h->failures = 0;
	/* With a gutter, tell the other workers at the first answer. Each worker has to probe for
	 * `wait_us` before it uses the server. If the other workers are told early, they all probe
	 * during the same period. */
	step.tells_workers = in.policy->has_gutter && !h->heard_up;
	h->heard_up |= step.tells_workers;
	if (h->answered_us == 0) h->answered_us = in.now_us;
	if (in.now_us - h->answered_us < wait_us) step.probe_us = with_jitter(in, PROBE_AGAIN_MS);
	return step;
}

struct health_step health_end_probes(struct health *h, struct health_input in, bool is_clear)
{
	if (!is_clear) return probe_after(h, with_jitter(in, PROBE_AGAIN_MS));
	struct health_step step = health_on_recovery(h, "it answered a probe");
	step.tells_workers = in.policy->marking->is_shared && !h->heard_up;
	return step;
}

bool health_on_probing_request(struct health *h, struct health_input in, bool is_async)
{
	/* If the pool ejects servers, each request may probe without a pause. As in twemproxy, each
	 * failed attempt then counts towards the ejection. */
	const uint64_t pause_us = in.policy->ejects ? 0 : TRY_AGAIN_US;
	if (in.is_probing || in.now_us < (is_async ? h->tried_us : h->failed_us) + pause_us)
		return false;
	/* A failed probe doubles the delay. Halve the delay now, so that this extra probe does not
	 * make the regular ones rarer. */
	if (h->probe_delay_ms > in.policy->probe_initial_ms) h->probe_delay_ms /= 2;
	h->tried_us = in.now_us;
	return true;
}

/* The server keeps stale values until it gets the deletes that it has missed. So its return should
 * be noticed soon: while deletes fail, the delay between probes is reset to its initial value. */
struct health_step health_on_refused_delete(struct health *h, struct health_input in)
{
	const uint32_t first_ms = in.policy->probe_initial_ms;
	const uint64_t waited_ms = (in.now_us - h->failed_us) / 1000;
	if (h->state != DEST_TKO || !in.policy->marking->probes_for_deletes ||
	    h->probe_delay_ms <= first_ms)
		return no_step(h);
	h->probe_delay_ms = first_ms;
	if (in.is_probing) return no_step(h);
	return probe_after(h, with_jitter(in, waited_ms < first_ms ? first_ms - waited_ms : 0));
}

#include "agent/ctl/spec/change_wait.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "agent/server/failure.h"
#include "agent/view/out.h"
#include "agent/view/pool_faults.h"
#include "common/base/clock.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replication.h"

enum {
	CHECK_MS = 1000,   /* check at least this often, and at every change in the tree */
	LINE_US = 5000000, /* without a terminal, print a line this often, and at each new phase */
	FOLLOW_US = 10000000, /* how long to wait for hosts to apply a change that is in force */
	LEADERLESS_US = 60000000,
	STUCK_US = 5000000,
	COLUMNS = 80,
};

struct waiting {
	struct ctl *ctl;
	const char *pool;
	int64_t spec_version;
	const char *server; /* if set, wait only for the replicas of this server */
	bool is_quiet;
	bool awaits_split;     /* also wait for the clean-up after a split */
	uint64_t unblocked_us; /* when the split last needed no operator */
	char phase[32];	       /* the phase that was printed last */
	uint64_t told_us;
	uint64_t led_us; /* when a coordinator was last seen */
	/* When the pool's state was last seen valid. The wait tolerates an invalid state for a
	 * while, because the coordinator may repair it. */
	uint64_t whole_us;
	uint64_t applied_us; /* when the change was first seen in force; 0: not yet */
	/* on a terminal: the progress line has no newline yet, and will be redrawn */
	bool line_is_open;
};

static int terminal_columns(void)
{
	struct winsize size;
	return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col
									       : COLUMNS;
}

static void close_line(struct waiting *w)
{
	if (w->line_is_open) putchar('\n');
	w->line_is_open = false;
}

static bool is_moving(const struct pool_status *pool)
{
	return pool->transition != NULL;
}

/* True if the coordinator has applied the awaited spec. Usually applied_version shows this. But if
 * the awaited spec has the same text as the spec in force, there is nothing to apply, and
 * applied_version does not advance. In that case spec_in_force shows it. */
static bool is_applied(const struct waiting *w, const struct pool_status *pool)
{
	return pool->tree.applied_version.value >= w->spec_version ||
	       (pool->tree.spec_in_force && pool->tree.spec_version.value >= w->spec_version);
}

static bool awaits_split(const struct waiting *w, const struct pool_status *pool)
{
	return pool->split != NULL && (w->awaits_split || !is_applied(w, pool));
}

static void put_list(struct texts texts, struct scratch *out)
{
	array_each (text, texts) scratch_printf(out, "%s%s", text > texts.items ? "; " : "", *text);
}

static void put_transition(const struct waiting *w, const struct transition_status *t,
			   struct scratch *out)
{
	if (t->paused) {
		scratch_printf(out, "paused; %s; ", ADVISE(RESUME, .pool = w->pool));
	} else if (t->report.obstacles.count > 0) {
		scratch_puts(out, SLICE("waits: "));
		put_list(t->report.obstacles, out);
		scratch_puts(out, SLICE("; "));
	}
	struct arena a = { 0 };
	scratch_printf(out, "%s", transition_sentence(&a, t));
	arena_fini(&a);
}

/* Append to `out` what the change is waiting for, and return the status word to print before it.
 * `twinringctl status` prints a similar line for the pool. That line is not reused here, because it
 * may describe a problem that is unrelated to the change. */
static const char *put_reason(const struct waiting *w, const struct fleet_status *report,
			      const struct pool_status *pool, struct scratch *out)
{
	const struct transition_status *t = pool->transition;
	if (!text_is_set(report->coordinator) && (is_moving(pool) || !is_applied(w, pool))) {
		scratch_puts(out, SLICE("waits for a coordinator: no agent coordinates"));
	} else if (is_moving(pool)) {
		put_transition(w, t, out);
		return t->paused ? "PAUSED" : "MOVING";
	} else if (awaits_split(w, pool)) {
		struct arena a = { 0 };
		scratch_printf(out, "%s", split_sentence(&a, pool->split));
		arena_fini(&a);
		return split_phase_needs_operator(pool->split->phase) ? "WAITING" : "MOVING";
	} else if (pool->tree.blocked_on.count > 0) {
		scratch_puts(out, SLICE("waits for: "));
		put_list(pool->tree.blocked_on, out);
	} else if (pool->state == SPEC_NEW && pool->warnings.count > 0) {
		scratch_puts(out, SLICE("waits: ")); /* the pool waits for DNS to name a server */
		put_list(pool->warnings, out);
	} else if (is_applied(w, pool)) {
		scratch_puts(out, SLICE("waits for the hosts to apply it"));
	} else {
		const char *problem = pool->tree.server_problem;
		scratch_printf(out, "waits for the coordinator, %s, to pick up the spec%s%s",
			       report->coordinator, *problem != '\0' ? ": " : "", problem);
	}
	return "WAITING";
}

static void tell(struct waiting *w, const struct fleet_status *report,
		 const struct pool_status *pool)
{
	struct scratch text = { 0 };
	const char *phase = is_moving(pool) ? pool->transition->phase : "";
	if (awaits_split(w, pool)) phase = split_phase_name(pool->split->phase);
	const bool is_due = clock_now_us() - w->told_us >= LINE_US;
	const bool draws = out_is_terminal() && !w->is_quiet;
	if (!draws && !is_due && (w->is_quiet || strcmp(w->phase, phase) == 0)) return;
	const char *word = put_reason(w, report, pool, &text);
	if (draws) {
		const int columns = terminal_columns() - (int)out_width(w->pool) - 12;
		fputs("\r\033[K", stdout);
		out_part(COLOR_NONE, "%s  ", w->pool);
		out_part(COLOR_YELLOW, "%s", word);
		scratch_put(&text, "", 1);
		out_part(COLOR_NONE, "  %.*s", columns > 0 ? columns : 0, text.p);
		w->line_is_open = true;
	} else if (w->is_quiet) {
		out_note("%s  %s  %.*s", w->pool, word, (int)text.n, text.p);
	} else {
		out_line("%s  %s  %.*s", w->pool, word, (int)text.n, text.p);
	}
	fflush(stdout);
	snprintf(w->phase, sizeof(w->phase), "%s", phase);
	w->told_us = clock_now_us();
	scratch_fini(&text);
}

/* True if a pin has not taken effect yet. A pin is an operator's order to keep a server in or out
 * of the ring. The coordinator applies the spec first, and the pins afterwards. */
static bool awaits_pins(const struct pool_status *pool)
{
	return pool->tree.pins_pending.count > 0;
}

/* True if the change is in force and all hosts have applied it. In addition, all pins must have
 * taken effect, and any ejected server that got a new address must have passed its health checks.
 *
 * These conditions are dropped once the change has been in force for FOLLOW_US, so that a silent
 * host cannot block the command. */
static bool is_done(struct waiting *w, const struct pool_status *pool)
{
	if (is_moving(pool) || !is_applied(w, pool) || awaits_split(w, pool)) return false;
	if (w->applied_us == 0) w->applied_us = clock_now_us();
	/* The coordinator first writes the pool's state, and then its status report. In between, an
	 * "ok" in the report still refers to the previous spec. */
	const bool is_old =
	    pool->tree.reported_version.is_known &&
	    (pool->tree.reported_version.value < w->spec_version || !pool->tree.is_step_reported);
	const bool is_followed = !is_old && (pool->state == SPEC_OK || pool->state == SPEC_UNDONE);
	return (is_followed && !pool_awaits_return(pool) && !awaits_pins(pool)) ||
	       clock_now_us() - w->applied_us > FOLLOW_US;
}

/* Call this only during a transition. True if w->server has the same primary and replicas in the
 * ring as in the spec, and the coordinator's status report is up to date with that ring. */
static bool has_wanted_instances(const struct waiting *w)
{
	struct pool_views views;
	const bool is_read =
	    views_read(w->ctl, w->pool, VIEW_SPEC | VIEW_STATE | VIEW_STATUS, &views) == CTL_OK;
	const struct pool_view *v = views.items;
	const struct server_spec *wanted = NULL, *is = NULL;
	if (is_read && v->spec != NULL && view_pool(v) != NULL) {
		wanted = pool_spec_server(v->spec->pool, w->server);
		if (v->next != NULL) is = pool_spec_server(v->next->pools, w->server);
		if (is == NULL) is = pool_spec_server(view_pool(v), w->server);
	}
	const bool has = wanted != NULL && is != NULL && server_instances_equal(wanted, is) &&
			 out_integer(v->status, "step") == v->state.step;
	views_fini(&views);
	return has;
}

/* True if the transition is blocked because a server has a search index, so that an operator must
 * decide how to go on. The awaited spec may contain that decision, so the result is false until the
 * spec is applied. */
static bool awaits_operator(const struct waiting *w, const struct pool_status *pool)
{
	const struct job_status *job = is_moving(pool) ? pool->transition->report.job : NULL;
	return w->server == NULL && job != NULL &&
	       failure_server_in(job->document, FAILURE_INDEX) != NULL && is_applied(w, pool);
}

static void put_decision(const struct transition_status *t, struct scratch *out)
{
	scratch_puts(out, SLICE("no longer waiting, as the change needs your decision: "));
	put_list(t->report.obstacles, out);
	scratch_puts(out, SLICE("; "));
	put_list(t->report.way_out, out);
}

/* The cause may be a passing one, such as a call of redis-cli. */
static bool is_split_stuck(struct waiting *w, const struct pool_status *pool)
{
	if (!awaits_split(w, pool) || !split_phase_needs_operator(pool->split->phase))
		w->unblocked_us = clock_now_us();
	return clock_now_us() - w->unblocked_us > STUCK_US;
}

/* If the wait has failed, print the reason and return true. */
static bool has_failed(struct waiting *w, const struct pool_status *pool)
{
	struct scratch why = { 0 };
	struct arena a = { 0 };
	const struct spec_problem *rejected = pool->tree.rejected;
	const struct spec_problem *problem = pool->tree.problem;
	if (rejected != NULL && (!is_moving(pool) || w->server != NULL))
		scratch_printf(&why, "the coordinator refused it: %s: %s", rejected->where,
			       rejected->why);
	else if (pool->state == SPEC_MISSING && !is_moving(pool))
		scratch_printf(&why, "its spec was deleted; %s",
			       ADVISE(WRITE_SPEC_AGAIN, .pool = w->pool));
	else if (pool->state == SPEC_BROKEN && clock_now_us() - w->whole_us > FOLLOW_US)
		scratch_printf(&why, "no longer waiting: its state cannot be used: %s: %s",
			       problem != NULL ? problem->where : "",
			       problem != NULL ? problem->why : "");
	else if (is_split_stuck(w, pool))
		scratch_printf(&why, "no longer waiting: %s; %s", split_sentence(&a, pool->split),
			       pool->split->help);
	else if (awaits_operator(w, pool)) put_decision(pool->transition, &why);
	else if (clock_now_us() - w->led_us > LEADERLESS_US)
		scratch_puts(&why, SLICE("no longer waiting: no agent has coordinated for a "
					 "minute. The spec stays, and is applied when one does"));
	const bool failed = why.n > 0;
	if (failed) {
		close_line(w);
		ctl_say("%s: %.*s", w->pool, (int)why.n, why.p);
	}
	scratch_fini(&why);
	arena_fini(&a);
	return failed;
}

static enum ctl_exit finish(struct waiting *w, const struct pool_status *pool)
{
	struct scratch hosts = { 0 };
	close_line(w);
	put_list(pool->tree.blocked_on, &hosts);
	if (hosts.n > 0)
		out_note("warning: %s: no longer waiting for hosts that have not applied the "
			 "change: %.*s",
			 w->pool, (int)hosts.n, hosts.p);
	scratch_clear(&hosts);
	put_list(pool->tree.pins_pending, &hosts);
	if (hosts.n > 0)
		out_note("warning: %s: no longer waiting for pins that are not in force: %.*s",
			 w->pool, (int)hosts.n, hosts.p);
	scratch_fini(&hosts);
	if (w->server != NULL || !pool->tree.aborted) return CTL_OK;
	ctl_say("%s: the change was aborted; %s", w->pool, ADVISE(BEGIN_AGAIN, .pool = w->pool));
	return CTL_FAILED;
}

/* Check the pool once. Sets *over_out if there is nothing more to wait for. */
static enum ctl_exit poll_pool(struct waiting *w, bool *over_out)
{
	struct fleet_status report;
	enum ctl_exit e = report_read(w->ctl, w->pool, CLIENT_WATCH, &report);
	const struct pool_status *pool = report.pools.items;
	if (e != CTL_OK || text_is_set(report.coordinator)) w->led_us = clock_now_us();
	if (e != CTL_OK || pool->state != SPEC_BROKEN) w->whole_us = clock_now_us();
	*over_out = e == CTL_OK;
	if (e == CTL_OK && has_failed(w, pool)) {
		e = CTL_FAILED;
	} else if (e == CTL_OK && w->server != NULL && is_moving(pool) && has_wanted_instances(w)) {
		close_line(w);
	} else if (e == CTL_OK && is_done(w, pool)) {
		e = finish(w, pool);
	} else if (e == CTL_OK) {
		*over_out = false;
		tell(w, &report, pool);
	}
	fleet_status_fini(&report);
	return e;
}

static enum ctl_exit wait_for(struct waiting w)
{
	struct ctl *c = w.ctl;
	const char *pool = w.pool;
	w.is_quiet |= c->json;
	w.led_us = w.whole_us = w.unblocked_us = clock_now_us();
	if (w.is_quiet) w.told_us = w.led_us;
	bool over = false;
	follow_begin();
	enum ctl_exit e = poll_pool(&w, &over);
	while (!over && follow_goes_on(c, e) && follow_wait(c, CHECK_MS)) e = poll_pool(&w, &over);
	follow_end(); /* the command may have further steps */
	if (!follow_is_stopped() && (over || !follow_goes_on(c, e))) return e;
	close_line(&w);
	ctl_say("%s: no longer waiting; the change goes on: %s", pool,
		ADVISE(SEE_STATUS, .pool = pool));
	return CTL_FAILED;
}

enum ctl_exit change_wait(struct ctl *c, const char *pool, int64_t spec_version, bool is_quiet)
{
	return wait_for((struct waiting){ c, pool, spec_version, .is_quiet = is_quiet });
}

enum ctl_exit change_wait_replicas(struct ctl *c, const char *pool, int64_t spec_version,
				   const char *server)
{
	return wait_for((struct waiting){ c, pool, spec_version, .server = server });
}

enum ctl_exit change_wait_split(struct ctl *c, const char *pool, int64_t spec_version)
{
	return wait_for((struct waiting){ c, pool, spec_version, .awaits_split = true });
}

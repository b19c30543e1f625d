#include "proxy/process/fault_watch.h"

#include <limits.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/fault_report.h"
#include "common/model/status/server_diff.h"
#include "proxy/stats/command_times.h"
#include "proxy/stats/faults.h"
#include "proxy/stats/history.h"
#include "proxy/stats/hit_watch.h"
#include "proxy/stats/refusals.h"
#include "proxy/stats/slowness.h"
#include "proxy/stats/user_stats.h"

/* LOOK_US is the least time between two checks. The caller's timer fires once a second, but may
 * fire a little early. LOOK_US is under a second, so that such an early call still runs its check.
 * For the same reason, a point of the history may be added up to EARLY_US early. */
enum { CHECK_US = 950000, EARLY_US = 100000 };

struct fault_check {
	uint64_t now_us, wall_ms;
	/* The time since the history's last point, or 0 if no new point is due. */
	uint64_t history_us;
};

/* --- racks --------------------------------------------------------------------------------- */

/* Returns the command that repairs the rack `pool`. The command names the configuration file by its
 * absolute path, so that it works in any directory. */
static const char *repair_advice(struct arena *a, const struct config *config, const char *pool)
{
	const struct source *source = config != NULL ? config->sources.first : NULL;
	char folder[PATH_MAX];
	if (source == NULL) return arena_text(a, ADVISE(REPAIR_TREE, .pool = pool));
	const bool is_relative = source->path[0] != '/' && getcwd(folder, sizeof(folder)) != NULL;
	const char *file =
	    is_relative ? arena_printf(a, "%s/%s", folder, source->path) : source->path;
	return arena_text(a, config->dynomite != NULL
				 ? ADVISE(REPAIR_DYNOMITE, .file = file)
				 : ADVISE(REPAIR_FILE, .file = file, .pool = pool));
}

static struct rack_gaps rack_gaps_of(struct arena *a, const struct config *config,
				     const struct server_pool *pool)
{
	struct rack_gaps gaps = {
		.lacking_keys = (int64_t)stats_pool_sum(pool->stats, POOL_lacking_keys),
		.uncompared_servers = (int64_t)stats_pool_sum(pool->stats, POOL_uncompared_servers),
		.differing_keys = (int64_t)stats_pool_sum(pool->stats, POOL_differing_keys),
		.flagged_servers = (int64_t)stats_pool_sum(pool->stats, POOL_flagged_servers),
	};
	if (gaps.differing_keys + gaps.flagged_servers > 0)
		gaps.repair = repair_advice(a, config, pool->spec->name);
	return gaps;
}

/* Logs that a rack needs a repair, or that it no longer needs one. When this rack misses a write, a
 * server in another rack records that in a "hint". If that server cannot store any more hints, it
 * stores a "flag" instead, which says that this rack may have missed a write of any key. The
 * warning is repeated only when the number of flags has grown, or when the number of differing keys
 * has grown tenfold. */
static void check_rack(const struct config *config, const struct server_pool *pool)
{
	struct stats_pool *stats = pool->stats;
	const uint64_t keys = stats_pool_sum(stats, POOL_differing_keys);
	const uint64_t flags = stats_pool_sum(stats, POOL_flagged_servers);
	const bool has_grown = (keys > 0 && keys >= 10 * stats->logged_differing_keys) ||
			       flags > stats->logged_flagged_servers;
	const bool has_ended =
	    keys + flags == 0 && stats->logged_differing_keys + stats->logged_flagged_servers > 0;
	if (!has_grown && !has_ended) return;
	stats->logged_differing_keys = keys;
	stats->logged_flagged_servers = flags;
	struct arena a = { 0 };
	const struct rack_gaps gaps = rack_gaps_of(&a, config, pool);
	const char *line = rack_repair_sentence(&a, &gaps);
	if (line != NULL) log_warn("pool %s: %s", stats->name, line);
	else log_notice("pool %s: this rack no longer needs a repair", stats->name);
	arena_fini(&a);
}

/* --- checking ------------------------------------------------------------------------------ */

static void log_change(const char *pool, const char *server, enum fault was, enum fault is)
{
	if (is == was) return;
	if (is == FAULT_NONE)
		log_notice("pool %s: requests work again%s%s", pool, server ? " at server " : "",
			   server ? server : "");
	else if (server) log_warn("pool %s: server %s %s", pool, server, fault_description(is));
	else log_warn("pool %s: %s", pool, fault_description(is));
}

static void check_server(const struct server_pool *pool, const struct pool_server *server,
			 uint64_t pool_writes, const struct fault_check *check)
{
	struct stats_server *stats = server->stats;
	struct fault_state *state = stats->faults;
	const uint64_t replies = stats_server_replies_in_time(stats);
	const struct fault_counts now = {
		.worked = replies - stats_server_sum(stats, SERVER_error_replies),
		.failed = stats_server_sum(stats, SERVER_failed_requests),
		.pool_writes = pool_writes,
	};
	/* The server's id changes with its address, password or primary. Earlier failures then no
	 * longer apply. */
	if (state->subject != 0 && state->subject != server->id) faults_reset(state, now);
	state->subject = server->id;
	const enum fault was = state->fault;
	faults_check(state, now, check->now_us, check->wall_ms);
	log_change(pool->spec->name, stats->name, was, state->fault);
	if (check->history_us > 0) history_add(stats, check->history_us);
	if (pool->has_replicas)
		wait_watch_check(&stats->wait_watch, stats_server_sum(stats, SERVER_copy_messages),
				 stats_server_sum(stats, SERVER_copy_waits), check->wall_ms);
}

/* Updates the faults for requests that the proxy itself refuses. `is_new` means that the pool's
 * configuration has changed. The new configuration may allow requests that the old one refused, so
 * the earlier refusals are forgotten. */
static void check_refusals(const struct server_pool *pool, bool is_new,
			   const struct fault_check *check)
{
	struct refusals *refusals = pool->stats->refusals;
	bool was_fault[FAULT_MAX] = { false };
	for (enum fault f = FAULT_FIRST_RULE; f < FAULT_MAX; f++)
		was_fault[f] = refusals_since_ms(refusals, f) != 0;
	if (is_new) refusals_reset(refusals);
	refusals_check(refusals, check->now_us, check->wall_ms);
	for (enum fault f = FAULT_FIRST_RULE; f < FAULT_MAX; f++)
		if (!was_fault[f] && refusals_since_ms(refusals, f) != 0)
			log_change(pool->spec->name, NULL, FAULT_NONE, f);
}

/* Checks whether the pool's hit rate has collapsed. Each worker has its own slot of metrics. The
 * gauge `hits_collapsed` is in the slot of worker 0, but only the main thread writes that gauge. */
static void check_hits(struct stats_pool *stats, const struct fault_check *check)
{
	struct hit_watch *w = stats->hit_watch;
	const bool was_collapsed = w->is_collapsed;
	if (check->history_us > 0) history_add_hits(stats);
	hit_watch_check(w, stats_pool_sum(stats, POOL_hits), stats_pool_missed_keys(stats),
			check->now_us, check->wall_ms);
	if (w->is_collapsed == was_collapsed) return;
	if (was_collapsed) {
		metric_sub(&stats->slots[0].m[POOL_hits_collapsed], 1);
		return;
	}
	metric_add(&stats->slots[0].m[POOL_hits_collapsed], 1);
	log_notice("pool %s: hits fell from %u %% to %u %%", stats->name, w->usual_percent,
		   w->percent);
}

/* In a pool with a gutter, other servers stand in for a server that is down. If a client still gets
 * an error because a server did not answer, the pool sets a flag (faults_has_unanswered()). The
 * status then says that requests have failed in this outage.
 *
 * This function clears the flag only when all servers are available again. A pause in the errors is
 * not enough, because the errors of one outage may be far apart. */
static void check_outage(const struct server_pool *pool)
{
	if (!pool->gutter || !faults_has_unanswered(pool->stats)) return;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (stats_server_sum(pool->servers[i].stats, SERVER_away) > 0) return;
	faults_forget_unanswered(pool->stats);
}

static void check_pool(const struct server_pool *pool, const struct fault_check *check)
{
	struct stats_pool *stats = pool->stats;
	const uint64_t failed = stats_pool_sum(stats, POOL_failed_requests);
	const uint64_t requests = stats_pool_sum(stats, POOL_client_requests);
	const uint64_t writes = stats_pool_sum(stats, POOL_writes) / pool->spec->server_count;
	const struct fault_counts now = { .worked = requests > failed ? requests - failed : 0,
					  .failed = failed };
	/* The proxy itself may fail requests during a transition, or while its topology is
	 * outdated. A new configuration without a transition ends both causes. So when the pool
	 * gets such a configuration, forget its earlier failures. */
	if (stats->faults->subject != 0 && stats->faults->subject != pool->serial &&
	    !pool->in_transition)
		faults_reset(stats->faults, now);
	check_refusals(pool, stats->faults->subject != 0 && stats->faults->subject != pool->serial,
		       check);
	stats->faults->subject = pool->serial;
	const enum fault was = stats->faults->fault;
	faults_check(stats->faults, now, check->now_us, check->wall_ms);
	log_change(pool->spec->name, NULL, was, stats->faults->fault);
	check_hits(stats, check);
	check_outage(pool);
	/* During a transition, a server may be in both the current and the next ring. Such a server
	 * has a single fault state, so check it only once. */
	const uint32_t next_count = pool->next != NULL ? pool->next->spec->server_count : 0;
	for (uint32_t i = 0; i < next_count; i++)
		pool->next->servers[i].stats->faults->is_joining = true;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		pool->servers[i].stats->faults->is_joining = false;
		check_server(pool, &pool->servers[i], writes, check);
	}
	for (uint32_t i = 0; i < next_count; i++)
		if (pool->next->servers[i].stats->faults->is_joining)
			check_server(pool, &pool->next->servers[i], writes, check);
}

void fault_watch_run(struct fault_watch *w, const struct config *config, const struct snapshot *s)
{
	struct fault_check check = { .now_us = clock_now_us(), .wall_ms = clock_wall_us() / 1000 };
	if (s == NULL || check.now_us - w->checked_us < CHECK_US) return;
	w->checked_us = check.now_us;
	if (w->sampled_us == 0) w->sampled_us = check.now_us - CHECK_US;
	if (check.now_us - w->sampled_us + EARLY_US >= HISTORY_STEP_MS * 1000ull) {
		check.history_us = check.now_us - w->sampled_us;
		w->sampled_us = check.now_us;
	}
	for (uint32_t i = 0; check.history_us > 0 && i < s->topology->pool_count; i++) {
		slowness_step(s->pools[i]->stats, check.now_us, check.wall_ms);
		command_times_step(s->pools[i]->stats, check.now_us, check.history_us);
		stats_users_step(s->pools[i]->stats, check.now_us);
	}
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		if (s->pools[i]->spec->server_count > 0) check_pool(s->pools[i], &check);
		check_rack(config, s->pools[i]);
	}
}

/* --- reporting ----------------------------------------------------------------------------- */

bool fault_watch_is_failing(const struct pool_server *server)
{
	const struct fault_state *state = server->stats->faults;
	return state->fault != FAULT_NONE && state->subject == server->id;
}

static struct pool_fault *add_fault(struct arena *a, enum fault f, uint64_t since_ms,
				    struct fault_report *report)
{
	struct pool_fault *fault = array_add(a, &report->faults);
	*fault = (struct pool_fault){ .error = fault_name(f), .since_ms = (int64_t)since_ms };
	return fault;
}

static void add_server_fault(struct arena *a, const struct pool_server *server,
			     struct fault_report *report)
{
	const struct fault_state *state = server->stats->faults;
	struct pool_fault *fault = add_fault(a, state->fault, state->since_ms, report);
	fault->server = server->spec->ring_name;
	fault->address = server_address(a, server->spec);
	fault->primary = json_string_value(json_object_get(server->stats->copies, "primary"));
}

static void add_faults(struct arena *a, const struct server_pool *pool, struct fault_report *report)
{
	const struct fault_state *own = pool->stats->faults;
	bool has_ejected = false;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *server = &pool->servers[i];
		has_ejected |= server->spec->ejected;
		if (fault_watch_is_failing(server) && !server->spec->ejected)
			add_server_fault(a, server, report);
	}
	for (uint32_t i = 0; pool->next != NULL && i < pool->next->spec->server_count; i++) {
		const struct pool_server *server = &pool->next->servers[i];
		if (fault_watch_is_failing(server) && server->stats->faults->is_joining)
			add_server_fault(a, server, report);
	}
	if (own->fault != FAULT_NONE) add_fault(a, own->fault, own->since_ms, report);
	for (enum fault f = FAULT_FIRST_RULE; f < FAULT_MAX; f++) {
		const uint64_t since_ms = refusals_since_ms(pool->stats->refusals, f);
		if (since_ms != 0) add_fault(a, f, since_ms, report);
	}
	if (report->faults.count > 0 || has_ejected) report->failed_percent = faults_percent(own);
}

/* Describes the first server whose writes take the slow path. Returns NULL if there is none. */
static struct slow_confirmation *slow_confirmation_of(struct arena *a,
						      const struct server_pool *pool)
{
	for (uint32_t i = 0; pool->has_replicas && i < pool->spec->server_count; i++) {
		const struct stats_server *stats = pool->servers[i].stats;
		const struct wait_watch *w = &stats->wait_watch;
		if (w->cause == WAIT_WITHOUT_CAUSE) continue;
		struct slow_confirmation *slow = arena_new(a, struct slow_confirmation);
		*slow = (struct slow_confirmation){ .server = stats->name,
						    .why = wait_cause_text(w->cause),
						    .since_ms = (int64_t)w->since_ms };
		return slow;
	}
	return NULL;
}

/* Returns NULL if all is well. */
static json_t *report_of_pool(const struct config *config, const struct server_pool *pool)
{
	const struct hit_watch *hits = pool->stats->hit_watch;
	struct hit_collapse collapse = { .since_ms = (int64_t)hits->since_ms,
					 .usual_percent = hits->usual_percent,
					 .percent = hits->percent };
	struct arena a = { 0 };
	struct fault_report report = { .symptoms = { rack_gaps_of(&a, config, pool),
						     hits->is_collapsed ? &collapse : NULL,
						     slow_confirmation_of(&a, pool) } };
	const struct rack_gaps *rack = &report.symptoms.rack;
	add_faults(&a, pool, &report);
	const bool is_well = report.faults.count == 0 && report.failed_percent == 0 &&
			     rack->lacking_keys + rack->uncompared_servers == 0 &&
			     rack->repair == NULL && !hits->is_collapsed &&
			     report.symptoms.slow_confirmation == NULL;
	json_t *out = is_well ? NULL : JSON_OF(fault_report, &report);
	arena_fini(&a);
	return out;
}

json_t *fault_watch_report(const struct config *config, const struct snapshot *s)
{
	json_t *out = json_object();
	for (uint32_t i = 0; s != NULL && i < s->topology->pool_count; i++) {
		json_t *report = report_of_pool(config, s->pools[i]);
		if (report != NULL) json_object_set_new(out, s->pools[i]->spec->name, report);
	}
	return out;
}

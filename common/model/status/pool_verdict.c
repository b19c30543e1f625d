#include "common/model/status/pool_verdict.h"

#include "common/model/pool/advice.h"
#include "common/model/pool/origin.h"
#include "common/model/pool/pool_text.h"

enum { NAMES_SHOWN = 6 };

/* The function of each condition gets this. It calls say() if the pool is in that condition. */
struct judgement {
	struct arena *a;
	const struct pool_status *p;
	int64_t now_ms;
	struct texts lines;
	int64_t since_ms;      /* of the first line */
	const char *help;      /* for the first line */
	const char *impact;    /* see struct status_verdict */
	int64_t failing_count; /* servers whose keys fail */
};

#define say(j, ...) texts_printf((j)->a, &(j)->lines, __VA_ARGS__)

/* Call it before the lines about a problem: that problem counts if it is the pool's first. */
static void begin_problem(struct judgement *j, int64_t since_ms, const char *help)
{
	if (j->lines.count > 0) return;
	j->since_ms = since_ms;
	j->help = help;
}

static void say_if_set(struct judgement *j, const char *text)
{
	if (text_is_set(text)) say(j, "%s", text);
}

/* " on web1, web2", or "". */
static const char *on_hosts(struct judgement *j, const char *before, struct texts hosts)
{
	if (hosts.count == 0) return "";
	return arena_printf(j->a, "%s on %s", before, texts_join(j->a, hosts, ", ", NAMES_SHOWN));
}

/* --- servers with replicas ----------------------------------------------------------------- */

static bool lacks_primary(const struct shard_status *shard)
{
	return shard != NULL && !text_is_set(shard->primary);
}

/* A managed service may hide its replicas, so a server that shows only a primary does not count as
 * unprotected. */
static bool is_unprotected(const struct pool_status *p, const struct shard_status *shard)
{
	const bool is_hidden = text_eq(p->promoted_by, promoted_by_name(PROMOTED_BY_OTHER)) &&
			       shard->instances.count == 1;
	return !lacks_primary(shard) && !shard->is_protected && !is_hidden;
}

static void say_instances(struct judgement *j, const struct shard_status *shard)
{
	const char *why = text_or(shard->why, "");
	array_each (i, shard->instances) {
		const bool is_in_sync = text_eq(i->role, "replica");
		if (text_eq(i->role, "primary") || (is_in_sync && !text_is_set(i->problem)))
			continue;
		if (strstr(why, i->address) != NULL && strstr(why, i->problem) != NULL)
			continue; /* the previous line already says this */
		say(j, "%s: %s%s%s is %s%s%s", shard->server, i->address,
		    text_is_set(i->rack) ? " in rack " : "", i->rack, is_in_sync ? "slow" : i->role,
		    text_is_set(i->problem) ? ": " : "", i->problem);
	}
}

static void say_shard(struct judgement *j, const struct shard_status *shard, const char *what)
{
	say(j, "%s %s%s%s", shard->server, what, text_is_set(shard->why) ? ": " : "",
	    text_or(shard->why, ""));
	say_instances(j, shard);
}

static void find_no_primary(struct judgement *j)
{
	array_each (shard, j->p->shards) {
		if (!lacks_primary(shard)) continue;
		const struct pool_fault *fault = pool_faults_find(j->p->faults, shard->server);
		begin_problem(j, fault != NULL ? fault->since_ms : 0, shard->help);
		say_shard(j, shard, "has no primary");
		say_if_set(j, shard->help);
		j->failing_count++;
	}
}

static void find_unprotected(struct judgement *j)
{
	array_each (shard, j->p->shards)
		if (is_unprotected(j->p, shard)) say_shard(j, shard, "is not protected");
}

static void find_weak_replicas(struct judgement *j)
{
	array_each (shard, j->p->shards)
		if (!lacks_primary(shard) && !is_unprotected(j->p, shard)) say_instances(j, shard);
}

static void find_foreign_connections(struct judgement *j)
{
	struct texts servers = { 0 }, hosts = { 0 };
	long long count = 0;
	bool has_more_hosts = false;
	array_each (shard, j->p->shards) {
		if (shard->foreign == NULL) continue;
		texts_add(j->a, &servers, shard->server);
		count += shard->foreign->count;
		has_more_hosts |= shard->foreign->has_more_hosts;
		array_each (host, shard->foreign->hosts) {
			if (array_find(hosts, *host) != NULL) continue;
			if (hosts.count == NAMES_SHOWN) has_more_hosts = true;
			else texts_add(j->a, &hosts, *host);
		}
	}
	if (servers.count == 0) return;
	say(j,
	    "%lld connection%s to %s bypass%s the proxies, from %s%s; a promotion can lose %s "
	    "writes",
	    count, count == 1 ? "" : "s", texts_join(j->a, servers, ", ", NAMES_SHOWN),
	    count == 1 ? "es" : "", texts_join(j->a, hosts, ", ", NAMES_SHOWN),
	    has_more_hosts ? " and other hosts" : "", count == 1 ? "its" : "their");
	say(j, "%s", ADVISE(CLOSE_FOREIGN, .pool = j->p->pool));
}

/* --- a Redis Cluster ----------------------------------------------------------------------- */

static void find_cluster_down(struct judgement *j)
{
	if (j->p->cluster != NULL) cluster_say_down(j->a, j->p->cluster, &j->lines);
}

static void find_cluster_degraded(struct judgement *j)
{
	if (j->p->cluster != NULL) cluster_say_degraded(j->a, j->p->cluster, &j->lines);
}

static void find_cluster_stale_map(struct judgement *j)
{
	if (j->p->cluster != NULL) cluster_say_stale_map(j->a, j->p->cluster, &j->lines);
}

static void find_cluster_moving(struct judgement *j)
{
	if (j->p->cluster != NULL) cluster_say_moving(j->a, j->p->cluster, &j->lines);
}

static void find_cluster_failed_nodes(struct judgement *j)
{
	if (j->p->cluster != NULL) cluster_say_failed_nodes(j->a, j->p->cluster, &j->lines);
}

/* --- faults and ejections ------------------------------------------------------------------ */

/* The gutter hides a fault from clients, unless it does not take their commands. */
static bool do_keys_fail(const struct pool_status *p, const struct pool_fault *fault)
{
	return p->failed_percent > 0 || (!gutter_report_is_away(p->gutter, fault->server) &&
					 array_find(p->next_ejections, fault->server) == NULL);
}

static void say_fault(struct judgement *j, const struct pool_fault *fault)
{
	/* A server with replicas is never ejected. */
	const bool is_left_in = fault->is_silent && !text_is_set(fault->instance);
	begin_problem(j, fault->since_ms, fault->help);
	say(j, "%s%s%s%s", pool_fault_sentence(j->a, fault),
	    is_left_in ? ", and is still in the ring" : "",
	    text_is_set(fault->stays_because) ? ": " : "", text_or(fault->stays_because, ""));
	say_if_set(j, fault->help);
}

/* Returns how many faults make keys fail, or how many do not. */
static int64_t say_faults(struct judgement *j, bool keys_fail)
{
	const struct pool_status *p = j->p;
	int64_t count = 0;
	array_each (fault, p->faults) {
		/* find_no_primary() says it better. */
		if (lacks_primary(array_find(p->shards, fault->server))) continue;
		if (do_keys_fail(p, fault) == keys_fail && count++ < NAMES_SHOWN)
			say_fault(j, fault);
	}
	if (count > NAMES_SHOWN)
		say(j, "and %lld more: %s", (long long)count - NAMES_SHOWN,
		    ADVISE(SEE_SERVERS, .pool = p->pool));
	return count;
}

static const char *return_text(struct judgement *j, const struct ejected_server *e)
{
	const char *pool = j->p->pool;
	if (e->by_hand)
		return arena_printf(j->a, "; %s",
				    ADVISE(RESTORE, .pool = pool, .server = e->server));
	if (e->quarantined)
		return arena_printf(j->a, "; it failed too often and %s",
				    ADVISE(END_QUARANTINE, .pool = pool, .server = e->server));
	if (e->until_ms > j->now_ms)
		return arena_printf(j->a, ", back at %s at the earliest",
				    moment_text(j->a, e->until_ms));
	return arena_printf(j->a, ", %s", text_or(e->outlook, EJECTION_ENDS_BY_ITSELF));
}

/* Returns how many servers are out, and have keys that fail, or keys that do not. */
static int64_t say_ejected(struct judgement *j, bool keys_fail)
{
	int64_t count = 0;
	array_each (e, j->p->ejected) {
		if (e->returning || e->keys_fail != keys_fail) continue;
		begin_problem(j, e->since_ms, e->help);
		say(j, "%s is out%s%s%s%s", e->server, e->since_ms > 0 ? " since " : "",
		    e->since_ms > 0 ? moment_text(j->a, e->since_ms) : "",
		    text_is_set(e->reason) ? arena_printf(j->a, " (%s)", e->reason) : "",
		    return_text(j, e));
		if (text_is_set(e->meanwhile))
			say(j, "until %s is back, %s", e->server, e->meanwhile);
		say_if_set(j, e->help);
		count++;
	}
	return count;
}

static void find_failing_servers(struct judgement *j)
{
	j->failing_count += say_faults(j, true);
	j->failing_count += say_ejected(j, true);
}

static void find_hidden_failures(struct judgement *j)
{
	say_ejected(j, false);
	say_faults(j, false);
}

/* All earlier conditions make requests fail. */
static void find_impact(struct judgement *j)
{
	const char *hosts = on_hosts(j, "", j->p->tree.failing_hosts);
	if (j->lines.count == 0) return;
	if (j->failing_count == 0) j->failing_count = 1;
	if (j->p->failed_percent > 0) {
		j->impact = arena_printf(j->a, "%lld %% of requests fail%s",
					 (long long)j->p->failed_percent, hosts);
		say(j, "%s", j->impact);
	} else if (*hosts != '\0') {
		say(j, "seen%s", hosts);
	}
}

/* --- the gutter ---------------------------------------------------------------------------- */

static void find_keys_at_gutter(struct judgement *j)
{
	bool has_silent = j->p->next_ejections.count > 0, have_failed = false;
	array_each (s, j->p->gutter) {
		if (s->is_away) begin_problem(j, s->since_ms, NULL);
		gutter_report_say_away(j->a, s, &j->lines);
		has_silent |= gutter_report_serves(s);
		have_failed |= s->requests_fail;
	}
	if (has_silent && j->failing_count == 0)
		say(j, "%s",
		    have_failed ? "some requests have failed; the gutter serves the others"
				: "clients are being served");
}

static void find_next_ejections(struct judgement *j)
{
	array_each (next, j->p->next_ejections) {
		const struct pool_fault *fault = pool_faults_find(j->p->faults, next->server);
		if (next->at_ms > j->now_ms)
			say(j, "%s will be ejected by about %s, unless it answers the nannies",
			    next->server, moment_text(j->a, next->at_ms));
		else if (next->at_ms > 0) say(j, "%s is about to be ejected", next->server);
		/* Otherwise the fault's line says it. */
		else if (fault == NULL || !text_is_set(fault->stays_because))
			say(j, "%s will not be ejected: %s", next->server,
			    text_or(next->stays_because, ""));
	}
}

static void find_stale_values(struct judgement *j)
{
	array_each (s, j->p->gutter) {
		begin_problem(j, s->since_ms, NULL);
		gutter_report_say_stale(j->a, s, &j->lines);
	}
}

static void find_lost_deletes(struct judgement *j)
{
	const long long lost = j->p->lost_deletes;
	if (lost > 0)
		say(j,
		    "the proxy has lost %lld delete%s since its start; servers may have stale "
		    "values",
		    lost, lost == 1 ? "" : "s");
}

/* --- the spec ------------------------------------------------------------------------------ */

static void say_problem(struct judgement *j, const struct spec_problem *problem)
{
	begin_problem(j, j->p->tree.reported_ms, NULL);
	if (problem != NULL) say(j, "%s: %s", problem->where, problem->why);
}

static void find_broken(struct judgement *j)
{
	if (j->p->state != SPEC_BROKEN) return;
	say_problem(j, j->p->tree.problem);
	say(j, "its state cannot be used: proxies keep the last good one, and changes wait");
}

static void find_problem(struct judgement *j)
{
	if (j->p->state != SPEC_BROKEN && j->p->tree.problem != NULL)
		say_problem(j, j->p->tree.problem);
}

static void find_rejected(struct judgement *j)
{
	const struct pool_status *p = j->p;
	if (p->tree.rejected == NULL && p->state != SPEC_REJECTED) return;
	say_problem(j, p->tree.rejected);
	if (!p->tree.epoch.is_known && p->tree.problem == NULL)
		say(j, "%s", ADVISE(CORRECT_SPEC, .pool = p->pool));
	else say(j, "%s", ADVISE(LAST_GOOD_SPEC, .pool = p->pool));
}

static void find_restore(struct judgement *j)
{
	if (!text_is_set(j->p->restoring)) return;
	const char *database = strchr(j->p->restoring, ':');
	const char *help = arena_text(j->a, ADVISE(ABANDON_RESTORE, .pool = j->p->pool));
	begin_problem(j, 0, help);
	say(j, "%s%s is closed while a backup is restored", database ? "database " : "it",
	    database ? database + 1 : "");
	say(j, "%s", help);
}

static void find_no_spec(struct judgement *j)
{
	if (j->p->state != SPEC_MISSING) return;
	say_problem(j, NULL);
	say(j, "its spec was deleted, and the last good one stays in force; %s",
	    ADVISE(WRITE_SPEC_AGAIN, .pool = j->p->pool));
}

/* --- changes ------------------------------------------------------------------------------- */

static void say_transition(struct judgement *j, const struct transition_status *t)
{
	say(j, "%s", transition_sentence(j->a, t));
	if (t->paused) say(j, "%s", ADVISE(RESUME, .pool = j->p->pool));
	array_each (obstacle, t->report.obstacles) say(j, "waits: %s", *obstacle);
	if (!t->paused && t->report.obstacles.count > 0)
		array_each (advice, t->report.way_out) say(j, "%s", *advice);
	array_each (server, t->lost) say(j, "%s is lost: its data is given up", *server);
	array_each (server, t->has_data)
		say(j, "%s has its keys at the new address already", *server);
	if (t->then != NULL) say(j, "then: %s", server_diff_text(j->a, t->then));
}

static void find_paused(struct judgement *j)
{
	if (j->p->transition != NULL && j->p->transition->paused)
		say_transition(j, j->p->transition);
}

static void find_moving(struct judgement *j)
{
	if (j->p->transition != NULL && !j->p->transition->paused)
		say_transition(j, j->p->transition);
}

static void say_split(struct judgement *j)
{
	begin_problem(j, 0, j->p->split->help);
	say(j, "%s", split_sentence(j->a, j->p->split));
	say_if_set(j, j->p->split->help);
}

static void find_split(struct judgement *j)
{
	if (j->p->split != NULL && !split_phase_needs_operator(j->p->split->phase)) say_split(j);
}

static void find_stuck_split(struct judgement *j)
{
	if (j->p->split != NULL && split_phase_needs_operator(j->p->split->phase)) say_split(j);
}

static void find_silent_coordinator(struct judgement *j)
{
	if (!j->p->coordinator_silent) return;
	if (j->p->transition == NULL) say_problem(j, NULL);
	say(j, "the coordinator does not answer, so this status may be stale");
}

/* During a transition, its obstacles say what this and the next three conditions would say. */
static void find_waiting_for_hosts(struct judgement *j)
{
	if (j->p->transition != NULL || j->p->split != NULL) return;
	array_each (text, j->p->tree.blocked_on) {
		say_problem(j, NULL);
		say(j, "a change waits for %s%s", strchr(*text, ' ') == NULL ? "host " : "", *text);
	}
}

static void find_aborted(struct judgement *j)
{
	if (j->p->transition != NULL || j->p->state != SPEC_UNDONE) return;
	say_problem(j, NULL);
	say(j, "the spec wants other servers, but that change was aborted; %s",
	    ADVISE(BEGIN_AGAIN, .pool = j->p->pool));
}

static void find_new(struct judgement *j)
{
	if (j->p->transition != NULL || j->p->state != SPEC_NEW) return;
	say_problem(j, NULL);
	const bool has_reason = j->p->warnings.count > 0 || j->p->tree.blocked_on.count > 0;
	say(j, "not in force yet%s", has_reason ? "" : ": no agent has picked it up");
}

static void find_unapplied(struct judgement *j)
{
	const struct pool_status *p = j->p;
	/* After a transition, the coordinator's report says "moving" for another moment. */
	const bool is_waiting = p->state == SPEC_WAITING || p->state == SPEC_MOVING;
	if (p->transition != NULL || p->split != NULL) return;
	if (p->state != SPEC_PENDING && !(is_waiting && p->tree.blocked_on.count == 0)) return;
	say_problem(j, NULL);
	say(j, "the latest change has not been picked up yet");
}

/* --- racks, and warnings ------------------------------------------------------------------- */

static void find_rack_gaps(struct judgement *j)
{
	const struct rack_gaps *rack = &j->p->symptoms.rack;
	const long long keys = rack->lacking_keys, servers = rack->uncompared_servers;
	say_if_set(j, rack_repair_sentence(j->a, rack));
	if (servers > 0)
		say(j,
		    "%lld server%s restarted, and %s being filled or compared; other racks answer "
		    "for a server that is being filled",
		    servers, servers == 1 ? " has" : "s have", servers == 1 ? "is" : "are");
	else if (keys > 0)
		say(j,
		    "this rack has missed writes of %lld key%s; it gets them when all racks answer",
		    keys, keys == 1 ? "" : "s");
}

static void find_slow_servers(struct judgement *j)
{
	array_each (slow, j->p->slow_servers) say(j, "%s", slow_server_sentence(j->a, slow));
}

static void find_low_hits(struct judgement *j)
{
	const struct hit_collapse *c = j->p->symptoms.hit_collapse;
	if (c != NULL) say(j, "%s%s", hit_collapse_sentence(j->a, c), on_hosts(j, ",", c->hosts));
}

static void find_slow_confirmation(struct judgement *j)
{
	const struct slow_confirmation *c = j->p->symptoms.slow_confirmation;
	if (c != NULL)
		say(j, "writes to %s are confirmed slowly, by WAIT, because %s%s%s", c->server,
		    c->why, since_text(j->a, c->since_ms), on_hosts(j, ",", c->hosts));
}

static void find_restarts(struct judgement *j)
{
	struct texts names = { 0 };
	int64_t last_ms = 0;
	array_each (restart, j->p->restarted) {
		texts_add(j->a, &names, restart->server);
		if (restart->at_ms > last_ms) last_ms = restart->at_ms;
	}
	if (names.count > 0)
		say(j, "%s restarted%s at %s", texts_join(j->a, names, ", ", NAMES_SHOWN),
		    names.count > 1 ? ", the last one" : "", moment_text(j->a, last_ms));
}

static void find_reported_warnings(struct judgement *j)
{
	say_if_set(j, j->p->tree.server_problem);
	array_each (text, j->p->warnings) say(j, "%s", *text);
}

/* --- the table ----------------------------------------------------------------------------- */

/* All conditions of a pool, the worst first. Each one that holds adds its lines, and the first one
 * gives the pool its word and rank. WORD_OK marks a warning, which changes neither. */
static const struct condition {
	void (*find)(struct judgement *j);
	enum verdict_word word;
	enum verdict_rank rank;
} conditions[] = {
	{ find_no_primary, WORD_DOWN, RANK_CACHE_FAILS },
	{ find_cluster_down, WORD_DOWN, RANK_CACHE_FAILS },
	{ find_restore, WORD_DEGRADED, RANK_CACHE_FAILS },
	{ find_cluster_degraded, WORD_DEGRADED, RANK_CACHE_FAILS },
	{ find_failing_servers, WORD_DEGRADED, RANK_CACHE_FAILS },
	{ find_impact, WORD_DEGRADED, RANK_CACHE_FAILS },

	{ find_broken, WORD_BROKEN, RANK_REFUSED },
	{ find_problem, WORD_PROBLEM, RANK_REFUSED },
	{ find_rejected, WORD_REJECTED, RANK_REFUSED },
	{ find_no_spec, WORD_NO_SPEC, RANK_REFUSED },

	{ find_hidden_failures, WORD_DEGRADED, RANK_SERVER_OUT },
	{ find_keys_at_gutter, WORD_DEGRADED, RANK_SERVER_OUT },
	{ find_next_ejections, WORD_DEGRADED, RANK_SERVER_OUT },

	{ find_stale_values, WORD_AT_RISK, RANK_AT_RISK },
	{ find_cluster_stale_map, WORD_AT_RISK, RANK_AT_RISK },
	{ find_cluster_moving, WORD_MOVING, RANK_CHANGING },
	{ find_paused, WORD_PAUSED, RANK_CHANGING },
	{ find_moving, WORD_MOVING, RANK_CHANGING },
	/* A transition comes first, because its new servers are not protected yet. */
	{ find_unprotected, WORD_AT_RISK, RANK_AT_RISK },
	{ find_rack_gaps, WORD_AT_RISK, RANK_AT_RISK },

	{ find_silent_coordinator, WORD_WAITING, RANK_CHANGING },
	{ find_split, WORD_MOVING, RANK_CHANGING },
	{ find_stuck_split, WORD_WAITING, RANK_CHANGING },
	{ find_waiting_for_hosts, WORD_WAITING, RANK_CHANGING },
	{ find_aborted, WORD_ABORTED, RANK_CHANGING },
	{ find_new, WORD_NEW, RANK_CHANGING },
	{ find_unapplied, WORD_WAITING, RANK_CHANGING },
	{ find_slow_servers, WORD_SLOW, RANK_CHANGING },

	{ find_lost_deletes, WORD_OK, RANK_OK },
	{ find_low_hits, WORD_OK, RANK_OK },
	{ find_slow_confirmation, WORD_OK, RANK_OK },
	{ find_restarts, WORD_OK, RANK_OK },
	{ find_cluster_failed_nodes, WORD_OK, RANK_OK },
	{ find_weak_replicas, WORD_OK, RANK_OK },
	{ find_foreign_connections, WORD_OK, RANK_OK },
	{ find_reported_warnings, WORD_OK, RANK_OK },
};

/* The first line of a pool that is OK. */
static const char *summary_of(struct arena *a, const struct pool_status *p)
{
	const long long servers = p->servers.value;
	unsigned protected_count = 0;
	if (p->cluster != NULL) return cluster_summary(a, p->cluster);
	array_each (shard, p->shards) protected_count += shard->is_protected;
	return arena_printf(a, "%lld server%s%s", servers, servers == 1 ? "" : "s",
			    p->shards.count > 0
				? arena_printf(a, ", %u protected by replicas", protected_count)
				: "");
}

/* Where no client has asked yet, the share of the servers stands in for that of the requests. */
static int rank_of_failures(const struct judgement *j)
{
	const int64_t servers = j->p->servers.value;
	int64_t percent = j->p->failed_percent;
	if (percent == 0 && j->failing_count < servers) percent = 100 * j->failing_count / servers;
	else if (percent == 0 || percent > 100) percent = 100;
	return (j->p->tree.is_storage ? RANK_STORE_FAILS : RANK_CACHE_FAILS) + (int)percent;
}

static struct health_summary health_of(const struct judgement *j, const struct status_verdict *v)
{
	/* Programs take any other word for a fault or a change. They have "slow_servers". */
	if (verdict_word_is_good(v->word))
		return (struct health_summary){ .word = verdict_word_text(WORD_OK) };
	struct health_summary health = { verdict_word_text(v->word), j->since_ms, v->lines.items[0],
					 j->help };
	array_each (line, v->lines)
		if (!text_is_set(health.help) && advice_has_ctl_command(*line)) health.help = *line;
	return health;
}

struct status_verdict pool_verdict(struct arena *a, const struct pool_status *p, int64_t now_ms)
{
	struct judgement j = { .a = a, .p = p, .now_ms = now_ms };
	struct status_verdict v = { .word = WORD_OK };
	struct texts lines = { 0 };
	for (size_t i = 0; i < sizeof(conditions) / sizeof(conditions[0]); i++) {
		const struct condition *c = &conditions[i];
		const size_t before = j.lines.count;
		c->find(&j);
		if (j.lines.count > before && v.word == WORD_OK) {
			v.word = c->word;
			v.rank = (int)c->rank;
		}
		for (size_t k = before; c->word == WORD_OK && k < j.lines.count; k++)
			j.lines.items[k] = arena_printf(a, "warning: %s", j.lines.items[k]);
	}
	if (v.rank == RANK_CACHE_FAILS) v.rank = rank_of_failures(&j);
	if (v.word == WORD_OK) texts_add(a, &lines, summary_of(a, p));
	array_each (line, j.lines) texts_add(a, &lines, *line);
	v.lines = origin_explain_lines(a, p->pods, p->helm_release, lines);
	v.impact = j.impact;
	v.health = health_of(&j, &v);
	return v;
}

#include "common/model/status/fleet_verdict.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/kubernetes.h"
#include "common/model/pool/advice.h"
#include "common/model/status/pool_verdict.h"
#include "common/model/usage/figure.h"

/* --- the conditions of hosts --------------------------------------------------------------- */

static const char *dead_proxy_help(struct arena *a, const char *host, const char *lock)
{
	if (kubernetes_is_in_pod())
		return arena_printf(a, "If Kubernetes does not restart it, %s",
				    ADVISE(REPLACE_POD, .host = host));
	return arena_printf(a, "%s; %s", ADVISE(RESTART_PROXY, 0),
			    text_is_set(lock) ? ADVISE(FORGET_KILLED_PROXY, .file = lock)
					      : ADVISE(FORGET_STOPPED_PROXY, 0));
}

static void find_dead_proxies(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	array_each (host, f->hosts)
		array_each (p, host->reports.dead_proxies)
			texts_printf(a, lines,
				     "host %s: proxy %s is dead since %s%s, and its clients get no "
				     "connection. %s",
				     host->agent, p->name, moment_text(a, p->since_ms),
				     text_is_set(p->lock) ? "" : " (it was stopped)",
				     dead_proxy_help(a, host->agent, p->lock));
}

static void find_silent_hosts(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	array_each (host, f->hosts) {
		const int64_t at_ms = host->deregistered_at_ms;
		if (host->live) continue;
		texts_printf(
		    a, lines, "host %s is silent: %s. %sIf the host is gone for good: %s%s%s",
		    host->agent, kubernetes_is_in_pod() ? "check its pod" : "start its agent",
		    host->stopped ? "It was stopped cleanly, so no cache waits for it. " : "",
		    ADVISE(DEREGISTER, .host = host->agent),
		    at_ms > 0 ? "; that happens by itself at " : "",
		    at_ms > 0 ? moment_text(a, at_ms) : "");
	}
}

static void find_problems(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	array_each (text, f->proxy_problems) texts_add(a, lines, *text);
	array_each (host, f->hosts) {
		if (!host->live) continue;
		if (text_is_set(host->problem))
			texts_printf(a, lines, "host %s: %s", host->agent, host->problem);
		array_each (p, host->proxies)
			if (text_is_set(p->error))
				texts_printf(a, lines, "host %s: proxy %s: %s", host->agent,
					     p->name, p->error);
	}
}

static void find_no_coordinator(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	if (f->hosts.count > 0 && !text_is_set(f->coordinator))
		texts_add(a, lines, "no agent coordinates: changes wait until one does");
}

static void find_no_nannies(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	bool has_candidate = false;
	if (f->hosts.count == 0 || !text_is_set(f->coordinator) || f->nannies.count > 0) return;
	array_each (host, f->hosts) has_candidate |= host->live && json_is_string(host->nanny);
	texts_printf(a, lines, "warning: no agent is a nanny, so no failing server is ejected. %s",
		     has_candidate ? "The chosen ones vote once they have probed every server"
				   : "Give three agents `nanny: auto`");
}

/* This only warns, because operators run `status --check` after each host of an upgrade. */
static void find_older_host(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	if (text_is_set(f->older_host))
		texts_printf(a, lines,
			     "note: %s, so new pools, features and defaults wait for its upgrade",
			     f->older_host);
}

static void find_no_store(struct arena *a, const struct fleet_status *f, struct texts *lines)
{
	if (text_is_set(f->store_problem)) texts_add(a, lines, f->store_problem);
}

/* All conditions of hosts, the worst first. The first one that holds gives the fleet its word,
 * unless a pool has at least the rank `yields_to`. WORD_OK marks a warning. */
static const struct host_condition {
	void (*find)(struct arena *a, const struct fleet_status *f, struct texts *lines);
	enum verdict_word word;
	enum verdict_rank yields_to;
} conditions[] = {
	{ find_no_store, WORD_NO_STORE, RANK_CACHE_FAILS },
	{ find_dead_proxies, WORD_DEAD_PROXY, RANK_CACHE_FAILS },
	{ find_silent_hosts, WORD_ATTENTION, RANK_CHANGING },
	{ find_problems, WORD_ATTENTION, RANK_CHANGING },
	{ find_no_coordinator, WORD_ATTENTION, RANK_CHANGING },
	{ find_no_nannies, WORD_OK, RANK_OK },
	{ find_older_host, WORD_OK, RANK_OK },
};

/* --- the last line ------------------------------------------------------------------------- */

struct host_counts {
	int64_t proxies, dead, silent, behind, in_trouble;
};

static struct host_counts count_hosts(const struct fleet_status *f)
{
	struct host_counts n = { 0 };
	array_each (host, f->hosts) {
		n.proxies += (int64_t)(host->proxies.count + host->reports.dead_proxies.count);
		n.dead += (int64_t)host->reports.dead_proxies.count;
		n.silent += !host->live;
		array_each (p, host->proxies) {
			n.in_trouble += host->live && text_is_set(p->error);
			n.behind += host->live && !text_is_set(p->error) && p->lag.value > 0;
		}
	}
	return n;
}

static void add_count(struct arena *a, struct texts *parts, int64_t n, const char *one,
		      const char *many)
{
	if (n > 0) texts_add(a, parts, figure_count(a, n, one, many));
}

static const char *sum_of(struct arena *a, const struct fleet_status *f,
			  const struct host_counts *n)
{
	struct texts parts = { 0 };
	texts_add(a, &parts, figure_count(a, (int64_t)f->pools.count, "pool", "pools"));
	if (f->is_own) return parts.items[0];
	if (f->is_from_proxies)
		texts_printf(a, &parts, "as seen by %s of this host",
			     figure_count(a, f->local_proxies, "proxy", "proxies"));
	else if (f->hosts.count == 0) texts_add(a, &parts, "no agent has registered yet");
	else
		texts_printf(a, &parts, "%s on %s", figure_count(a, n->proxies, "proxy", "proxies"),
			     figure_count(a, (int64_t)f->hosts.count, "host", "hosts"));
	const size_t before = parts.count;
	add_count(a, &parts, n->dead, "proxy is dead", "proxies are dead");
	add_count(a, &parts, n->silent, "host is silent", "hosts are silent");
	add_count(a, &parts, n->behind, "proxy is behind", "proxies are behind");
	add_count(a, &parts, n->in_trouble, "has a problem", "have a problem");
	if (f->hosts.count > 0 && parts.count == before) texts_add(a, &parts, "all up to date");
	return texts_join(a, parts, ", ", SIZE_MAX);
}

/* --- all of it ----------------------------------------------------------------------------- */

/* Among equals, a word that fails `--check` comes first, and then the order of the names. */
static int worst_first(const void *left, const void *right)
{
	const struct pool_status *x = *(const struct pool_status *const *)left;
	const struct pool_status *y = *(const struct pool_status *const *)right;
	const int by_word =
	    verdict_word_is_good(x->verdict.word) - verdict_word_is_good(y->verdict.word);
	if (x->verdict.rank != y->verdict.rank) return y->verdict.rank - x->verdict.rank;
	return by_word != 0 ? by_word : (x > y) - (x < y);
}

static void judge_pools(struct fleet_status *f)
{
	struct arena *a = &f->arena;
	struct fleet_verdict *v = &f->verdict;
	const int64_t now_ms = (int64_t)(clock_wall_us() / 1000);
	array_each (p, f->pools) {
		p->verdict = pool_verdict(a, p, now_ms);
		*array_add(a, &v->pools) = p;
	}
	if (v->pools.count == 0) return;
	qsort(v->pools.items, v->pools.count, sizeof(*v->pools.items), worst_first);
	const struct pool_status *worst = v->pools.items[0];
	const struct status_verdict *of_pool = &worst->verdict;
	v->word = of_pool->word;
	v->rank = of_pool->rank;
	v->health = of_pool->health;
	if (v->word != WORD_OK)
		v->text = arena_printf(a, "%s: %s%s%s", worst->pool, of_pool->lines.items[0],
				       of_pool->impact != NULL ? "   " : "",
				       text_or(of_pool->impact, ""));
}

static void put_first(struct fleet_verdict *v, enum verdict_word word, const char *text)
{
	v->word = word;
	v->text = text;
	v->health = (struct health_summary){ 0 };
}

void fleet_judge(struct fleet_status *f)
{
	struct arena *a = &f->arena;
	struct fleet_verdict *v = &f->verdict;
	const struct host_counts counts = count_hosts(f);
	*v = (struct fleet_verdict){ .word = WORD_OK, .sum = sum_of(a, f, &counts) };
	v->text = f->is_own ? arena_printf(a, "%s, all servers answer", v->sum) : v->sum;
	judge_pools(f);
	for (size_t i = 0; i < sizeof(conditions) / sizeof(conditions[0]); i++) {
		const struct host_condition *c = &conditions[i];
		const size_t before = v->hosts.count;
		c->find(a, f, &v->hosts);
		if (before == 0 && v->hosts.count > 0 && c->word != WORD_OK &&
		    (verdict_word_is_good(v->word) || v->rank < (int)c->yields_to))
			put_first(v, c->word, v->hosts.items[0]);
	}
	if (counts.behind > 0 && verdict_word_is_good(v->word)) put_first(v, WORD_WAITING, v->sum);
	const bool is_good = verdict_word_is_good(v->word);
	v->health.word = verdict_word_text(is_good ? WORD_OK : v->word);
	v->health.why = is_good ? NULL : v->text;
}

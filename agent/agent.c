#include "agent/agent.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/config/agent_config.h"
#include "agent/coordinate/coordinator.h"
#include "agent/coordinate/newer.h"
#include "agent/coordinate/transition.h"
#include "agent/follow/identity.h"
#include "agent/follow/push.h"
#include "agent/follow/reader.h"
#include "agent/health/nanny.h"
#include "agent/notify/agent_metrics.h"
#include "agent/notify/outputs.h"
#include "agent/notify/webhook.h"
#include "agent/store/chain.h"
#include "agent/store/ephemeral.h"
#include "agent/store/mirror.h"
#include "agent/view/page.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/base/log.h"
#include "common/model/pool/spec.h"
#include "common/net/net.h"

struct suspicion;
struct agent {
	struct io_loop *loop;
	const struct agent_config *config;
	struct store *store;
	struct tree_reader *reader;
	struct newer *newer; /* gives the tree back what it has lost */
	struct push *push;
	struct agent_identity *identity; /* the id that we speak under                  */
	struct keeper *keeper;		 /* works only while the id is ours             */
	struct election *election;	 /* NULL: never coordinates */
	struct coordinator *coordinator; /* the same                */
	struct nanny *nanny;		 /* NULL: no nanny          */
	struct mirror *mirror;		 /* health settings, for the nanny */
	struct webhooks *webhooks;
	struct outputs *outputs;
	struct topology *topology; /* newest, parsed; NULL: none yet */
	struct suspicion *suspicions;
	struct warmth *warmth; /* of pools in transition, by our own proxies */
	bool connected;
	bool joined; /* our id was ours in this session: we may be elected */
	enum store_session session;
	bool left;  /* agent_leave() has deregistered us, or is about to */
	bool stale; /* what is in force has not been confirmed for too long */
	struct io_timer second, confirm;
	/* When the store was asked last, and what came of it. asking_us
	 * and asked_us by clock_boot_us(), synced_us by clock_now_us(). */
	bool asking;
	uint64_t asking_us, asked_us, synced_us;
	json_t *armed;	     /* {pool: epoch} of transitions that our proxies have leases for */
	uint64_t started_us; /* monotonic */
	struct agent_metrics metrics;
	struct http_pages *pages;
	struct page *page;	/* what the web page shows */
	uint32_t alarm_seconds; /* since when what is in force is not followed */
	bool alarmed;		/* the world was told so                       */
	char doubt[200];	/* why the nanny abstains; empty: it does not */
};

static void agent_check_age(struct agent *a);

/* --- what this agent may promise its proxies ----------------------------------------------- */

/* That what they run is current.
 *
 * A session that seems to live says nothing of the sort: it may resume after an outage of any
 * length. So a promise rests on a question to the store (sync), asked when our registration was
 * there for all to see, and on the tree as it was read after the answer. It counts from when the
 * question was asked. Whoever does not hear from us for as long can be sure that our proxies have
 * noticed, too.
 *
 * While no pool is in transition nothing depends on it, and the question alone has to do. */

enum { LEASE_MS = 60000, LEASE_PARTS = 4, REGISTER_POLL_MS = 20 };

/* The shortest of all pools in transition; 0: none is, or none has any. */
static uint32_t lease_of_transitions(const struct agent *a)
{
	uint32_t ms = 0;
	for (uint32_t i = 0; i < reader_pool_count(a->reader); i++) {
		const struct pool_state *s = &reader_pool(a->reader, i)->state;
		if (!s->transition || !s->lease_ms) continue;
		if (!ms || s->lease_ms < ms) ms = s->lease_ms;
	}
	return ms;
}

static bool lease_registered(const struct agent *a)
{
	char path[STORE_PATH_MAX];
	if (!identity_ours(a->identity)) return false;
	snprintf(path, sizeof(path), "agents/%.255s", a->config->id);
	return keeper_has(a->keeper, path);
}

/* Does this agent follow the tree for every pool in transition? The other pools need no lease:
 * there the coordinator always waits for this agent. */
static bool lease_follows(const struct agent *a)
{
	for (uint32_t i = 0; i < reader_pool_count(a->reader); i++) {
		const struct reader_pool *p = reader_pool(a->reader, i);
		if (p->state.transition && p->problem) return false;
	}
	return true;
}

static void agent_lease(struct agent *a)
{
	uint32_t ms = lease_of_transitions(a);
	if (!a->connected || !a->synced_us) return;
	if (!ms) {
		if (reader_current(a->reader))
			push_lease(a->push, LEASE_MS, a->asked_us + LEASE_MS * 1000ull);
		return;
	}
	if (!reader_current(a->reader) || reader_began_us(a->reader) < a->synced_us ||
	    !lease_follows(a))
		return;
	push_lease(a->push, ms, a->asked_us + ms * 1000ull);
}

static void lease_on_synced(void *ctx, enum store_rc rc, const struct store_stat *stat,
			    const char *path)
{
	(void)stat;
	(void)path;
	struct agent *a = ctx;
	a->asking = false;
	agent_check_age(a);
	if (rc != STORE_OK) return;
	a->asked_us = a->asking_us;
	a->synced_us = clock_now_us();
	if (lease_of_transitions(a)) reader_poke(a->reader);
	agent_lease(a);
}

/* Asks the store; agent_lease() goes by what is known. */
static void agent_confirm(struct agent *a)
{
	uint32_t ms = lease_of_transitions(a);
	uint32_t every_ms = a->config->confirm_ms;
	if (ms && ms / LEASE_PARTS < every_ms) every_ms = ms / LEASE_PARTS;
	bool registered = lease_registered(a);
	if (a->connected && !registered && every_ms > REGISTER_POLL_MS) every_ms = REGISTER_POLL_MS;
	io_timer_set(&a->confirm, every_ms * 1000ull);
	if (!a->connected || a->asking || !registered) return;
	a->asking = true;
	a->asking_us = clock_boot_us(); /* a host may sleep */
	store_sync(a->store, lease_on_synced, a);
}

static void agent_on_confirm(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	agent_confirm(owner);
}

/* --- what the nanny is to look after, and where its votes go ------------------------------- */

static void agent_on_vote(void *ctx, const struct nanny_vote *v)
{
	struct agent *a = ctx;
	char node[NODE_NAME_MAX], path[STORE_PATH_MAX];
	if (v->restarted) log_notice("pool %s: server %s was restarted", v->pool, v->server);
	if (!v->changed) return;
	agent_count(&a->metrics, AGENT_METRIC_vote_changes);
	if (v->bad) metric_add(&a->metrics.m[AGENT_METRIC_votes], 1);
	else metric_sub(&a->metrics.m[AGENT_METRIC_votes], 1);
	node_name(node, v->server);
	pool_path(path, v->pool, "votes/%.150s/%.100s", node, a->config->id);
	log_notice("pool %s: server %s is %s%s%s", v->pool, v->server, v->bad ? "bad" : "good",
		   v->bad ? ": " : "", v->bad ? v->why : "");
	if (!v->bad) {
		keeper_unset(a->keeper, path);
		return;
	}
	json_t *doc = json_pack("{s:s, s:o, s:I}", "why", v->why, "address",
				json_sprintf("%.280s:%u", v->host, v->port), "since",
				(json_int_t)v->since_ms);
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	if (text) keeper_set(a->keeper, path, slice_of(text), true);
	free(text);
	json_decref(doc);
}

static void agent_register_nanny(struct agent *a)
{
	char path[STORE_PATH_MAX];
	json_t *doc = json_pack("{s:s?}", "abstains", a->doubt[0] ? a->doubt : NULL);
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	snprintf(path, sizeof(path), "lock/nanny/%.255s", a->config->id);
	if (text) keeper_set(a->keeper, path, slice_of(text), true);
	free(text);
	json_decref(doc);
}

static void agent_on_abstain(void *ctx, const char *why)
{
	struct agent *a = ctx;
	log_notice(why ? "nanny abstains: %s" : "nanny votes again%s", why ? why : "");
	snprintf(a->doubt, sizeof(a->doubt), "%s", why ? why : "");
	agent_register_nanny(a);
}

static void agent_start_nanny(struct agent *a)
{
	struct nanny_events events = { .on_vote = agent_on_vote,
				       .on_abstain = agent_on_abstain,
				       .ctx = a,
				       .script_dir = a->config->scripts_dir,
				       .seed = clock_wall_us() };
	a->nanny = nanny_new(a->loop, &events);
}

/* --- what to probe ------------------------------------------------------------------------- */

/* pools/P/health as the coordinator wrote it, read with the code that reads it in specs; the spec
 * around it is only a frame. NULL: not here yet, or of no use. */
static struct spec *agent_health(struct agent *a, const struct pool_spec *pool)
{
	char path[STORE_PATH_MAX];
	pool_path(path, pool->name, "health");
	const struct mirror_node *node = mirror_data(a->mirror, path);
	if (node->state != MIRROR_OK) return NULL;
	struct spec *spec = NULL;
	struct config_issues issues = { 0 };
	json_t *doc = json_pack(
	    "{s:s, s:s, s:[s], s:o?}", "protocol", protocol_name(pool->protocol), "mode", "cache",
	    "servers", "frame:1", "health", json_loadb(node->data.p, node->data.n, 0, NULL));
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	if (text && spec_parse(text, strlen(text), pool->name, path, &spec, &issues) != ERR_NONE)
		log_warn("%s is not valid: these servers are not probed", path);
	config_issues_fini(&issues);
	free(text);
	json_decref(doc);
	return spec;
}

static void agent_fill_pool(const struct pool_spec *pool, const struct spec *spec,
			    struct nanny_server *servers, struct nanny_pool *out)
{
	for (uint32_t i = 0; i < pool->server_count; i++)
		servers[i] = (struct nanny_server){ pool->servers[i].ring_name,
						    pool->servers[i].endpoint.host,
						    pool->servers[i].endpoint.port,
						    pool->servers[i].ejected };
	*out = (struct nanny_pool){ .name = pool->name,
				    .health = spec->health,
				    .login = server_login_of(pool),
				    .servers = servers,
				    .server_count = pool->server_count };
}

static void agent_want_probes(struct agent *a)
{
	const struct topology *t = a->topology;
	if (!t) return;
	struct nanny_pool *pools = xcalloc(t->pool_count + 1, sizeof(*pools));
	struct spec **specs = xcalloc(t->pool_count + 1, sizeof(*specs));
	struct nanny_server **servers = xcalloc(t->pool_count + 1, sizeof(*servers));
	uint32_t count = 0;
	mirror_mark(a->mirror);
	for (uint32_t i = 0; i < t->pool_count; i++) {
		struct spec *spec = agent_health(a, &t->pools[i]);
		if (!spec) continue;
		specs[count] = spec;
		servers[count] = xcalloc(t->pools[i].server_count + 1, sizeof(**servers));
		agent_fill_pool(&t->pools[i], spec, servers[count], &pools[count]);
		count++;
	}
	mirror_sweep(a->mirror);
	nanny_want(a->nanny, pools, count);
	for (uint32_t i = 0; i < count; i++) {
		spec_free(&specs[i]);
		free(servers[i]);
	}
	free(servers);
	free(specs);
	free(pools);
}

/* --- gauges -------------------------------------------------------------------------------- */

static void observe_proxies(const struct agent *a, struct agent_metrics *m)
{
	static const enum agent_metric states[] = {
		[PUSH_SILENT] = AGENT_METRIC_proxies_silent,
		[PUSH_BEHIND] = AGENT_METRIC_proxies_behind,
		[PUSH_REFUSED] = AGENT_METRIC_proxies_refused,
		[PUSH_APPLIED] = AGENT_METRIC_proxies_applied,
		[PUSH_DRAINED] = AGENT_METRIC_proxies_drained,
	};
	struct push_proxy proxies[PUSH_PROXIES_MAX];
	uint32_t count = push_list(a->push, proxies, PUSH_PROXIES_MAX);
	uint64_t counts[PUSH_DRAINED + 1] = { 0 }, lag_ms = 0;
	for (uint32_t i = 0; i < count && i < PUSH_PROXIES_MAX; i++) {
		counts[proxies[i].state]++;
		if (proxies[i].lag_ms > lag_ms) lag_ms = proxies[i].lag_ms;
	}
	for (int i = 0; i <= PUSH_DRAINED; i++) agent_gauge(m, states[i], counts[i]);
	agent_gauge(m, AGENT_METRIC_proxies, count);
	agent_gauge(m, AGENT_METRIC_proxies_lag_seconds, lag_ms * 1000);
}

static void observe_pools(const struct agent *a, struct agent_metrics *m)
{
	agent_metrics_begin(m);
	for (uint32_t i = 0; i < reader_pool_count(a->reader); i++) {
		const struct reader_pool *r = reader_pool(a->reader, i);
		struct agent_pool_metrics *p = agent_metrics_pool(m, r->name);
		if (r->body && r->body->pool_count > 0)
			p->m[AGENT_POOL_servers] = r->body->pools[0].server_count;
		p->m[AGENT_POOL_ejected] = r->state.ejected_count;
		p->m[AGENT_POOL_epoch] = r->state.epoch;
		p->m[AGENT_POOL_step] = r->state.step;
		p->m[AGENT_POOL_problem] = r->problem != NULL;
	}
}

static void observe_outside(const struct agent *a, struct agent_metrics *m)
{
	struct webhook_counts w;
	struct outputs_counts o;
	webhooks_counts(a->webhooks, &w);
	outputs_counts(a->outputs, &o);
	agent_gauge(m, AGENT_METRIC_webhooks_sent, w.sent);
	agent_gauge(m, AGENT_METRIC_webhooks_failed, w.failed);
	agent_gauge(m, AGENT_METRIC_webhooks_dropped, w.dropped);
	agent_gauge(m, AGENT_METRIC_webhooks_waiting, w.waiting);
	agent_gauge(m, AGENT_METRIC_outputs_written, o.written);
	agent_gauge(m, AGENT_METRIC_outputs_failed, o.failed);
	agent_gauge(m, AGENT_METRIC_commands, o.commands);
	agent_gauge(m, AGENT_METRIC_commands_failed, o.commands_failed);
}

static void observe(void *ctx, struct agent_metrics *m)
{
	const struct agent *a = ctx;
	uint64_t since_us = reader_confirmed_us(a->reader);
	if (!since_us) since_us = a->started_us;
	agent_gauge(m, AGENT_METRIC_ready, a->topology != NULL);
	agent_gauge(m, AGENT_METRIC_topology_version, reader_version(a->reader));
	agent_gauge(m, AGENT_METRIC_unconfirmed_seconds, (clock_now_us() - since_us) / 1000000);
	agent_gauge(m, AGENT_METRIC_problem, reader_problem(a->reader) != NULL);
	agent_gauge(m, AGENT_METRIC_cache_failed, reader_cache_problem(a->reader) != NULL);
	agent_gauge(m, AGENT_METRIC_id_taken, identity_problem(a->identity) != NULL);
	agent_gauge(m, AGENT_METRIC_stale, a->stale);
	agent_gauge(m, AGENT_METRIC_store_connected, a->connected);
	agent_gauge(m, AGENT_METRIC_nanny, a->nanny != NULL);
	agent_gauge(m, AGENT_METRIC_nanny_abstains, a->nanny && nanny_abstains(a->nanny));
	observe_proxies(a, m);
	observe_pools(a, m);
	if (a->coordinator) coordinator_observe(a->coordinator, m);
	observe_outside(a, m);
}

/* --- pages --------------------------------------------------------------------------------- */

static void agent_start_metrics(struct agent *a)
{
	agent_metrics_init(&a->metrics);
	a->started_us = clock_now_us();
	a->pages = http_pages_new(io_loop_base(a->loop), agent_pages, &a->metrics);
}

static enum err agent_open_pages(struct agent *a, struct err_at *where_out)
{
	const struct agent_config *c = a->config;
	a->metrics.fill = observe;
	a->metrics.ctx = a;
	a->page =
	    page_new(&(struct page_source){ c->id, c->source.text, c->digest.text, c->run_dir });
	a->metrics.status = page_document;
	a->metrics.status_ctx = a->page;
	return http_pages_listen(a->pages, &a->config->metrics, where_out);
}

static void agent_close_metrics(struct agent *a)
{
	http_pages_free(&a->pages);
	page_free(&a->page);
	agent_metrics_fini(&a->metrics);
}

bool agent_metrics_name(const struct agent *a, char name[NET_NAME_MAX])
{
	if (http_pages_fd(a->pages) < 0) return false;
	net_local_name(http_pages_fd(a->pages), name);
	return true;
}

/* --- agents/ID and barrier/ ---------------------------------------------------------------- */

/* JSON refuses a text that was cut inside a UTF-8 character: leave out what is left of it. */
static json_t *json_cut_text(const char *text)
{
	size_t n = strlen(text);
	json_t *out = json_stringn(text, n);
	while (!out && n > 0) out = json_stringn(text, --n);
	return out;
}

/* What the proxies of this host have applied and drained. */
static json_t *report_proxies(const struct agent *a)
{
	struct push_proxy proxies[PUSH_PROXIES_MAX];
	uint32_t count = push_list(a->push, proxies, PUSH_PROXIES_MAX);
	json_t *list = json_array();
	for (uint32_t i = 0; i < count && i < PUSH_PROXIES_MAX; i++)
		json_array_append_new(
		    list,
		    json_pack("{s:s, s:i, s:I, s:s, s:o, s:O*, s:O*}", "name", proxies[i].name,
			      "pid", proxies[i].pid, "version", (json_int_t)proxies[i].version,
			      "state", push_state_text(proxies[i].state), "error",
			      json_cut_text(proxies[i].error), "blocked_on", proxies[i].blocked_on,
			      "listens", proxies[i].listens));
	return list;
}

/* The highest of all pools, and the lineage that it counts in: what a tree that was made anew or
 * restored has to go beyond before we follow it. */
static uint64_t report_epoch(const struct agent *a, const char **lineage_out)
{
	uint64_t epoch = 0;
	for (uint32_t i = 0; i < reader_pool_count(a->reader); i++) {
		const struct pool_state *s = &reader_pool(a->reader, i)->state;
		if (s->epoch < epoch) continue;
		epoch = s->epoch;
		*lineage_out = s->lineage;
	}
	return epoch;
}

static void report_self(struct agent *a)
{
	char path[STORE_PATH_MAX];
	const char *problem = reader_problem(a->reader), *lineage = NULL;
	if (!problem) problem = reader_cache_problem(a->reader);
	uint64_t epoch = report_epoch(a, &lineage);
	json_t *doc = json_pack(
	    "{s:s, s:s, s:s, s:I, s:s?, s:I, s:o, s:O?, s:o}", "host", a->config->host, "rack",
	    a->config->rack ? a->config->rack : "", "version", TWINRING_VERSION, "topology",
	    (json_int_t)reader_version(a->reader), "lineage", lineage, "epoch", (json_int_t)epoch,
	    "problem", problem ? json_cut_text(problem) : json_null(), "armed", a->armed, "proxies",
	    report_proxies(a));
	char *text = doc ? json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
	snprintf(path, sizeof(path), "agents/%.255s", a->config->id);
	if (text && !a->left) keeper_set(a->keeper, path, slice_of(text), false);
	free(text);
	json_decref(doc);
}

bool agent_leave(struct agent *a)
{
	char path[STORE_PATH_MAX];
	a->left = push_end_proxies(a->push);
	if (!a->left) return false;
	snprintf(path, sizeof(path), "agents/%.255s", a->config->id);
	keeper_unset(a->keeper, path);
	/* While another agent has our id, that registration is its own. */
	return identity_leave(a->identity) &&
	       (identity_problem(a->identity) || keeper_has_deleted(a->keeper, path));
}

struct stale {
	struct agent *a;
	const char *keep;
};

static void report_drop_stale(void *ctx, const char *path)
{
	struct stale *s = ctx;
	if (strcmp(path, s->keep) != 0) keeper_unset(s->a->keeper, path);
}

/* {"proxies": [{"name", "client_name"}], "drained_ms"} */
static char *report_barrier_text(const struct agent *a)
{
	struct push_proxy proxies[PUSH_PROXIES_MAX];
	uint32_t count = push_list(a->push, proxies, PUSH_PROXIES_MAX);
	json_t *list = json_array();
	for (uint32_t i = 0; i < count && i < PUSH_PROXIES_MAX; i++)
		json_array_append_new(list, json_pack("{s:s, s:s}", "name", proxies[i].name,
						      "client_name", proxies[i].client_name));
	json_t *doc = json_pack("{s:o, s:I}", "proxies", list, "drained_ms",
				(json_int_t)push_drained_ms(a->push));
	return json_text_take(doc, JSON_COMPACT | JSON_SORT_KEYS);
}

/* Of a pool in transition the coordinator may go on without us only once our proxies' leases have
 * run out: so they need one. Which transition that is true of stands in agents/ID, as it outlives
 * our session. */
static bool report_armed(struct agent *a, const struct reader_pool *p)
{
	json_t *was = json_object_get(a->armed, p->name);
	if (!p->state.transition) {
		if (was) json_object_del(a->armed, p->name);
		return true;
	}
	if (p->state.lease_ms && !push_leased(a->push, reader_version(a->reader))) return false;
	if (!a->armed) a->armed = json_object();
	if (!was || (uint64_t)json_integer_value(was) != p->state.epoch)
		json_object_set_new(a->armed, p->name, json_integer((json_int_t)p->state.epoch));
	return true;
}

static void report_barrier(struct agent *a, const struct reader_pool *p, const char *text)
{
	char path[STORE_PATH_MAX], prefix[STORE_PATH_MAX];
	pool_path(prefix, p->name, "barrier/");
	pool_path(path, p->name, "barrier/%llu.%u/%.200s", (unsigned long long)p->state.epoch,
		  p->state.step, a->config->id);
	failpoint("agent acks");
	/* Once said it stays as it is: how a proxy is called later is for the next step. */
	if (!keeper_wants(a->keeper, path)) keeper_set(a->keeper, path, slice_of(text), true);
	keeper_each(a->keeper, prefix, report_drop_stale, &(struct stale){ a, path });
}

/* Nothing routed by an older topology is in flight on this host: say so for each pool. */
static void report_barriers(struct agent *a)
{
	if (!push_all(a->push, reader_version(a->reader), PUSH_DRAINED)) return;
	char *text = report_barrier_text(a);
	for (uint32_t i = 0; i < reader_pool_count(a->reader); i++) {
		const struct reader_pool *p = reader_pool(a->reader, i);
		/* what is in force is not what the tree says */
		if (!p->problem && report_armed(a, p)) report_barrier(a, p, text);
	}
	free(text);
}

static void agent_report(struct agent *a)
{
	/* From the cache, nothing is known of what the others run by now. */
	if (a->connected && reader_confirmed_us(a->reader)) report_barriers(a);
	report_self(a);
}

/* --- pools/P/suspects/S/A ------------------------------------------------------------------ */

/* A proxy of this host has had the server marked down, on all of its workers, for a while. */

enum { SUSPECT_AFTER_US = 2000000, FORGET_AFTER_US = 10000000 };

/* One server as one proxy sees it, while it is marked down there. */
struct suspicion {
	struct suspicion *next;
	char *proxy, *pool, *server;
	uint64_t since_us, heard_us;
	bool told;
};

static void suspicion_path(const struct agent *a, const struct suspicion *s,
			   char path[STORE_PATH_MAX])
{
	char node[NODE_NAME_MAX];
	node_name(node, s->server);
	pool_path(path, s->pool, "suspects/%.150s/%.100s", node, a->config->id);
}

static struct suspicion *suspicion_find(struct agent *a, const char *proxy, const char *pool,
					const char *server)
{
	for (struct suspicion *s = a->suspicions; s; s = s->next)
		if (strcmp(s->server, server) == 0 && strcmp(s->pool, pool) == 0 &&
		    strcmp(s->proxy, proxy) == 0)
			return s;
	return NULL;
}

static void suspicion_add(struct agent *a, const char *proxy, const char *pool, const char *server)
{
	struct suspicion *s = xcalloc(1, sizeof(*s));
	s->proxy = xstrdup(proxy);
	s->pool = xstrdup(pool);
	s->server = xstrdup(server);
	s->since_us = s->heard_us = clock_now_us();
	s->next = a->suspicions;
	a->suspicions = s;
}

static void suspicion_free(struct suspicion *s)
{
	free(s->proxy);
	free(s->pool);
	free(s->server);
	free(s);
}

/* Another proxy of this host may still suspect the same server. */
static bool suspicion_is_shared(const struct agent *a, const struct suspicion *gone)
{
	for (const struct suspicion *s = a->suspicions; s; s = s->next)
		if (s != gone && s->told && strcmp(s->server, gone->server) == 0 &&
		    strcmp(s->pool, gone->pool) == 0)
			return true;
	return false;
}

static void suspicion_end(struct agent *a, struct suspicion *s)
{
	char path[STORE_PATH_MAX];
	struct suspicion **at = &a->suspicions;
	while (*at != s) at = &(*at)->next;
	*at = s->next;
	suspicion_path(a, s, path);
	if (s->told && !suspicion_is_shared(a, s)) keeper_unset(a->keeper, path);
	suspicion_free(s);
}

static void agent_note_suspects(struct agent *a, const char *proxy, const json_t *event)
{
	const char *pool, *server;
	json_t *servers, *figures;
	json_int_t threads = json_integer_value(json_object_get(event, "threads"));
	json_object_foreach (json_object_get(event, "pools"), pool, servers) {
		json_object_foreach (servers, server, figures) {
			bool down =
			    json_integer_value(json_object_get(figures, "tko_workers")) >= threads;
			struct suspicion *s = suspicion_find(a, proxy, pool, server);
			if (s && down) s->heard_us = clock_now_us();
			else if (s) suspicion_end(a, s);
			else if (down && threads > 0) suspicion_add(a, proxy, pool, server);
		}
	}
}

static void agent_check_suspects(struct agent *a)
{
	uint64_t now = clock_now_us();
	struct suspicion *s = a->suspicions, *next;
	for (; s; s = next) {
		next = s->next;
		char path[STORE_PATH_MAX];
		if (now - s->heard_us > FORGET_AFTER_US) {
			suspicion_end(a, s); /* its proxy is gone */
		} else if (!s->told && now - s->since_us >= SUSPECT_AFTER_US) {
			s->told = true;
			suspicion_path(a, s, path);
			keeper_set(a->keeper, path, SLICE("{}"), true);
		}
	}
}

static void agent_free_suspects(struct agent *a)
{
	while (a->suspicions) {
		struct suspicion *s = a->suspicions;
		a->suspicions = s->next;
		suspicion_free(s);
	}
}

/* --- events and life ----------------------------------------------------------------------- */

enum {
	SECOND_US = 1000000,
	ALARM_SECONDS = 3, /* what is mended by then was only on its way */
};

static void agent_webhook(struct agent *a, const char *event, json_t *body)
{
	json_object_set_new(body, "agent", json_string(a->config->id));
	webhooks_send(a->webhooks, event, body);
}

/* --- what happens -------------------------------------------------------------------------- */

/* What the tree has not confirmed for too long is pushed as such. */
static void agent_check_age(struct agent *a)
{
	uint64_t max_ms = a->config->cache_max_age_ms;
	bool stale = max_ms > 0 && reader_age_ms(a->reader) > max_ms;
	if (stale && !a->stale)
		log_warn("the store has not confirmed the topology for longer than "
			 "cache_max_age_ms: proxies that start now wait until it does");
	a->stale = stale;
	push_stale(a->push, stale);
}

static void agent_on_topology(void *ctx, const json_t *doc, uint64_t version, bool confirmed)
{
	struct agent *a = ctx;
	struct err_at at = { 0 };
	struct topology *t;
	json_t *plain = json_copy((json_t *)(uintptr_t)doc);
	json_object_del(plain, "labelled"); /* only for proxies */
	const enum err e = topology_from_json(plain, &t, &at);
	json_decref(plain);
	if (e != ERR_NONE) {
		log_error("topology %llu: %s: %s", (unsigned long long)version, at.where, at.why);
		return;
	}
	topology_free(&a->topology);
	a->topology = t;
	agent_count(&a->metrics, AGENT_METRIC_topologies);
	log_notice("topology %llu%s", (unsigned long long)version,
		   confirmed ? "" : ", from the cache, not confirmed");
	push_topology(a->push, doc);
	/* Proxies cannot say that they follow a transition without a lease for it. */
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].transition && a->connected) {
			agent_confirm(a);
			break;
		}
	outputs_update(a->outputs, t);
	if (a->nanny) agent_want_probes(a);
}

static void agent_on_refused(void *ctx)
{
	struct agent *a = ctx;
	agent_count(&a->metrics, AGENT_METRIC_topologies_refused);
}

static void agent_on_read(void *ctx)
{
	struct agent *a = ctx;
	agent_count(&a->metrics, AGENT_METRIC_reads);
	agent_lease(a);
	agent_report(a);
}

/* Tell when what is in force has not been followed for a while, and when it is again. */
static void agent_check_alarm(struct agent *a)
{
	const char *alarm = reader_alarm(a->reader);
	a->alarm_seconds = alarm ? a->alarm_seconds + 1 : 0;
	bool now = a->alarm_seconds >= ALARM_SECONDS;
	if (now == a->alarmed || (alarm && !now)) return;
	a->alarmed = now;
	enum agent_event what = now ? AGENT_EVENT_TREE_REFUSED : AGENT_EVENT_TREE_GOOD;
	if (now)
		log_error("cannot follow the tree, the last good topology stays in force: %s",
			  alarm);
	else log_notice("following the tree again");
	agent_webhook(a, agent_event_name(what), json_pack("{s:s?}", "why", alarm));
}

static void agent_on_push(void *ctx)
{
	agent_report(ctx);
}

static void agent_note_hits(struct agent *a, const char *proxy, const json_t *event)
{
	const char *pool;
	json_t *pair;
	json_object_foreach (json_object_get(event, "hits"), pool, pair) {
		json_int_t hits = json_integer_value(json_array_get(pair, 0));
		json_int_t misses = json_integer_value(json_array_get(pair, 1));
		warmth_note(a->warmth, pool, proxy, (uint64_t)hits, (uint64_t)misses,
			    clock_now_us() / 1000);
	}
}

static void agent_on_health(void *ctx, const char *proxy, const json_t *event)
{
	struct agent *a = ctx;
	agent_note_suspects(a, proxy, event);
	agent_note_hits(a, proxy, event);
}

static void agent_on_decision(void *ctx, const char *what, const char *pool, const char *server,
			      const char *why)
{
	struct agent *a = ctx;
	agent_count_decision(&a->metrics, what);
	agent_webhook(
	    a, what,
	    json_pack("{s:s, s:s?, s:s}", "pool", pool, "server", server, "why", why ? why : ""));
}

static bool agent_in_force(void *ctx, const char *pool, struct coordinator_view *out)
{
	const struct agent *a = ctx;
	for (uint32_t i = 0; i < reader_pool_count(a->reader); i++) {
		const struct reader_pool *p = reader_pool(a->reader, i);
		if (strcmp(p->name, pool) != 0) continue;
		*out = (struct coordinator_view){ p->state.lineage, p->state.epoch, p->problem,
						  p->state.step };
		return true;
	}
	return false;
}

static int agent_hit_percent(void *ctx, const char *pool)
{
	const struct agent *a = ctx;
	return warmth_percent(a->warmth, pool, clock_now_us() / 1000);
}

static void agent_stand_back(void *ctx)
{
	struct agent *a = ctx;
	election_stand_back(a->election);
}

static void agent_on_elected(void *ctx, bool elected)
{
	struct agent *a = ctx;
	if (elected) agent_count(&a->metrics, AGENT_METRIC_elections);
	agent_gauge(&a->metrics, AGENT_METRIC_coordinator, elected);
	coordinator_elect(a->coordinator, elected);
}

/* Coordinating needs no id of one's own, and a place in the election cannot be left without ending
 * the session: so who has joined stays until then. */
static void agent_join(struct agent *a, enum store_session session)
{
	if (session != STORE_LOST && a->joined) return;
	a->joined = session != STORE_LOST;
	if (a->coordinator) coordinator_session(a->coordinator, session);
	if (a->election) election_session(a->election, session);
}

static void agent_on_identity(void *ctx)
{
	struct agent *a = ctx;
	bool ours = identity_ours(a->identity);
	keeper_session(a->keeper, ours ? a->session : STORE_LOST);
	if (ours) {
		agent_join(a, a->session);
		return;
	}
	/* Nobody waits for proxies that we speak for without an id. */
	a->synced_us = 0;
	push_lease(a->push, 0, 0);
}

static void agent_on_session(void *ctx, enum store_session session)
{
	struct agent *a = ctx;
	bool was = a->connected;
	a->connected = session != STORE_LOST;
	a->session = session;
	if (session == STORE_NEW_SESSION) agent_count(&a->metrics, AGENT_METRIC_store_sessions);
	if (session == STORE_LOST) agent_count(&a->metrics, AGENT_METRIC_store_losses);
	if (session != STORE_CONNECTED) agent_join(a, STORE_LOST);
	a->joined = false; /* until the id is ours again */
	identity_session(a->identity, session);
	if (a->connected) {
		reader_poke(a->reader);
		mirror_changed(a->mirror, NULL);
	}
	if (a->nanny) nanny_doubt(a->nanny, !a->connected, "the store is away");
	if (was == a->connected) return;
	log_notice(a->connected ? "connected to the store"
				: "lost the store; proxies keep the last topology");
	agent_webhook(
	    a, agent_event_name(a->connected ? AGENT_EVENT_STORE_BACK : AGENT_EVENT_STORE_LOST),
	    json_object());
	a->synced_us = 0;
	if (!a->connected) push_lease(a->push, 0, 0);
}

static void agent_on_change(void *ctx, const char *path)
{
	struct agent *a = ctx;
	identity_changed(a->identity, path);
	reader_changed(a->reader, path);
	mirror_changed(a->mirror, path);
	if (a->coordinator) coordinator_changed(a->coordinator, path);
	if (a->election) election_changed(a->election, path);
}

static void agent_on_mirror(void *ctx)
{
	struct agent *a = ctx;
	if (a->nanny) agent_want_probes(a);
}

static void agent_on_second(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct agent *a = owner;
	agent_check_suspects(a);
	agent_check_alarm(a);
	agent_check_age(a);
	if (a->connected) newer_offer(a->newer, a->reader);
	agent_report(a);
	log_flush();
	io_timer_set(&a->second, SECOND_US);
}

/* --- life ---------------------------------------------------------------------------------- */

/* A directory of files is a cluster of its own: nobody has to found it. */
static void agent_found_cluster(struct agent *a)
{
	char text[160];
	snprintf(text, sizeof(text), "{\"format\":1,\"lineage\":\"%08x-%016llx\"}",
		 (unsigned)getpid(), (unsigned long long)clock_wall_us());
	keeper_found(a->keeper, "cluster", slice_of(text));
}

static enum err agent_open_store(struct agent *a, struct err_at *where_out)
{
	const struct agent_config *c = a->config;
	struct store_events events = { agent_on_session, agent_on_change, a };
	if (c->source.kind == AGENT_SOURCE_FILE)
		return store_file_new(a->loop, c->source.where, &events, &a->store, where_out);
	return store_zk_new(a->loop, c->source.text, c->digest.text, c->session_timeout_ms, &events,
			    &a->store, where_out);
}

static enum err agent_start(struct agent *a, struct err_at *where_out)
{
	const struct agent_config *c = a->config;
	char cache[600], proxies[600];
	struct push_events push = { agent_on_push, agent_on_health, a };
	struct reader_events reader = { agent_on_topology, agent_on_refused, agent_on_read, a };
	struct coordinator_events coordinates = { agent_on_decision, agent_in_force,
						  agent_hit_percent, agent_stand_back, a };
	a->warmth = warmth_new();
	agent_start_metrics(a);
	a->webhooks = webhooks_new(a->loop, c);
	a->outputs = outputs_new(a->loop, c);
	a->push = push_new(a->loop, c->run_dir, &push, where_out);
	if (!a->push) return ERR_IO;
	snprintf(proxies, sizeof(proxies), "%.500s/proxies.json", c->state_dir);
	push_remember(a->push, proxies);
	enum err e = agent_open_store(a, where_out);
	if (e != ERR_NONE) return e;
	a->identity = identity_new(a->loop, a->store, c, agent_on_identity, a);
	a->keeper = keeper_new(a->loop, a->store);
	a->mirror = mirror_new(a->loop, a->store, agent_on_mirror, a);
	a->newer = newer_new(a->store);
	if (c->nanny) agent_start_nanny(a);
	if (c->coordinator) {
		struct coordinator_times times = { c->ring_grace_ms, c->deregister_after_ms,
						   LEASE_MS };
		a->coordinator = coordinator_new(a->loop, a->store, c->id, &times, &coordinates);
		a->election =
		    election_new(a->loop, a->store, "lock/coordinator", c->id, agent_on_elected, a);
	}
	snprintf(cache, sizeof(cache), "%.500s/tree.json", c->state_dir);
	a->reader = reader_new(a->loop, a->store, cache, c->reread_ms, &reader);
	agent_check_age(a); /* before the proxies get what is in the cache */
	if (c->source.kind == AGENT_SOURCE_FILE) agent_found_cluster(a);
	if (a->nanny) agent_register_nanny(a);
	io_timer_init(&a->second, a->loop, agent_on_second, a);
	io_timer_set(&a->second, SECOND_US);
	io_timer_init(&a->confirm, a->loop, agent_on_confirm, a);
	io_timer_set(&a->confirm, c->confirm_ms * 1000ull);
	return agent_open_pages(a, where_out);
}

enum err agent_new(struct io_loop *l, const struct agent_config *config, struct agent **agent_out,
		   struct err_at *where_out)
{
	struct agent *a = xcalloc(1, sizeof(*a));
	a->loop = l;
	a->config = config;
	enum err e = agent_start(a, where_out);
	if (e != ERR_NONE) agent_free(&a);
	*agent_out = a;
	return e;
}

void agent_free(struct agent **a)
{
	struct agent *x = *a;
	if (!x) return;
	if (x->reader) {
		io_timer_stop(&x->second);
		io_timer_stop(&x->confirm);
	}
	nanny_free(&x->nanny);
	/* First, so that every call that is under way gets its answer while its owner still is. */
	store_free(&x->store);
	election_free(&x->election);
	coordinator_free(&x->coordinator);
	newer_free(&x->newer);
	reader_free(&x->reader);
	identity_free(&x->identity);
	keeper_free(&x->keeper);
	mirror_free(&x->mirror);
	push_free(&x->push);
	outputs_free(&x->outputs);
	webhooks_free(&x->webhooks);
	agent_close_metrics(x);
	agent_free_suspects(x);
	warmth_free(&x->warmth);
	json_decref(x->armed);
	topology_free(&x->topology);
	free(x);
	*a = NULL;
}

#include "agent/agent.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/certificates.h"
#include "agent/config/agent_config.h"
#include "agent/config/agent_events.h"
#include "agent/config/agent_values.h"
#include "agent/coordinate/coordinator.h"
#include "agent/coordinate/newer.h"
#include "agent/coordinate/ping.h"
#include "agent/coordinate/reach_contest.h"
#include "agent/coordinate/transition/transition.h"
#include "agent/follow/cut_off.h"
#include "agent/follow/follower.h"
#include "agent/follow/host_gutter.h"
#include "agent/follow/host_stop.h"
#include "agent/follow/identity.h"
#include "agent/follow/lease.h"
#include "agent/follow/origins_watch.h"
#include "agent/follow/pool_list.h"
#include "agent/follow/push.h"
#include "agent/follow/reader.h"
#include "agent/follow/registration.h"
#include "agent/follow/usage_reporter.h"
#include "agent/gauges.h"
#include "agent/health/nanny.h"
#include "agent/health/nanny_duty.h"
#include "agent/health/suspects.h"
#include "agent/health/voter.h"
#include "agent/notify/agent_metrics.h"
#include "agent/notify/outputs.h"
#include "agent/notify/webhook.h"
#include "agent/server/primary_topology.h"
#include "agent/store/ephemeral.h"
#include "agent/store/mirror.h"
#include "agent/store/store_file.h"
#include "agent/store/store_zk.h"
#include "agent/view/page.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/net.h"
#include "common/net/tls.h"

struct agent {
	struct io_loop *loop;
	struct follower host;
	struct lease lease;
	struct registration registration;
	struct goodbye goodbye;
	struct host_stop stop;
	struct voter voter;	 /* its nanny is NULL unless this agent is one */
	struct nanny_duty *duty; /* NULL unless `nanny` is auto */
	struct suspects suspects;
	struct host_gutter *notes;
	struct cut_off *cut_off;
	struct usage_reporter *teller;
	struct origins_watch *origins;
	struct serial_memory *serials;
	struct newer *newer;		 /* gives the tree back what it has lost */
	struct election *election;	 /* NULL: never coordinates */
	struct coordinator *coordinator; /* the same                */
	struct reach_contest *contest;	 /* the same                */
	struct ping ping;
	struct webhooks *webhooks;
	struct outputs *outputs;
	struct certificates certificates;
	struct primary_topology *primaries;
	struct topology *at_primaries; /* see agent_on_primaries() */
	struct topology *topology;     /* newest, parsed; NULL: none yet */
	struct warmth *warmth;	       /* of pools in transition, by our own proxies */
	struct store *office;	       /* the election's and the coordinator's; may be the host's */
	bool joined;		       /* our id was ours in this session: we may be elected */
	enum store_session session, office_session;
	bool stale;    /* what is in force has not been confirmed for too long */
	bool may_trim; /* the topology has changed within the last second */
	struct io_timer second;
	uint64_t started_us; /* monotonic */
	struct agent_metrics metrics;
	struct http_pages *pages;
	struct page *page;	/* what the web page shows */
	uint32_t alarm_seconds; /* since when what is in force is not followed */
	bool alarmed;		/* the world was told so                       */
};

/* --- gauges -------------------------------------------------------------------------------- */

static void observe(void *ctx, struct agent_metrics *m)
{
	const struct agent *a = ctx;
	uint64_t since_us = reader_confirmed_us(a->host.reader);
	if (!since_us) since_us = a->started_us;
	agent_gauge(m, AGENT_METRIC_ready, a->topology != NULL);
	agent_gauge(m, AGENT_METRIC_topology_version, reader_version(a->host.reader));
	agent_gauge(m, AGENT_METRIC_unconfirmed_seconds, (clock_now_us() - since_us) / 1000000);
	agent_gauge(m, AGENT_METRIC_problem, reader_problem(a->host.reader) != NULL);
	agent_gauge(m, AGENT_METRIC_cache_failed, reader_cache_problem(a->host.reader) != NULL);
	agent_gauge(m, AGENT_METRIC_id_taken, identity_problem(a->host.identity) != NULL);
	agent_gauge(m, AGENT_METRIC_stale, a->stale);
	agent_gauge(m, AGENT_METRIC_store_connected, a->host.connected);
	agent_gauge(m, AGENT_METRIC_nanny, a->voter.nanny != NULL);
	agent_gauge(m, AGENT_METRIC_nanny_abstains,
		    a->voter.nanny && nanny_abstains(a->voter.nanny));
	agent_gauge(m, AGENT_METRIC_proxies_dead, json_array_size(a->registration.dead.report));
	observe_proxies(a->host.push, m);
	observe_pools(a->host.reader, m);
	if (a->coordinator) coordinator_observe(a->coordinator, m);
	observe_outside(a->webhooks, a->outputs, m);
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
	const struct agent_config *c = a->host.config;
	a->metrics.fill = observe;
	a->metrics.ctx = a;
	a->page =
	    page_new(&(struct page_source){ c->id, c->source.text, c->digest.text, c->run_dir });
	a->metrics.status = page_document;
	a->metrics.history = page_history;
	a->metrics.fleet = page_fleet;
	a->metrics.status_ctx = a->page;
	return http_pages_listen(a->pages, &a->host.config->metrics, where_out);
}

static void agent_close_metrics(struct agent *a)
{
	http_pages_free(&a->pages);
	page_free(&a->page);
	agent_metrics_fini(&a->metrics);
}

void agent_close_port(struct agent *a)
{
	http_pages_free(&a->pages);
}

bool agent_metrics_name(const struct agent *a, char name[NET_NAME_MAX])
{
	if (http_pages_fd(a->pages) < 0) return false;
	net_local_name(http_pages_fd(a->pages), name);
	return true;
}

/* --- events and life ----------------------------------------------------------------------- */

enum {
	SECOND_US = 1000000,
	OFFICE_SESSION_MS = 4000, /* the least that ZooKeeper grants by default */
	ALARM_SECONDS = 3,	  /* what is mended by then was only on its way */
};

static void agent_webhook(struct agent *a, const char *event, json_t *body)
{
	json_object_set_new(body, "agent", json_string(a->host.config->id));
	webhooks_send(a->webhooks, event, body);
}

/* --- what happens -------------------------------------------------------------------------- */

/* What the tree has not confirmed for too long is pushed as such. */
static void agent_check_age(struct agent *a)
{
	uint64_t max_ms = a->host.config->cache_max_age_ms;
	bool stale = max_ms > 0 && reader_age_ms(a->host.reader) > max_ms;
	if (stale && !a->stale)
		log_warn("the tree's back end has not confirmed the topology for longer than "
			 "cache_max_age_ms: proxies that start now wait until it does");
	a->stale = stale;
	push_stale(a->host.push, stale || goodbye_outdates_copy(&a->goodbye));
}

static void agent_on_confirmed(void *ctx)
{
	agent_check_age(ctx);
}

/* Nannies and the files for other programs have one address for each server: its primary's. Until
 * the first search has ended they stay as they are. */
static void agent_on_primaries(void *ctx)
{
	struct agent *a = ctx;
	if (!primary_topology_has_searched(a->primaries)) return;
	struct topology *before = a->at_primaries;
	a->at_primaries = primary_topology_get(a->primaries, a->topology);
	outputs_update_since(a->outputs, a->at_primaries, before);
	topology_free(&before);
	if (!a->voter.nanny) return;
	voter_follow(&a->voter, a->at_primaries);
	nanny_set_losses(a->voter.nanny, primary_topology_losses(a->primaries));
}

static void agent_on_topology(void *ctx, const json_t *doc, const struct topology *newest,
			      bool confirmed)
{
	struct agent *a = ctx;
	struct topology *t = topology_share(newest);
	topology_free(&a->topology);
	a->topology = t;
	certificates_follow(&a->certificates, t);
	a->may_trim = true;
	serial_memory_follow(a->serials, t);
	agent_count(&a->metrics, AGENT_METRIC_topologies);
	log_notice("topology %llu%s", (unsigned long long)t->version,
		   confirmed ? "" : ", from the cache, not confirmed");
	if (confirmed) host_gutter_update(a->notes); /* before this host follows a new transition */
	push_topology(a->host.push, doc);
	cut_off_update(a->cut_off);
	/* Proxies cannot say that they follow a transition without a lease for it. */
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].transition && a->host.connected) {
			lease_confirm(&a->lease);
			break;
		}
	if (!a->voter.nanny && a->host.config->output_count == 0) return;
	primary_topology_set(a->primaries, t);
	agent_on_primaries(a);
}

static void agent_on_duty(void *ctx, bool is_chosen)
{
	struct agent *a = ctx;
	log_notice(is_chosen ? "the coordinator has made this agent a nanny"
			     : "this agent is no longer a nanny");
	if (is_chosen) voter_start(&a->voter, a->loop);
	else voter_stop(&a->voter);
	if (!a->topology) return;
	const bool needs_primaries = is_chosen || a->host.config->output_count > 0;
	primary_topology_set(a->primaries, needs_primaries ? a->topology : &(struct topology){ 0 });
	if (is_chosen) agent_on_primaries(a);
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
	lease_renew(&a->lease);
	registration_update(&a->registration);
}

/* Tell when what is in force has not been followed for a while, and when it is again. */
static void agent_check_alarm(struct agent *a)
{
	const char *alarm = reader_alarm(a->host.reader);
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
	struct agent *a = ctx;
	host_gutter_update(a->notes);
	registration_update(&a->registration);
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

static void agent_on_health(void *ctx, const struct push_proxy *from, const json_t *event)
{
	struct agent *a = ctx;
	const char *proxy = from->name;
	host_gutter_take(a->notes, from, event);
	cut_off_take(a->cut_off, from, event);
	suspects_record(&a->suspects, proxy, event);
	agent_note_hits(a, proxy, event);
	host_faults_record(&a->registration.faults, proxy, event, clock_now_us());
	host_slowness_record(&a->registration.slowness, proxy, event, clock_now_us());
	host_clusters_record(&a->registration.clusters, proxy, event, clock_now_us());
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
	const struct reader_pool *p = reader_pool_named(a->host.reader, pool);
	if (!p) return false;
	*out = (struct coordinator_view){ p->state.lineage, p->state.epoch, p->problem,
					  p->state.step };
	return true;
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
	ping_elect(&a->ping, elected);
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
	bool ours = identity_ours(a->host.identity);
	keeper_session(a->host.keeper, ours ? a->session : STORE_LOST);
	if (ours) {
		agent_join(a, a->office_session);
		return;
	}
	/* Nobody waits for proxies that we speak for without an id. */
	a->lease.synced_us = 0;
	push_lease(a->host.push, 0, 0);
}

/* By this a proxy notices that it is cut off together with a primary: primary_search.h. The
 * origins are only for screens. */
static void agent_tell_state(void *ctx)
{
	struct agent *a = ctx;
	const bool is_cut_off = !a->host.connected || a->office_session == STORE_LOST ||
				serial_memory_is_refreshing(a->serials);
	push_agent_state(a->host.push, json_pack("{s:b, s:O*, s:O*, s:O*}", "cut_off", is_cut_off,
						 "terms", serial_memory_terms(a->serials),
						 "primaries", serial_memory_primaries(a->serials),
						 "origins", origins_watch_get(a->origins)));
}

/* The election and all writes of the coordinator use this session. So an agent that has lost its
 * office cannot write as coordinator, however long its host's session lasts. */
static void agent_on_office_session(void *ctx, enum store_session session)
{
	struct agent *a = ctx;
	a->office_session = session;
	agent_tell_state(a);
	if (session != STORE_LOST && a->office != a->host.store)
		store_zk_follow(a->host.store, a->office);
	if (session != STORE_CONNECTED) agent_join(a, STORE_LOST);
	a->joined = false; /* until the id is ours again */
	if (a->office != a->host.store && identity_ours(a->host.identity)) agent_join(a, session);
}

static void agent_on_office_change(void *ctx, const char *path)
{
	struct agent *a = ctx;
	if (a->coordinator) coordinator_changed(a->coordinator, path);
	if (a->election) election_changed(a->election, path);
	ping_changed(&a->ping, path);
}

static void agent_on_session(void *ctx, enum store_session session)
{
	struct agent *a = ctx;
	bool was = a->host.connected;
	a->host.connected = session != STORE_LOST;
	a->session = session;
	if (a->host.connected && !was) serial_memory_refresh(a->serials);
	if (session == STORE_NEW_SESSION) agent_count(&a->metrics, AGENT_METRIC_store_sessions);
	if (session == STORE_LOST) agent_count(&a->metrics, AGENT_METRIC_store_losses);
	if (a->office == a->host.store) agent_on_office_session(a, session);
	else if (a->host.connected) store_zk_follow(a->office, a->host.store);
	agent_tell_state(a);
	identity_session(a->host.identity, session);
	if (a->host.connected) {
		reader_poke(a->host.reader);
		mirror_changed(a->voter.mirror, NULL);
		if (a->duty) nanny_duty_changed(a->duty, NULL);
		usage_reporter_changed(a->teller, NULL);
		origins_watch_changed(a->origins, NULL);
		host_gutter_changed(a->notes, NULL);
		cut_off_changed(a->cut_off, NULL);
		serial_memory_changed(a->serials, NULL);
		if (a->contest) reach_contest_changed(a->contest, NULL);
	}
	cut_off_update(a->cut_off);
	if (a->voter.nanny)
		nanny_doubt(a->voter.nanny, !a->host.connected,
			    "the tree's back end is unreachable");
	if (was == a->host.connected) return;
	log_notice(a->host.connected
		       ? "connected to the tree's back end"
		       : "lost the connection to the tree; proxies keep the last topology");
	agent_webhook(
	    a,
	    agent_event_name(a->host.connected ? AGENT_EVENT_STORE_BACK : AGENT_EVENT_STORE_LOST),
	    json_object());
	a->lease.synced_us = 0;
	if (!a->host.connected) push_lease(a->host.push, 0, 0);
}

static void agent_on_change(void *ctx, const char *path)
{
	struct agent *a = ctx;
	identity_changed(a->host.identity, path);
	reader_changed(a->host.reader, path);
	mirror_changed(a->voter.mirror, path);
	if (a->duty) nanny_duty_changed(a->duty, path);
	usage_reporter_changed(a->teller, path);
	origins_watch_changed(a->origins, path);
	host_gutter_changed(a->notes, path);
	cut_off_changed(a->cut_off, path);
	serial_memory_changed(a->serials, path);
	if (a->office == a->host.store) agent_on_office_change(a, path);
	if (a->contest) reach_contest_changed(a->contest, path);
}

static void agent_on_mirror(void *ctx)
{
	struct agent *a = ctx;
	if (a->voter.nanny) voter_follow(&a->voter, a->at_primaries);
}

static void agent_on_second(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct agent *a = owner;
	suspects_check(&a->suspects);
	cut_off_check(a->cut_off);
	host_gutter_update(a->notes);
	goodbye_check_return(&a->goodbye);
	agent_check_alarm(a);
	agent_check_age(a);
	if (a->host.connected) newer_offer(a->newer, a->host.reader);
	if (a->contest) reach_contest_run(a->contest);
	registration_update(&a->registration);
	tls_renew(TLS_WHEN_SETTLED);
	log_flush();
	/* The C library would keep what removed pools and old rings have left between other blocks.
	 */
	if (a->may_trim) malloc_trim(0);
	a->may_trim = false;
	io_timer_set(&a->second, SECOND_US);
}

/* --- life ---------------------------------------------------------------------------------- */

/* A directory of files is a cluster of its own: nobody has to found it. */
static void agent_found_cluster(struct agent *a)
{
	char text[160];
	snprintf(text, sizeof(text), "{\"format\":1,\"lineage\":\"%08x-%016llx\"}",
		 (unsigned)getpid(), (unsigned long long)clock_wall_us());
	keeper_found(a->host.keeper, "cluster", slice_of(text));
}

static enum err agent_open_zookeeper(struct agent *a, uint32_t session_ms,
				     const struct store_events *events, struct store **store_out,
				     struct err_at *where_out)
{
	const struct agent_config *c = a->host.config;
	const enum err e = store_zk_new(a->loop, c->source.text, c->digest.text, session_ms, events,
					store_out, where_out);
	if (e != ERR_NONE) return e;
	store_zk_share_open_tree(*store_out);
	store_zk_look_for_tree(*store_out);
	return ERR_NONE;
}

static enum err agent_open_store(struct agent *a, struct err_at *where_out)
{
	const struct agent_config *c = a->host.config;
	struct store_events events = { agent_on_session, agent_on_change, a };
	if (c->source.kind == AGENT_SOURCE_FILE)
		return store_file_new(a->loop, c->source.where, &events, &a->host.store, where_out);
	return agent_open_zookeeper(a, c->session_timeout_ms, &events, &a->host.store, where_out);
}

/* A dead coordinator must be replaced soon, but a silent host must not be passed over so soon. */
static enum err agent_open_office(struct agent *a, struct err_at *where_out)
{
	const struct agent_config *c = a->host.config;
	const struct store_events events = { agent_on_office_session, agent_on_office_change, a };
	a->office = a->host.store;
	a->office_session = STORE_LOST;
	if (c->source.kind == AGENT_SOURCE_FILE || !c->coordinator || c->states_session)
		return ERR_NONE;
	return agent_open_zookeeper(a, OFFICE_SESSION_MS, &events, &a->office, where_out);
}

static enum err agent_start(struct agent *a, struct err_at *where_out)
{
	const struct agent_config *c = a->host.config;
	char cache[600], proxies[600];
	struct push_events push = { agent_on_push, agent_on_health, a };
	struct reader_events reader = { agent_on_topology, agent_on_refused, agent_on_read, a };
	struct coordinator_events coordinates = {
		agent_on_decision, agent_in_force, agent_hit_percent, agent_stand_back, a, NULL
	};
	a->warmth = warmth_new();
	agent_start_metrics(a);
	a->webhooks = webhooks_new(a->loop, c);
	a->outputs = outputs_new(a->loop, c);
	a->primaries = primary_topology_new(a->loop, agent_on_primaries, a);
	a->host.push = push_new(a->loop, c->run_dir, &push, where_out);
	if (!a->host.push) return ERR_IO;
	snprintf(proxies, sizeof(proxies), "%.500s/proxies.json", c->state_dir);
	push_remember(a->host.push, proxies);
	enum err e = agent_open_store(a, where_out);
	if (e == ERR_NONE) e = agent_open_office(a, where_out);
	if (e != ERR_NONE) return e;
	agent_tell_state(a);
	if (c->source.kind != AGENT_SOURCE_FILE) a->ping.store = a->office;
	a->host.identity = identity_new(a->loop, a->host.store, c, agent_on_identity, a);
	a->host.keeper = keeper_new(a->loop, a->host.store);
	a->suspects = (struct suspects){ .keeper = a->host.keeper, .agent_id = c->id };
	a->registration.restarts = json_array();
	a->voter = (struct voter){ .config = c,
				   .keeper = a->host.keeper,
				   .mirror = mirror_new(a->loop, a->host.store, agent_on_mirror, a),
				   .metrics = &a->metrics,
				   .restarts = a->registration.restarts };
	a->notes = host_gutter_new(a->loop, &a->host, &a->topology);
	a->cut_off = cut_off_new(a->loop, &a->host, &a->topology);
	a->teller = usage_reporter_new(a->loop, &a->host);
	a->origins = origins_watch_new(a->loop, a->host.store, agent_tell_state, a);
	a->serials = serial_memory_new(a->loop, a->host.store, c->state_dir, agent_tell_state, a);
	a->newer = newer_new(a->host.store);
	if (c->nanny == NANNY_ALWAYS) voter_start(&a->voter, a->loop);
	if (c->nanny == NANNY_AUTO)
		a->duty = nanny_duty_new(a->loop, a->host.store, c->id, agent_on_duty, a);
	if (c->coordinator) {
		struct coordinator_times times = { c->ring_grace_ms, c->deregister_after_ms,
						   LEASE_MS };
		coordinates.serials = a->serials;
		a->coordinator = coordinator_new(a->loop, a->office, c->id, &times, &coordinates);
		a->election = election_new(a->loop, a->office, "lock/coordinator", c->id,
					   agent_on_elected, a);
		a->contest = reach_contest_new(
		    &(struct reach_home){ a->loop, a->host.store, a->host.keeper, a->election,
					  a->coordinator, c->id, &a->topology });
	}
	host_stop_init(&a->stop, a->loop, &a->registration);
	snprintf(cache, sizeof(cache), "%.500s/tree.json", c->state_dir);
	a->host.reader = reader_new(a->loop, a->host.store, cache, c->reread_ms, &reader);
	agent_check_age(a); /* before the proxies get what is in the cache */
	if (c->source.kind == AGENT_SOURCE_FILE) agent_found_cluster(a);
	if (a->voter.nanny) voter_register(&a->voter);
	io_timer_init(&a->second, a->loop, agent_on_second, a);
	io_timer_set(&a->second, SECOND_US);
	lease_start(&a->lease, a->loop);
	return agent_open_pages(a, where_out);
}

enum err agent_new(struct io_loop *l, const struct agent_config *config, struct agent **agent_out,
		   struct err_at *where_out)
{
	struct agent *a = xcalloc(1, sizeof(*a));
	a->loop = l;
	a->host.config = config;
	a->lease = (struct lease){ .host = &a->host, .on_answer = agent_on_confirmed, .ctx = a };
	a->registration.host = &a->host;
	goodbye_init(&a->goodbye, &a->registration);
	enum err e = agent_start(a, where_out);
	if (e != ERR_NONE) agent_free(&a);
	*agent_out = a;
	return e;
}

bool agent_leave(struct agent *a)
{
	return registration_leave(&a->registration);
}

enum goodbye_state agent_say_goodbye(struct agent *a)
{
	return goodbye_say(&a->goodbye);
}

bool agent_announce_stop(struct agent *a)
{
	return host_stop_announce(&a->stop);
}

void agent_free(struct agent **a)
{
	struct agent *x = *a;
	if (!x) return;
	if (x->host.reader) {
		io_timer_stop(&x->second);
		lease_stop(&x->lease);
	}
	host_stop_fini(&x->stop);
	nanny_free(&x->voter.nanny);
	voter_fini(&x->voter);
	/* First, so that every call that is under way gets its answer while its owner still is. */
	if (x->office != x->host.store) store_free(&x->office);
	store_free(&x->host.store);
	reach_contest_free(&x->contest);
	election_free(&x->election);
	coordinator_free(&x->coordinator);
	serial_memory_free(&x->serials);
	newer_free(&x->newer);
	reader_free(&x->host.reader);
	identity_free(&x->host.identity);
	usage_reporter_free(&x->teller);
	origins_watch_free(&x->origins);
	host_gutter_free(&x->notes);
	cut_off_free(&x->cut_off);
	keeper_free(&x->host.keeper);
	mirror_free(&x->voter.mirror);
	nanny_duty_free(&x->duty);
	push_free(&x->host.push);
	outputs_free(&x->outputs);
	webhooks_free(&x->webhooks);
	agent_close_metrics(x);
	suspects_fini(&x->suspects);
	warmth_free(&x->warmth);
	registration_fini(&x->registration);
	primary_topology_free(&x->primaries);
	topology_free(&x->at_primaries);
	topology_free(&x->topology);
	certificates_fini(&x->certificates);
	free(x);
	*a = NULL;
}

#include "proxy/process/proxy.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/disk.h"
#include "common/base/left_mark.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/credentials.h"
#include "common/net/tls.h"
#include "proxy/memcached/mcrouter_stats.h"
#include "proxy/process/cluster_status.h"
#include "proxy/process/config_watch.h"
#include "proxy/process/left_deletes.h"
#include "proxy/process/long_outages.h"
#include "proxy/process/missed_changes.h"
#include "proxy/process/replica_report.h"
#include "proxy/process/node_state.h"
#include "proxy/process/dns_servers.h"
#include "proxy/process/lease.h"
#include "proxy/process/life.h"
#include "proxy/process/password_watch.h"
#include "proxy/process/publish.h"
#include "proxy/process/reload.h"
#include "proxy/process/saved_topology.h"
#include "proxy/process/stats_files.h"
#include "proxy/process/stop_mark.h"
#include "proxy/process/takeover.h"
#include "proxy/redis/blocking/element_file.h"
#include "proxy/sentinel/service.h"
#include "proxy/snapshot/addresses.h"
#include "proxy/snapshot/clusters.h"
#include "proxy/snapshot/identities.h"
#include "proxy/snapshot/searches.h"
#include "proxy/spool/pending_deletes.h"
#include "proxy/spool/spool.h"
#include "proxy/spool/spool_send.h"
#include "proxy/stats/refusals.h"
#include "proxy/worker/client.h"
#include "proxy/worker/own_store.h"

enum {
	SECOND_US = 1000000,
	FIRST_ANSWERS_MS = 2000,  /* how long names may take to resolve before we go on */
	LABELS_WAIT_US = 5000000, /* a server that cannot be reached is given up sooner */
	POOLS_WAIT_US = 950000,	  /* a pool may be made when its first proxy starts     */
	AGENT_WAIT_US = 5000000,  /* then clients get errors until the agent has named the pools */
};

/* --- listeners and their pools ------------------------------------------------------------- */

/* Only main writes this one, in the slot of worker 0. */
static void proxy_on_refused(void *ctx, uint16_t number)
{
	const struct proxy *p = ctx;
	const struct snapshot *s = p->snapshot;
	if (!s || number >= s->entry_count || !s->entries[number]) return;
	metric_add(&s->entries[number]->pool->stats->slots[0].m[POOL_client_refused], 1);
}

static void proxy_on_full(void *ctx, uint16_t number, enum fault limit)
{
	const struct proxy *p = ctx;
	const struct snapshot *s = p->snapshot;
	if (!s || number >= s->entry_count || !s->entries[number]) return;
	refusals_record_client(s->entries[number]->pool->stats->refusals, limit);
}

/* Without it no pool is known: the agent has not sent any yet. */
static bool proxy_knows_pools(const struct proxy *p)
{
	return p->pushed || p->topology->pool_count > 0;
}

static bool proxy_leads(const struct proxy *p, uint32_t listener)
{
	return listener < p->snapshot->entry_count && p->snapshot->entries[listener];
}

static bool proxy_leads_everywhere(const struct proxy *p)
{
	for (uint32_t i = 0; i < p->listeners.count; i++) {
		const struct listener *l = p->listeners.by_number[i];
		if (l && !l->sentinel && !proxy_leads(p, i)) return false;
	}
	return true;
}

/* Log and keep for `twinringctl status` which listeners have no pool, when that has changed. */
static void proxy_note_no_pool(struct proxy *p)
{
	if (p->config->dialect.refuses_all) return;
	char text[sizeof(p->no_pool)] = "";
	size_t n = 0;
	const struct snapshot *s = p->snapshot;
	for (uint32_t i = 0; i < s->entry_count && i < LISTENERS_MAX && n < sizeof(text); i++) {
		const struct listener *l = p->listeners.by_number[i];
		if (!l || !listener_is_first(l)) continue;
		const char *why =
		    l->sentinel ? sentinel_service_problem(l->sentinel) : s->no_pool[i];
		if (!why) continue;
		char *addresses = listen_list_text(&l->spec.listen);
		n += (size_t)snprintf(text + n, sizeof(text) - n, "%slistener %s: %s",
				      n ? "; " : "", addresses, why);
		free(addresses);
	}
	text_make_valid(text);
	if (strcmp(text, p->no_pool) == 0) return;
	memcpy(p->no_pool, text, sizeof(text));
	if (text[0]) log_error("%s", text);
	else log_notice("each listener has its pool");
}

/* --- ejection ------------------------------------------------------------------------------ */

/* A server may have several names. With a gutter, long_outages.h decides. */
static void proxy_on_dest(struct proxy *p, uint64_t id, uint32_t worker, bool failing)
{
	bool ejected = false;
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			const struct pool_server *server = &pool->servers[k];
			if (server->id != id || pool->gutter) continue;
			if (!ejections_report(&p->ejections, pool->spec, server->spec->ring_name,
					      worker, failing, clock_now_us()))
				continue;
			ejection_count(pool, server);
			ejected = true;
		}
	}
	if (ejected) proxy_publish_or_log(p);
}

static const struct pool_server *snapshot_server(const struct snapshot *s, uint64_t id)
{
	for (uint32_t i = 0; i < s->pool_count; i++)
		for (uint32_t k = 0; k < s->pools[i]->spec->server_count; k++)
			if (s->pools[i]->servers[k].id == id) return &s->pools[i]->servers[k];
	return NULL;
}

/* A worker has found a server down or up: tell all workers. With a gutter that concerns this server
 * alone, and with mcrouter's marking its address in each such pool. The workers have got the newest
 * snapshot before this mail, so its numbers of destinations are right. */
static void proxy_on_tko(struct proxy *p, uint64_t id, uint32_t why)
{
	const struct snapshot *s = p->snapshot;
	const struct pool_server *found = snapshot_server(s, id);
	for (uint32_t i = 0; found && i < s->pool_count; i++) {
		const struct server_pool *pool = s->pools[i];
		if (!found->notes && !pool->policy.marking->is_shared) continue;
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			if (found->notes
				? pool->servers[k].id != id
				: !server_spec_same_address(pool->servers[k].spec, found->spec))
				continue;
			const struct mail news = { .kind = WORKER_TKO,
						   .id = pool->dest_base + k,
						   .number = why };
			for (uint32_t w = 0; w < p->worker_count; w++)
				mailbox_post(&p->workers[w]->mail, &news);
		}
	}
}

/* --- mail and time ------------------------------------------------------------------------- */

static void proxy_stop_workers(struct proxy *p)
{
	p->stopped = true;
}

/* Deletes for servers that were down: they may be back. */
static void proxy_replay(struct proxy *p)
{
	struct spool_batch *b;
	missed_changes_send(p);
	while (p->shared.spool && life_allows(p, ACT_RESEND) && (b = spool_next(p->shared.spool)))
		mailbox_post(&p->workers[0]->mail, &(struct mail){ .kind = WORKER_REPLAY, .p = b });
}

/* After an upgrade, the process before writes its file when this one serves already. */
static void proxy_adopt_elements(struct proxy *p)
{
	if (!p->shared.element_folder || !life_allows(p, ACT_RESEND)) return;
	json_t *list = element_file_take(p->shared.element_folder);
	if (list)
		mailbox_post(&p->workers[0]->mail,
			     &(struct mail){ .kind = WORKER_PUT_BACK, .p = list });
}

static void proxy_on_mail(void *owner, const struct mail *m)
{
	struct proxy *p = owner;
	const bool follows = life_allows(p, ACT_FOLLOW);
	switch ((enum main_mail)m->kind) {
	case MAIN_LABEL:
		if (!labels_take(&p->labels, m->p)) break;
		p->label_changes++;
		if (follows && !p->stopping) proxy_publish_or_log(p);
		break;
	case MAIN_LABELS_TOLD: /* proxy_run() waits for it */ break;
	case MAIN_ADOPTED: /* proxy_run() or the control socket waits for it */
		missed_changes_send(p);
		break;
	case MAIN_SNAPSHOT_DEAD: proxy_on_snapshot_dead(p, m->p); break;
	case MAIN_DEST:
		if (!follows) break;
		proxy_on_dest(p, m->id, (uint32_t)m->fd, m->number != 0);
		if (p->control) p->hooks->health(p);
		break;
	case MAIN_TKO:
		if (follows) proxy_on_tko(p, m->id, m->number);
		break;
	case MAIN_DEAD_CONN:
		for (uint32_t i = 0; follows && i < p->worker_count; i++)
			mailbox_post(&p->workers[i]->mail,
				     &(struct mail){ .kind = WORKER_DEAD_CONN, .id = m->id });
		break;
	case MAIN_DRAINED:
		if (++p->drained_workers == p->worker_count) proxy_stop_workers(p);
		break;
	case MAIN_MOVED: takeover_client(p, m->p); break;
	case MAIN_LOOKUP:
		if (follows) addresses_on_request(p->addresses, m->number);
		break;
	case MAIN_DOUBT:
		if (!follows) break;
		searches_recheck(p->searches, m->id);
		clusters_recheck(p->clusters, m->id);
		break;
	case MAIN_FILL:
		if (follows) proxy_on_fill(p, m->number != 0);
		break;
	case MAIN_REPLAYED:
		if (spool_batch_has_pending_deletes(m->p)) pending_deletes_on_batch(m->p);
		else spool_finished(m->p);
		proxy_replay(p);
		break;
	case MAIN_NOTES:
		missed_changes_send(p);
		if (follows && m->number != 0 && p->control) p->hooks->health(p);
		break;
	case MAIN_BACK:
		pending_deletes_hurry(p->notes);
		missed_changes_send(p);
		break;
	}
}

/* The C library would keep what old rings and their moves have left between other blocks. */
static void proxy_trim(struct proxy *p)
{
	const bool is_due = p->trim_us != 0 && clock_now_us() >= p->trim_us;
	if (is_due) p->trim_us = 0;
	if (p->hooks->forget_page(p) || is_due) malloc_trim(0);
}

static void proxy_end_caches_wait(struct proxy *p)
{
	if (!p->snapshot || !p->caches_wait_until_us || clock_now_us() < p->caches_wait_until_us)
		return;
	p->caches_wait_until_us = 0;
	log_warn("no agent has confirmed the saved topology: it is used for cache pools");
	proxy_publish_or_log(p);
}

/* The caller comes ten times a second while a server is ejected. */
static void proxy_renew_certificates(struct proxy *p)
{
	const uint64_t now_us = clock_now_us();
	if (now_us - p->certificates_seen_us < SECOND_US - SECOND_US / 10) return;
	p->certificates_seen_us = now_us;
	tls_renew(TLS_WHEN_SETTLED);
}

static void proxy_on_second(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct proxy *p = owner;
	const bool has_ejected = long_outages_check(p);
	if (ejections_expire(&p->ejections, clock_now_us()) || has_ejected) proxy_publish_or_log(p);
	proxy_end_caches_wait(p);
	if (p->process.ready) proxy_note_no_pool(p);
	if (p->unsaved[0] && clock_now_us() >= p->save_again_us) proxy_save(p);
	if (p->control) p->hooks->restore_files(p);
	password_watch_run(p);
	proxy_renew_certificates(p);
	if (life_allows(p, ACT_RESEND)) left_deletes_take(p);
	proxy_replay(p);
	missed_changes_to_stats(p);
	pending_deletes_tidy(p->notes);
	proxy_trim(p);
	proxy_adopt_elements(p);
	replica_report_to_stats(p, 0);
	cluster_status_to_stats(p);
	fault_watch_run(&p->fault_watch, proxy_pools_file(p), p->snapshot);
	if (p->shared.history && p->snapshot) client_sample_mcrouter_stats(&p->shared, p->snapshot);
	log_flush();
	if (p->control && clock_now_us() - p->health_told_us >= SECOND_US) p->hooks->health(p);
	uint64_t watchdog_us = daemon_watchdog_us();
	if (watchdog_us) daemon_notify("WATCHDOG=1");
	/* An ejection is to end when it may, not up to a second later. */
	io_timer_set(&p->second, LIST_EMPTY(&p->ejections.list) ? SECOND_US : SECOND_US / 10);
}

static void proxy_on_deadline(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	log_warn("clients did not finish in time; closing them");
	proxy_stop_workers(owner);
}

void proxy_drain(struct proxy *p)
{
	io_timer_stop(&p->delay);
	takeover_stop_both(p);
	if (p->stopping) {
		proxy_stop_workers(p);
		return;
	}
	p->stopping = true;
	p->process.draining = true;
	p->process.ready = false;
	daemon_notify("STOPPING=1");
	log_notice("draining: no new clients");
	if (p->control) p->hooks->health(p); /* it announces the saved deletes */
	listeners_close(&p->listeners);
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail,
			     &(struct mail){ .kind = WORKER_DRAIN,
					     .number = p->config->proxy.shutdown_timeout_ms });
	io_timer_set(&p->deadline, p->config->proxy.shutdown_timeout_ms * 1000ull);
}

void proxy_terminate(struct proxy *p)
{
	proxy_drain(p);
	p->hooks->close_ports(p);
	stop_mark_set(p);
	/* A connected agent stays connected, and so still knows of the requests in flight. */
	if (p->control && !p->left) p->hooks->leave(p);
	/* Last, because scripts start the next process when this file is gone. */
	if (p->pid_file) lock_file_release(p->pid_file);
}

static void proxy_on_delay(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	proxy_terminate(owner);
}

/* Load balancers need some time to learn that this proxy ends. Until then it serves as before. */
static void proxy_on_term(struct proxy *p)
{
	const struct proxy_spec *spec = &p->config->proxy;
	char extend[64];
	if (!spec->shutdown_delay_ms || !p->process.ready || p->process.draining || p->stopping ||
	    p->takeover) {
		proxy_terminate(p);
		return;
	}
	p->process.draining = true;
	log_notice("no longer ready: still serving for %u ms", spec->shutdown_delay_ms);
	io_timer_set(&p->delay, spec->shutdown_delay_ms * 1000ull);
	snprintf(extend, sizeof(extend), "EXTEND_TIMEOUT_USEC=%llu",
		 (1000ull + spec->shutdown_delay_ms + spec->shutdown_timeout_ms) * 1000);
	daemon_notify(extend);
}

/* --- signals ------------------------------------------------------------------------------- */

static enum err proxy_reload_or_pass_on(struct proxy *p, struct err_at *where_out)
{
	return takeover_passes_reload(p) ? ERR_NONE : proxy_reload(p, where_out);
}

static void proxy_on_signal(int fd, short what, void *owner)
{
	(void)what;
	struct proxy *p = owner;
	struct signalfd_siginfo info;
	struct err_at at = { 0 };
	if (read(fd, &info, sizeof(info)) != sizeof(info)) return;
	log_notice("SIG%s from process %u", sigabbrev_np((int)info.ssi_signo), info.ssi_pid);
	switch (info.ssi_signo) {
	case SIGHUP:
		log_reopen();
		/* twemproxy only reopens its log, so its logrotate rules send HUP every night. */
		if (!p->options->nutcracker) proxy_reload_or_pass_on(p, &at);
		break;
	case SIGUSR1: log_reopen(); break;
	case SIGUSR2:
		if (takeover_begin(p, &at) != ERR_NONE) log_error("%s: %s", at.where, at.why);
		break;
	case SIGTTIN: log_notice("log level is %d", log_level_add(1)); break;
	case SIGTTOU: log_notice("log level is %d", log_level_add(-1)); break;
	case SIGTERM: proxy_on_term(p); break;
	case SIGINT: proxy_terminate(p); break;
	case SIGQUIT: /* a new process that serves already goes on */
		if (!p->stopping) takeover_stop_both(p);
		proxy_stop_workers(p);
		break;
	default: break;
	}
}

/* Before any thread starts, so that all inherit the mask. */
static bool proxy_init_signals(struct proxy *p)
{
	static const int handled[] = { SIGHUP,	SIGUSR1, SIGUSR2, SIGTTIN,
				       SIGTTOU, SIGTERM, SIGINT,  SIGQUIT };
	p->signal_fd = daemon_take_signals(handled, sizeof(handled) / sizeof(handled[0]));
	if (p->signal_fd < 0) return false;
	io_watch_init(&p->signals, &p->loop, p->signal_fd, proxy_on_signal, p);
	return true;
}

/* --- life ---------------------------------------------------------------------------------- */

/* A name has another address now, or a server another primary: the server needs new connections. */
static void proxy_on_address(void *ctx)
{
	struct proxy *p = ctx;
	if (life_allows(p, ACT_FOLLOW) && !p->stopping) proxy_publish_or_log(p);
}

/* Requests that wait for a Cluster's next map must get it while the proxy drains, too. */
static void proxy_on_slots(void *ctx)
{
	struct proxy *p = ctx;
	if (life_allows(p, ACT_FOLLOW)) proxy_publish_or_log(p);
}

static void proxy_on_lookup(void *ctx)
{
	const struct proxy *p = ctx;
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail, &(struct mail){ .kind = WORKER_LOOKED_UP });
}

static enum err proxy_start_workers(struct proxy *p)
{
	uint32_t n = p->config->proxy.threads;
	/* A block in a fast bin keeps the end of a worker's heap in memory, even in proxy_trim().
	 */
	mallopt(M_MXFAST, 0);
	p->stats = stats_new(n);
	p->workers = calloc(n, sizeof(*p->workers));
	p->shared = (struct worker_shared){ .threads = n,
					    .workers = p->workers,
					    .stats = p->stats,
					    .main = &p->mail,
					    .started_us = p->process.started_us,
					    .client_name = p->client_name };
	if (p->config->dialect.stats_names == WORDING_MCROUTER)
		p->shared.history = mcrouter_history_new(clock_now_us());
	const char *spool = p->config->proxy.spool;
	p->shared.spool = spool ? spool_open(spool, p->config->proxy.spool_format, n) : NULL;
	char *folder = left_deletes_folder(p);
	p->notes = pending_deletes_new(
	    &p->mail, (struct pending_place){ folder, p->client_name, p->boot_id });
	free(folder);
	p->shared.element_folder = proxy_element_folder(&p->config->proxy);
	p->shared.journal_folder = proxy_journal_folder(&p->config->proxy);
	p->shared.listener_clients = calloc(LISTENERS_MAX, sizeof(uint32_t));
	if (!p->workers || !p->shared.listener_clients) return ERR_NOMEM;
	for (uint32_t i = 0; i < n; i++) {
		p->workers[i] = worker_start(&p->shared, i);
		if (!p->workers[i]) return ERR_NOMEM;
		p->worker_count++;
	}
	return ERR_NONE;
}

void proxy_status(void *ctx, struct stats_process *out)
{
	const struct proxy *p = ctx;
	*out = p->process;
	out->fenced = proxy_is_fenced(p);
	out->lacks_store = p->worker_count > 0 && own_store_is_away(p->workers[0]);
	out->store_is_behind =
	    __atomic_load_n(&p->shared.heal_board.store_is_behind, __ATOMIC_RELAXED);
	out->draining |= p->config->dialect.refuses_all != NULL;
	if (p->succeeds && !p->stopping) out->ready = true; /* the old process serves until we do */
	if (dns_servers_missing(p)) out->ready = false;
}

/* An agent tells a restarted host from a restarted proxy by the boot; servers, by the name, whose
 * connections are those of a proxy that is no more. */
static void proxy_name_process(struct proxy *p)
{
	disk_read_proc("/proc/sys/kernel/random/boot_id", p->boot_id, sizeof(p->boot_id));
	p->boot_id[strcspn(p->boot_id, "\n")] = 0;
	snprintf(p->client_name, sizeof(p->client_name), "twinring-%d-%.8s-%llu", (int)getpid(),
		 p->boot_id, (unsigned long long)p->process.started_us / 1000);
}

enum err proxy_init(struct proxy *p, const struct options *o, struct config *config,
		    const struct control_hooks *hooks, const json_t *primaries,
		    struct err_at *where_out)
{
	*p = (struct proxy){ .options = o, .hooks = hooks, .config = config, .signal_fd = -1 };
	p->process = (struct stats_process){ .started_us = clock_wall_us(),
					     .config_file = o->config_file,
					     .config_ok = true,
					     .nutcracker = o->nutcracker,
					     .config_at_us = clock_wall_us() };
	p->node_state = node_state_at_start(o);
	node_state_configure(config, p->node_state);
	proxy_name_process(p);
	LIST_INIT(&p->ejections.list);
	LIST_INIT(&p->labels.list);
	p->identities = identities_new();
	if (!proxy_take_saved(p)) {
		p->topology = topology_copy(config->topology);
		dns_servers_carry_over(config, NULL, p->topology);
	}
	if (!p->identities || !p->topology || !io_loop_init(&p->loop) || !proxy_init_signals(p) ||
	    !mailbox_init(&p->mail, &p->loop, proxy_on_mail, p))
		return ERR_NOMEM;
	io_timer_init(&p->second, &p->loop, proxy_on_second, p);
	io_timer_init(&p->deadline, &p->loop, proxy_on_deadline, p);
	io_timer_init(&p->delay, &p->loop, proxy_on_delay, p);
	const struct addresses_events events = { proxy_on_address, proxy_on_lookup, p };
	p->addresses =
	    addresses_new(&p->loop, &p->mail, config->proxy.resolve_interval_ms, &events);
	p->searches = searches_new(&p->loop, config->proxy.resolve_interval_ms, primaries,
				   proxy_on_address, p);
	p->clusters = clusters_new(&p->loop, p->addresses, proxy_on_slots, p);
	enum err e = p->addresses ? proxy_start_workers(p) : ERR_NOMEM;
	if (e != ERR_NONE) return e;
	p->ejections.worker_count = p->worker_count;
	listeners_init(&p->listeners, &p->loop, &p->shared, p->workers, p->worker_count);
	p->listeners.on_refused = proxy_on_refused;
	p->listeners.on_full = proxy_on_full;
	p->listeners.ctx = p;
	e = topology_read_passwords(p->topology, NULL, where_out);
	if (e != ERR_NONE) return e;
	/* A conflict with an agent's pools must not keep the other listeners from starting. */
	e = sentinel_check_config(config, p->pushed ? NULL : p->topology, where_out);
	p->listeners.topology = &p->topology;
	p->listeners.memory = primaries;
	if (e == ERR_NONE) e = listeners_open(&p->listeners, config, where_out);
	p->listeners.memory = NULL;
	if (e == ERR_NONE) e = hooks->start(p, where_out);
	if (e != ERR_NONE) return e;
	/* Only now, with the lock of the control socket: see left_mark.h. */
	if (p->pushed && p->control && left_mark_is_beside(config->proxy.control)) {
		log_warn("this host is deregistered: the saved topology waits for an agent");
		p->stale = true;
	}
	stop_mark_read(p);
	dns_servers_follow(p);
	dns_servers_wait(p, FIRST_ANSWERS_MS);
	addresses_want(p->addresses, p->topology, NULL);
	searches_want(p->searches, p->topology, NULL);
	clusters_want(p->clusters, p->topology);
	addresses_wait(p->addresses, FIRST_ANSWERS_MS);
	/* The loop does not turn again before there is a snapshot. */
	io_watch_set(&p->signals, IO_READ);
	e = hooks->serve(p, where_out);
	return e == ERR_NONE ? proxy_publish(p, where_out) : e;
}

/* The agent has not confirmed the topology yet: ask all servers of Redis pools for their labels
 * first, but wait only for a limited time. */
static bool proxy_has_asked(const struct proxy *p, uint64_t since_us)
{
	if (p->confirmed || clock_now_us() - since_us >= LABELS_WAIT_US) return true;
	return __atomic_load_n(&p->workers[0]->core.servers.labels_awaited, __ATOMIC_ACQUIRE) == 0;
}

/* True if the proxy would refuse requests until its agent confirms the topology. */
static bool proxy_needs_agent(const struct proxy *p)
{
	if (!p->pushed) return false;
	return p->caches_wait_until_us || proxy_lacks_lease(p) ||
	       (!p->confirmed && proxy_is_fenced(p));
}

/* Start each listener as soon as it has its pool, and after a while also those without one, whose
 * clients get errors. */
static void proxy_start_listeners(struct proxy *p)
{
	uint64_t since_us = clock_now_us();
	while (!p->stopped && !proxy_leads_everywhere(p) &&
	       clock_now_us() - since_us < POOLS_WAIT_US) {
		for (uint32_t i = 0; i < p->listeners.count && proxy_all_adopted(p); i++) {
			struct listener *l = p->listeners.by_number[i];
			if (l && !l->started && proxy_leads(p, i)) listener_start(l);
		}
		io_loop_turn(&p->loop);
	}
	while (!p->stopped && !proxy_all_adopted(p)) io_loop_turn(&p->loop);
	if (!p->stopping && !p->stopped) listeners_start(&p->listeners);
}

void proxy_run(struct proxy *p, void (*ready)(struct proxy *p, void *ctx), void *ctx)
{
	uint64_t since_us = clock_now_us();
	io_timer_set(&p->second, SECOND_US);
	if (!proxy_knows_pools(p)) log_notice("waiting for the agent to name the pools");
	while (!p->stopped &&
	       (!proxy_knows_pools(p) || !proxy_all_adopted(p) || !proxy_has_asked(p, since_us) ||
		!searches_are_settled(p->searches) || !clusters_are_settled(p->clusters))) {
		io_loop_turn(&p->loop);
		if (!proxy_knows_pools(p) && clock_now_us() - since_us >= AGENT_WAIT_US)
			listeners_start(&p->listeners);
	}
	/* An agent that runs confirms the topology in a moment, so a restart fails no request. */
	while (!p->stopped && proxy_needs_agent(p) && clock_now_us() - since_us < POOLS_WAIT_US)
		io_loop_turn(&p->loop);
	if (p->succeeds) takeover_await_agent(p);
	left_deletes_take(p);
	proxy_start_listeners(p);
	while (p->stopping && !p->stopped) io_loop_turn(&p->loop);
	if (p->stopped) return;
	proxy_note_no_pool(p);
	p->process.ready = true;
	p->files = config_files_new(p, proxy_reload_or_pass_on);
	p->stats_files = stats_files_new(p);
	daemon_notify("READY=1");
	ready(p, ctx);
	while (!p->stopped) io_loop_turn(&p->loop);
}

void proxy_fini(struct proxy *p)
{
	p->stopped = true;
	/* If our last report has pending deletes, the agent waits for a proxy that takes them. */
	if (p->control) p->hooks->health(p);
	const int successor = takeover_end(p);
	dns_servers_stop(p);
	config_files_free(&p->files);
	stats_files_free(&p->stats_files);
	if (p->worker_count) listeners_fini(&p->listeners);
	tls_thread_end();
	stop_mark_set(p);
	if (p->control) p->hooks->stop(p);
	p->hooks->close_ports(p);
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail, &(struct mail){ .kind = WORKER_STOP });
	workers_join(p->workers, p->worker_count);
	const bool has_passed_notes = successor >= 0 && takeover_send_pending_deletes(p, successor);
	json_decref(p->predecessors);
	if (p->snapshot) snapshot_unref(p->snapshot);
	mailbox_fini(&p->mail); /* frees the last snapshots */
	clusters_free(&p->clusters);
	addresses_free(&p->addresses);
	searches_free(&p->searches);
	json_decref(p->origins);
	io_timer_stop(&p->second);
	io_timer_stop(&p->deadline);
	io_timer_stop(&p->delay);
	io_watch_stop(&p->signals);
	if (p->signal_fd >= 0) close(p->signal_fd);
	ejections_fini(&p->ejections);
	labels_clear(&p->labels);
	labelled_fini(&p->labelled);
	const uint32_t left = pending_deletes_free(
	    &p->notes, has_passed_notes ? PENDING_FILE_GOES : PENDING_FILE_STAYS);
	if (left > 0 && !has_passed_notes)
		log_error("%u pending deletes are lost: their servers keep stale values", left);
	spool_free(&p->shared.spool);
	mcrouter_history_free(&p->shared.history);
	identities_free(&p->identities);
	topology_free(&p->topology);
	stats_free(&p->stats);
	config_free(&p->config);
	free(p->workers);
	free(p->shared.listener_clients);
	free(p->shared.element_folder);
	free(p->shared.journal_folder);
	io_loop_fini(&p->loop);
}

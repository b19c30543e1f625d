#include "proxy/process/proxy.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/base/scratch.h"
#include "common/model/config.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"
#include "common/net/net.h"
#include "common/net/resolver.h"
#include "proxy/worker/client.h"
#include "proxy/process/control/socket.h"
#include "proxy/process/control/exporter.h"
#include "proxy/spool/spool.h"

struct addresses;

static struct addresses *addresses_new(struct io_loop *l, uint32_t refresh_ms,
				       void (*on_change)(void *ctx), void *ctx);
static void addresses_want(struct addresses *a, const struct topology *t);
static void addresses_lookup(const struct addresses *a, const char *host, uint16_t port,
			     struct net_addr *addr_out);
static void addresses_wait(struct addresses *a, uint32_t ms);
static void addresses_free(struct addresses **a);

static enum err topology_file_save(const struct proxy_spec *spec, const struct topology *t,
				   struct labelled *labelled, struct err_at *where_out);
static void topology_file_distrust(const struct proxy_spec *spec);
static void topology_file_confirm(const struct proxy_spec *spec);
static struct topology *topology_file_load(const struct proxy_spec *spec, struct labelled *labelled,
					   uint64_t *age_s_out);

enum {
	SECOND_US = 1000000,
	FIRST_ANSWERS_MS = 2000, /* how long names may take to resolve before we go on */
	SAVE_AGAIN_US = 2000000,
	LABELS_WAIT_US = 5000000, /* a server that cannot be reached is given up sooner */
	POOLS_WAIT_US = 950000,	  /* a pool may be made when its first proxy starts     */
	AGENT_WAIT_US = 5000000,  /* then clients get errors until the agent has named the pools */
};

/* --- snapshots ----------------------------------------------------------------------------- */

/* Runs on the thread that dropped the last reference. */
static void proxy_on_snapshot_unused(void *ctx, struct snapshot *s)
{
	struct proxy *p = ctx;
	mailbox_post(&p->mail, &(struct mail){ .kind = MAIN_SNAPSHOT_DEAD, .p = s });
}

static void proxy_resolve(void *ctx, const struct server_spec *server, struct net_addr *addr_out)
{
	struct proxy *p = ctx;
	addresses_lookup(p->addresses, server->endpoint.host, server->endpoint.port, addr_out);
}

/* Descriptors that clients must leave: one for each connection to a server, and those of the
 * process itself: loops, listeners, control socket, statistics, log, files being saved. */
static uint32_t proxy_own_fds(const struct proxy *p)
{
	enum { OWN = 32, PER_WORKER = 4 };
	uint64_t n = OWN + p->listeners.count + PER_WORKER * (uint64_t)p->worker_count;
	for (uint32_t i = 0; i < p->topology->pool_count; i++) {
		const struct pool_spec *pool = &p->topology->pools[i];
		n += (uint64_t)pool->server_count * pool->server_connections * p->worker_count;
	}
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

/* Only main writes this one, in the slot of worker 0. */
static void proxy_on_refused(void *ctx, uint16_t number)
{
	const struct proxy *p = ctx;
	const struct snapshot *s = p->snapshot;
	if (!s || number >= s->entry_count || !s->entries[number]) return;
	metric_add(&s->entries[number]->pool->stats->slots[0].m[POOL_client_refused], 1);
}

enum err proxy_publish(struct proxy *p, struct err_at *where_out)
{
	struct topology *t = topology_copy(p->topology);
	ejections_mark(&p->ejections, t);
	struct snapshot_input in = { .stats = p->stats,
				     .identities = p->identities,
				     .proxy = &p->config->proxy,
				     .listeners = p->listeners.specs,
				     .listener_count = p->listeners.count,
				     .checks_labels = p->pushed || p->config->proxy.control,
				     .asks_first = !p->confirmed && !p->process.ready,
				     .labels = &p->labels,
				     .routes = p->config->topology->routes,
				     .about = options_mcrouter_about(p->options, p->config),
				     .stale = p->stale,
				     .labelled = &p->labelled,
				     .is_unconfirmed = !p->confirmed,
				     .resolve = proxy_resolve,
				     .ctx = p };
	struct snapshot *s;
	enum err e = snapshot_build(t, &in, &s, where_out);
	json_decref(in.about);
	if (e != ERR_NONE) return e;
	s->life.on_unused = proxy_on_snapshot_unused;
	s->life.ctx = p;
	p->snapshots_alive++;
	for (uint32_t i = 0; i < p->worker_count; i++) {
		snapshot_ref(s);
		mailbox_post(&p->workers[i]->mail,
			     &(struct mail){ .kind = WORKER_SNAPSHOT, .p = s });
	}
	if (p->snapshot) snapshot_unref(p->snapshot);
	p->snapshot = s;
	p->undrained = p->snapshots_alive > 1 && !MUTATED(NODRAIN);
	p->process.topology_version = p->topology->version;
	listeners_reserve(&p->listeners, proxy_own_fds(p));
	return ERR_NONE;
}

bool proxy_is_fenced(const struct proxy *p)
{
	if (!p->snapshot || p->snapshot->fenced) return p->snapshot != NULL;
	for (uint32_t i = 0; i < p->snapshot->pool_count; i++) {
		const struct server_pool *pool = &p->snapshot->pools[i];
		for (uint32_t k = 0; pool->checks_labels && k < pool->spec->server_count; k++)
			if (stats_server_sum(pool->servers[k].stats, SERVER_fenced_workers) > 0)
				return true;
	}
	return false;
}

static void proxy_publish_or_log(struct proxy *p)
{
	struct err_at at = { 0 };
	if (proxy_publish(p, &at) != ERR_NONE)
		log_error("the topology stays as it was: %s: %s", at.where, at.why);
}

enum err proxy_apply(struct proxy *p, struct topology *t, struct err_at *where_out)
{
	struct topology *old = p->topology;
	p->topology = t;
	addresses_want(p->addresses, t);
	enum err e = proxy_publish(p, where_out);
	if (e != ERR_NONE) {
		p->topology = old;
		addresses_want(p->addresses, old);
		topology_free(&t);
		return e;
	}
	topology_free(&old);
	return ERR_NONE;
}

/* --- leases -------------------------------------------------------------------------------- */

static void proxy_lease_set(struct proxy *p, uint64_t until_us)
{
	__atomic_store_n(&p->shared.lease_until_us, until_us, __ATOMIC_RELAXED);
}

bool proxy_lease_has_lapsed(const struct proxy *p)
{
	return p->shared.lease_until_us && clock_boot_us() >= p->shared.lease_until_us;
}

uint64_t proxy_lease_left_ms(const struct proxy *p)
{
	uint64_t now = clock_boot_us(), until = p->shared.lease_until_us;
	return until > now ? (until - now) / 1000 : 0;
}

void proxy_lease(struct proxy *p, uint32_t ms)
{
	uint64_t now = clock_boot_us();
	p->lease_late_ms = 0;
	if (!p->undrained || (p->shared.lease_until_us && !proxy_lease_has_lapsed(p))) {
		proxy_lease_set(p, now + ms * 1000ull);
		return;
	}
	p->lease_late_ms = ms;
	p->lease_late_us = now;
}

/* No request of an older snapshot is in flight any more: a lease that waited for this now begins,
 * counted from when it was granted. */
static void proxy_lease_begin(struct proxy *p)
{
	if (p->lease_late_ms) proxy_lease_set(p, p->lease_late_us + p->lease_late_ms * 1000ull);
	p->lease_late_ms = 0;
}

/* --- what the agent says of it, and what stays on the disk --------------------------------- */

void proxy_touch_saved(const struct proxy *p)
{
	if (p->pushed && !p->unsaved[0] && !p->left) topology_file_confirm(&p->config->proxy);
}

enum err proxy_confirm(struct proxy *p, struct err_at *where_out)
{
	bool first = !p->confirmed;
	p->confirmed = true;
	/* The file that we started from may have been the older one, or damaged since. */
	if (p->pushed && first) proxy_save(p);
	else proxy_touch_saved(p);
	const bool was_stale = p->stale;
	if (!was_stale && !p->snapshot->needs_labels) return ERR_NONE;
	p->stale = false;
	enum err e = proxy_publish(p, where_out);
	if (e != ERR_NONE) p->stale = was_stale;
	else
		log_notice("topology %llu is confirmed: serving by it",
			   (unsigned long long)p->topology->version);
	return e;
}

void proxy_save(struct proxy *p)
{
	struct err_at at = { 0 };
	if (p->left) return;
	bool before = p->unsaved[0] != 0;
	enum err e = topology_file_save(&p->config->proxy, p->topology, &p->labelled, &at);
	if (e == ERR_NONE) {
		if (before) log_notice("the topology is saved again");
		p->unsaved[0] = 0;
	} else {
		if (!at.why[0]) snprintf(at.why, sizeof(at.why), "%s", err_text(e));
		snprintf(p->unsaved, sizeof(p->unsaved),
			 "the topology is not saved: %.100s: %.100s", at.where, at.why);
		text_make_valid(p->unsaved);
		if (!before) log_error("%s; it is in force all the same", p->unsaved);
		/* What was kept before is out of date from here on. */
		topology_file_distrust(&p->config->proxy);
		p->save_again_us = clock_now_us() + SAVE_AGAIN_US;
	}
	p->process.unsaved = e != ERR_NONE;
}

static void proxy_on_snapshot_dead(struct proxy *p, struct snapshot *s)
{
	snapshot_free(s);
	if (--p->snapshots_alive > 1 || !p->undrained) return;
	p->undrained = false;
	proxy_lease_begin(p);
	if (p->control) proxy_control_drained(p);
}

/* --- listeners and their pools ------------------------------------------------------------- */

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
	for (uint32_t i = 0; i < p->listeners.count; i++)
		if (p->listeners.by_number[i] && !proxy_leads(p, i)) return false;
	return true;
}

/* Log and keep for `twinringctl status` which listeners have no pool, when that has changed. */
static void proxy_note_no_pool(struct proxy *p)
{
	char text[sizeof(p->no_pool)] = "";
	size_t n = 0;
	const struct snapshot *s = p->snapshot;
	for (uint32_t i = 0; i < s->entry_count && n < sizeof(text); i++) {
		const struct listener *l = p->listeners.by_number[i];
		if (!s->no_pool[i] || !l || !listener_is_first(l)) continue;
		char *addresses = listen_list_text(&l->spec.listen);
		n += (size_t)snprintf(text + n, sizeof(text) - n, "%slistener %s: %s",
				      n ? "; " : "", addresses, s->no_pool[i]);
		free(addresses);
	}
	text_make_valid(text);
	if (strcmp(text, p->no_pool) == 0) return;
	memcpy(p->no_pool, text, sizeof(text));
	if (text[0]) log_error("%s", text);
	else log_notice("each listener has its pool");
}

/* --- ejection ------------------------------------------------------------------------------ */

static void proxy_count_ejection(const struct server_pool *pool, const struct pool_server *server)
{
	/* Only main writes these two, in the slot of worker 0. */
	metric_add(&pool->stats->slots[0].m[POOL_server_ejects], 1);
	metric_set(&server->stats->slots[0].m[SERVER_server_ejected_at], clock_wall_us());
}

/* A server may have several names. */
static void proxy_on_dest(struct proxy *p, uint64_t id, uint32_t worker, bool failing)
{
	bool ejected = false;
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = &p->snapshot->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			const struct pool_server *server = &pool->servers[k];
			if (server->id != id) continue;
			if (!ejections_report(&p->ejections, pool->spec, server->spec->ring_name,
					      worker, failing, clock_now_us()))
				continue;
			proxy_count_ejection(pool, server);
			ejected = true;
		}
	}
	if (ejected) proxy_publish_or_log(p);
}

static const struct pool_server *snapshot_server(const struct snapshot *s, uint64_t id)
{
	for (uint32_t i = 0; i < s->pool_count; i++)
		for (uint32_t k = 0; k < s->pools[i].spec->server_count; k++)
			if (s->pools[i].servers[k].id == id) return &s->pools[i].servers[k];
	return NULL;
}

/* A worker has found a server down or up: tell all workers, for each pool that has this address.
 * They have got the newest snapshot before this mail, so its numbers of destinations are right. */
static void proxy_on_tko(struct proxy *p, uint64_t id, uint32_t why)
{
	const struct snapshot *s = p->snapshot;
	const struct pool_server *found = p->stopped ? NULL : snapshot_server(s, id);
	for (uint32_t i = 0; found && i < s->pool_count; i++) {
		const struct server_pool *pool = &s->pools[i];
		if (pool->spec->tko != TKO_MCROUTER) continue;
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			if (!server_spec_same_address(pool->servers[k].spec, found->spec)) continue;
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
	while (p->shared.spool && !p->stopping && !p->stopped && (b = spool_next(p->shared.spool)))
		mailbox_post(&p->workers[0]->mail, &(struct mail){ .kind = WORKER_REPLAY, .p = b });
}

static void proxy_on_mail(void *owner, const struct mail *m)
{
	struct proxy *p = owner;
	switch ((enum main_mail)m->kind) {
	case MAIN_LABEL:
		if (labels_take(&p->labels, m->p) && !p->stopping && !p->stopped)
			proxy_publish_or_log(p);
		break;
	case MAIN_LABELS_TOLD:
	case MAIN_ADOPTED: /* proxy_run() or the control socket waits for it */ break;
	case MAIN_SNAPSHOT_DEAD: proxy_on_snapshot_dead(p, m->p); break;
	case MAIN_DEST:
		proxy_on_dest(p, m->id, (uint32_t)m->fd, m->number != 0);
		if (p->control) proxy_control_health(p);
		break;
	case MAIN_TKO: proxy_on_tko(p, m->id, m->number); break;
	case MAIN_DRAINED:
		if (++p->drained_workers == p->worker_count) proxy_stop_workers(p);
		break;
	case MAIN_MOVED: takeover_client(p, m->p); break;
	case MAIN_REPLAYED:
		spool_finished(m->p);
		proxy_replay(p);
		break;
	}
}

static void proxy_on_second(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct proxy *p = owner;
	if (ejections_expire(&p->ejections, clock_now_us())) proxy_publish_or_log(p);
	if (p->process.ready) proxy_note_no_pool(p);
	if (p->unsaved[0] && clock_now_us() >= p->save_again_us) proxy_save(p);
	if (p->control) proxy_control_restore_files(p);
	proxy_replay(p);
	if (p->shared.history && p->snapshot) client_sample_mcrouter_stats(&p->shared, p->snapshot);
	log_flush();
	if (p->control && clock_now_us() - p->health_told_us >= SECOND_US) proxy_control_health(p);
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
	listeners_close(&p->listeners);
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail, &(struct mail){ .kind = WORKER_DRAIN });
	io_timer_set(&p->deadline, p->config->proxy.shutdown_timeout_ms * 1000ull);
}

/* --- signals ------------------------------------------------------------------------------- */

static void proxy_on_signal(int fd, short what, void *owner)
{
	(void)what;
	struct proxy *p = owner;
	struct signalfd_siginfo info;
	struct err_at at = { 0 };
	if (read(fd, &info, sizeof(info)) != sizeof(info)) return;
	log_notice("SIG%s from process %u", sigabbrev_np((int)info.ssi_signo), info.ssi_pid);
	switch (info.ssi_signo) {
	case SIGHUP: /* nutcracker reopens its log; so do we, and read the configuration again */
		log_reopen();
		proxy_reload(p, &at);
		break;
	case SIGUSR1: log_reopen(); break;
	case SIGUSR2:
		if (takeover_begin(p, &at) != ERR_NONE) log_error("%s: %s", at.where, at.why);
		break;
	case SIGTTIN: log_notice("log level is %d", log_level_add(1)); break;
	case SIGTTOU: log_notice("log level is %d", log_level_add(-1)); break;
	case SIGTERM:
	case SIGINT: proxy_drain(p); break;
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
	io_watch_set(&p->signals, IO_READ);
	return true;
}

/* --- life ---------------------------------------------------------------------------------- */

/* A name has another address now: the server needs new connections. */
static void proxy_on_address(void *ctx)
{
	struct proxy *p = ctx;
	if (p->snapshot && !p->stopping) proxy_publish_or_log(p);
}

static enum err proxy_start_workers(struct proxy *p)
{
	uint32_t n = p->config->proxy.threads;
	p->stats = stats_new(n);
	p->workers = calloc(n, sizeof(*p->workers));
	p->shared = (struct worker_shared){ .threads = n,
					    .workers = p->workers,
					    .stats = p->stats,
					    .main = &p->mail,
					    .started_us = p->process.started_us,
					    .client_name = p->client_name };
	if (p->options->is_mcrouter) p->shared.history = mcrouter_history_new(clock_now_us());
	const char *spool = p->config->proxy.spool;
	p->shared.spool = spool ? spool_open(spool, p->config->proxy.spool_format, n) : NULL;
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
	if (p->succeeds && !p->stopping) out->ready = true; /* the old process serves until we do */
}

static enum err proxy_start_servers(struct proxy *p, struct err_at *where_out)
{
	const struct proxy_spec *spec = &p->config->proxy;
	p->exporter =
	    exporter_new(io_loop_base(&p->loop), p->stats, proxy_status, proxy_describe, p);
	enum err e = proxy_export(p, where_out);
	if (e == ERR_NONE && spec->control) e = proxy_control_start(p, spec->control, where_out);
	return e;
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

/* Load the topology that the agent sent last, so that the proxy need not wait for the agent. If it
 * is too old, caches are not served by it: the cluster may have changed without this host. A store
 * is served at any age if the labels of its servers confirm the ring. */
static bool proxy_take_saved(struct proxy *p)
{
	uint64_t age_s, max_ms = p->config->proxy.saved_max_age_ms;
	p->topology = topology_file_load(&p->config->proxy, &p->labelled, &age_s);
	p->pushed = p->topology != NULL;
	if (!p->pushed) return false;
	p->stale = max_ms > 0 && age_s * 1000 > max_ms;
	log_notice("starting with the saved topology, version %llu, confirmed %llu s ago",
		   (unsigned long long)p->topology->version, (unsigned long long)age_s);
	if (p->stale)
		log_warn("the saved topology is older than saved_max_age_ms: until the agent "
			 "confirms it, only stores whose servers' labels match it are served");
	return true;
}

enum err proxy_init(struct proxy *p, const struct options *o, struct config *config,
		    struct err_at *where_out)
{
	*p = (struct proxy){ .options = o, .config = config, .signal_fd = -1 };
	p->process = (struct stats_process){ .started_us = clock_wall_us(),
					     .config_file = o->config_file,
					     .config_ok = true,
					     .nutcracker = o->nutcracker,
					     .config_at_us = clock_wall_us() };
	proxy_name_process(p);
	LIST_INIT(&p->ejections.list);
	LIST_INIT(&p->labels.list);
	p->identities = identities_new();
	if (!proxy_take_saved(p)) p->topology = topology_copy(config->topology);
	if (!p->identities || !p->topology || !io_loop_init(&p->loop) || !proxy_init_signals(p) ||
	    !mailbox_init(&p->mail, &p->loop, proxy_on_mail, p))
		return ERR_NOMEM;
	io_timer_init(&p->second, &p->loop, proxy_on_second, p);
	io_timer_init(&p->deadline, &p->loop, proxy_on_deadline, p);
	p->addresses =
	    addresses_new(&p->loop, config->proxy.resolve_interval_ms, proxy_on_address, p);
	enum err e = p->addresses ? proxy_start_workers(p) : ERR_NOMEM;
	if (e != ERR_NONE) return e;
	p->ejections.worker_count = p->worker_count;
	listeners_init(&p->listeners, &p->loop, &p->shared, p->workers, p->worker_count);
	p->listeners.on_refused = proxy_on_refused;
	p->listeners.ctx = p;
	e = listeners_open(&p->listeners, config, where_out);
	if (e == ERR_NONE) e = proxy_start_servers(p, where_out);
	if (e != ERR_NONE) return e;
	addresses_want(p->addresses, p->topology);
	addresses_wait(p->addresses, FIRST_ANSWERS_MS);
	return proxy_publish(p, where_out);
}

bool proxy_all_adopted(const struct proxy *p)
{
	for (uint32_t i = 0; i < p->worker_count; i++)
		if (__atomic_load_n(&p->workers[i]->adopted_serial, __ATOMIC_ACQUIRE) <
		    p->snapshot->serial)
			return false;
	return true;
}

/* The agent has not confirmed the topology yet: ask all servers of Redis pools for their labels
 * first, but wait only for a limited time. */
static bool proxy_has_asked(const struct proxy *p, uint64_t since_us)
{
	if (p->confirmed || clock_now_us() - since_us >= LABELS_WAIT_US) return true;
	return __atomic_load_n(&p->workers[0]->core.servers.labels_awaited, __ATOMIC_ACQUIRE) == 0;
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
	       (!proxy_knows_pools(p) || !proxy_all_adopted(p) || !proxy_has_asked(p, since_us))) {
		io_loop_turn(&p->loop);
		if (!proxy_knows_pools(p) && clock_now_us() - since_us >= AGENT_WAIT_US)
			listeners_start(&p->listeners);
	}
	if (p->succeeds) takeover_await_agent(p);
	proxy_start_listeners(p);
	if (p->stopped) return;
	proxy_note_no_pool(p);
	p->process.ready = true;
	p->files = config_files_new(p);
	daemon_notify("READY=1");
	ready(p, ctx);
	while (!p->stopped) io_loop_turn(&p->loop);
}

void proxy_fini(struct proxy *p)
{
	takeover_end(p);
	config_files_free(&p->files);
	if (p->worker_count) listeners_fini(&p->listeners);
	if (p->control) proxy_control_stop(p);
	exporter_free(&p->exporter);
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail, &(struct mail){ .kind = WORKER_STOP });
	workers_join(p->workers, p->worker_count);
	if (p->snapshot) snapshot_unref(p->snapshot);
	mailbox_fini(&p->mail); /* frees the last snapshots */
	addresses_free(&p->addresses);
	io_timer_stop(&p->second);
	io_timer_stop(&p->deadline);
	io_watch_stop(&p->signals);
	if (p->signal_fd >= 0) close(p->signal_fd);
	ejections_fini(&p->ejections);
	labels_clear(&p->labels);
	labelled_fini(&p->labelled);
	spool_free(&p->shared.spool);
	mcrouter_history_free(&p->shared.history);
	identities_free(&p->identities);
	topology_free(&p->topology);
	stats_free(&p->stats);
	config_free(&p->config);
	free(p->workers);
	free(p->shared.listener_clients);
	io_loop_fini(&p->loop);
}

/* NULL: nothing is kept. The caller frees it. */
static char *topology_file_path(const struct proxy_spec *spec)
{
	char *path = NULL;
	if (spec->saved_topology) return strdup(spec->saved_topology);
	if (spec->control && asprintf(&path, "%s.topology", spec->control) < 0) return NULL;
	return path;
}

/* ERR_NONE also when none is to be kept. */
static enum err topology_file_save(const struct proxy_spec *spec, const struct topology *t,
				   struct labelled *labelled, struct err_at *where_out)
{
	char *path = topology_file_path(spec);
	if (!path) return ERR_NONE;
	json_t *doc = topology_to_json(t);
	struct scratch text = { 0 };
	/* Not sorted: the order of a PrefixRoute's routes says whose answer counts. */
	if (doc) json_text_write(doc, JSON_COMPACT, &text);
	enum err e = doc ? saved_write(path, scratch_slice(&text), where_out) : ERR_NOMEM;
	if (e == ERR_NONE) e = labelled_save(labelled, path, where_out);
	scratch_fini(&text);
	json_decref(doc);
	free(path);
	return e;
}

/* What was saved is not current, and could not be replaced: at the next start it counts as too old
 * (saved_max_age_ms). */
static void topology_file_distrust(const struct proxy_spec *spec)
{
	char *path = topology_file_path(spec);
	if (path) saved_distrust(path);
	free(path);
}

/* What was saved last is current. */
static void topology_file_confirm(const struct proxy_spec *spec)
{
	char *path = topology_file_path(spec);
	if (path) saved_touch(path);
	free(path);
}

static struct topology *topology_file_read(const char *path, enum saved_generation g,
					   uint64_t *age_s_out)
{
	struct scratch body = { 0 };
	struct err_at at = { 0 };
	struct topology *t = NULL;
	json_error_t ignored;
	enum err e = saved_read(path, g, &body, age_s_out, &at);
	if (e == ERR_NONE) {
		json_t *doc =
		    json_text_read(scratch_slice(&body), JSON_REJECT_DUPLICATES, &ignored);
		snprintf(at.why, sizeof(at.why), "it is no JSON");
		if (doc) e = topology_from_json(doc, &t, &at);
		else e = ERR_INVALID;
		json_decref(doc);
	}
	if (e != ERR_NONE && e != ERR_UNKNOWN_NAME)
		log_warn("saved topology%s: %s: %s", g == SAVED_BEFORE ? ", the one before" : "",
			 at.where, at.why);
	scratch_fini(&body);
	return t;
}

/* Returns <0, 0 or >0, by (epoch, step, version), which only grows within one lineage. */
static int topology_file_compare(const struct topology *a, const struct topology *b)
{
	uint64_t x[] = { a->epoch, a->step, a->version }, y[] = { b->epoch, b->step, b->version };
	for (size_t i = 0; i < sizeof(x) / sizeof(x[0]); i++)
		if (x[i] != y[i]) return x[i] < y[i] ? -1 : 1;
	return 0;
}

static bool same_lineage(const struct topology *a, const struct topology *b)
{
	return strcmp(a->lineage ? a->lineage : "", b->lineage ? b->lineage : "") == 0;
}

/* NULL: there is no usable one. Problems are logged. */
static struct topology *topology_file_load(const struct proxy_spec *spec, struct labelled *labelled,
					   uint64_t *age_s_out)
{
	uint64_t old_age_s = 0;
	char *path = topology_file_path(spec);
	*age_s_out = 0;
	if (!path) return NULL;
	struct topology *t = topology_file_read(path, SAVED_NEWEST, age_s_out);
	struct topology *old = topology_file_read(path, SAVED_BEFORE, &old_age_s);
	bool back = t && old && same_lineage(t, old) && topology_file_compare(t, old) < 0;
	if (back) log_warn("saved topology: %s: older than the one before", path);
	if (old && (!t || back)) {
		topology_free(&t);
		t = old;
		old = NULL;
		*age_s_out = old_age_s;
	}
	topology_free(&old);
	labelled_load(labelled, path);
	free(path);
	return t;
}

enum { GATHER_US = 20000 }; /* changes that come together make one new snapshot */

struct address {
	char *key;	 /* "host\nport" */
	uint32_t id;	 /* the resolver's */
	uint64_t wanted; /* the round in which a topology last named it */
	UT_hash_handle hh;
};

struct addresses {
	struct io_loop *loop;
	struct resolver *resolver;
	struct address *by_key;
	uint64_t round;
	struct io_timer gather;
	void (*on_change)(void *ctx);
	void *ctx;
};

static void addresses_on_gathered(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct addresses *a = owner;
	a->on_change(a->ctx);
}

static void addresses_on_change(void *ctx, uint32_t id, const struct net_addr *addr)
{
	struct addresses *a = ctx;
	char name[NET_NAME_MAX];
	net_addr_name(addr, name);
	log_notice("server name %u has the address %s", id, name);
	if (!io_timer_armed(&a->gather)) io_timer_set(&a->gather, GATHER_US);
}

/* Names are looked up again every refresh_ms. `on_change` is called soon after addresses have
 * changed, once for many changes. */
static struct addresses *addresses_new(struct io_loop *l, uint32_t refresh_ms,
				       void (*on_change)(void *ctx), void *ctx)
{
	struct addresses *a = calloc(1, sizeof(*a));
	if (!a) return NULL;
	*a = (struct addresses){ .loop = l, .on_change = on_change, .ctx = ctx };
	io_timer_init(&a->gather, l, addresses_on_gathered, a);
	struct resolver_config config = { .on_change = addresses_on_change, .ctx = a };
	config.refresh_ms = refresh_ms;
	if (refresh_ms < RESOLVER_RETRY_MS) config.retry_ms = refresh_ms;
	a->resolver = resolver_new(io_loop_base(l), &config);
	if (a->resolver) return a;
	free(a);
	return NULL;
}

static struct address *addresses_find(const struct addresses *a, const char *host, uint16_t port)
{
	char key[600];
	int n = snprintf(key, sizeof(key), "%.500s\n%u", host, port);
	struct address *found;
	HASH_FIND(hh, a->by_key, key, (size_t)n, found);
	return found;
}

static struct address *addresses_add(struct addresses *a, const char *host, uint16_t port)
{
	struct address *n = calloc(1, sizeof(*n));
	if (!n || asprintf(&n->key, "%.500s\n%u", host, port) < 0) abort();
	n->id = resolver_watch(a->resolver, host, port);
	HASH_ADD_KEYPTR(hh, a->by_key, n->key, strlen(n->key), n);
	return n;
}

static void addresses_drop(struct addresses *a, struct address *gone)
{
	HASH_DEL(a->by_key, gone);
	resolver_unwatch(a->resolver, gone->id);
	free(gone->key);
	free(gone);
}

static void addresses_want_pool(struct addresses *a, const struct pool_spec *pool)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		struct address *x = addresses_find(a, s->endpoint.host, s->endpoint.port);
		if (!x) x = addresses_add(a, s->endpoint.host, s->endpoint.port);
		x->wanted = a->round;
		give_way_each(64, i);
	}
}

/* Watch all servers of `t`, and none that it does not name. */
static void addresses_want(struct addresses *a, const struct topology *t)
{
	a->round++;
	for (uint32_t p = 0; p < t->pool_count; p++) {
		const struct pool_spec *pool = &t->pools[p];
		addresses_want_pool(a, pool);
		if (pool->transition) addresses_want_pool(a, pool->transition->next);
	}
	struct address *x, *next;
	HASH_ITER (hh, a->by_key, x, next) {
		if (x->wanted != a->round) addresses_drop(a, x);
	}
}

/* *addr_out->len 0: not known, yet or at all. */
static void addresses_lookup(const struct addresses *a, const char *host, uint16_t port,
			     struct net_addr *addr_out)
{
	const struct address *x = addresses_find(a, host, port);
	const struct net_addr *addr = x ? resolver_addr(a->resolver, x->id) : NULL;
	*addr_out = addr ? *addr : (struct net_addr){ 0 };
}

static bool addresses_known(const struct addresses *a)
{
	for (const struct address *x = a->by_key; x; x = x->hh.next)
		if (!resolver_addr(a->resolver, x->id)) return false;
	return true;
}

static void addresses_on_timeout(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	*(bool *)owner = true;
}

/* Run the loop until every name is known, but not longer than `ms`. */
static void addresses_wait(struct addresses *a, uint32_t ms)
{
	bool late = false;
	struct io_timer timeout;
	io_timer_init(&timeout, a->loop, addresses_on_timeout, &late);
	io_timer_set(&timeout, ms * 1000ull);
	while (!late && !addresses_known(a)) io_loop_turn(a->loop);
	io_timer_stop(&timeout);
	if (late) log_warn("not all server names resolve; serving without those that do not");
}

/* Sets *a to NULL; NULL is a no-op. */
static void addresses_free(struct addresses **a)
{
	if (!*a) return;
	struct address *x, *next;
	HASH_ITER (hh, (*a)->by_key, x, next) {
		addresses_drop(*a, x);
	}
	io_timer_stop(&(*a)->gather);
	resolver_free(&(*a)->resolver);
	free(*a);
	*a = NULL;
}

#include "proxy/worker/worker.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/prctl.h>

#include "common/base/crash.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/tls.h"
#include "common/proto/redis/resp_learnt.h"
#include "proxy/core/sample.h"
#include "proxy/core/trace.h"
#include "proxy/memcached/meta.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/catalogs.h"
#include "proxy/redis/clients/client_commands.h"
#include "proxy/redis/clients/database_fence.h"
#include "proxy/redis/clients/pause.h"
#include "proxy/redis/clients/monitor.h"
#include "proxy/redis/hello.h"
#include "proxy/redis/slots_wait.h"
#include "proxy/redis/tracking/redirect.h"
#include "proxy/redis/tracking/tracking.h"
#include "proxy/redis/transaction/own_lanes.h"
#include "proxy/redis/pubsub/pubsub.h"
#include "proxy/redis/blocking/put_back.h"
#include "proxy/redis/reply.h"
#include "proxy/redis/clients/select.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/routes/gutter/gutter_gate.h"
#include "proxy/routes/heal/healers.h"
#include "proxy/routes/moving/flow.h"
#include "proxy/routes/moving/foreign_leases.h"
#include "proxy/routes/moving/new_scripts.h"
#include "proxy/routes/moving/imports.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/types/latency.h"
#include "proxy/retry/intake.h"
#include "proxy/retry/queue.h"
#include "proxy/server/conn/conn.h"
#include "proxy/server/conn/conn_sweep.h"
#include "proxy/retry/replica_readers.h"
#include "proxy/server/site_link.h"
#include "proxy/session/client_state.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"
#include "proxy/spool/spool.h"
#include "proxy/worker/client.h"
#include "proxy/worker/failover_clients.h"
#include "proxy/worker/handover.h"
#include "proxy/worker/healing.h"
#include "proxy/worker/login.h"
#include "proxy/worker/memory.h"
#include "proxy/worker/own_store.h"
#include "proxy/worker/views.h"
#include "proxy/worker/store_pipe.h"

enum {
	SECOND_US = 1000000,
	CLIENTS_PER_SLAB = 64,
};

/* --- snapshots ----------------------------------------------------------------------------- */

/* Clients of a listener that now leads to another pool are counted there. */
static void worker_move_gauges(struct worker *w, const struct snapshot *from,
			       const struct snapshot *to)
{
	for (uint32_t i = 0; i < ENTRIES_MAX; i++) {
		uint32_t n = w->entry_clients[i];
		if (n == 0) continue;
		const struct route *a = i < from->entry_count ? from->entries[i] : NULL;
		const struct route *b = i < to->entry_count ? to->entries[i] : NULL;
		struct stats_pool *was = a ? a->pool->stats : NULL, *is = b ? b->pool->stats : NULL;
		if (was == is) continue;
		if (was) metric_sub(&was->slots[w->core.index].m[POOL_client_connections], n);
		if (is) metric_add(&is->slots[w->core.index].m[POOL_client_connections], n);
	}
}

/* SELECT has led some clients to another pool, which may have another listener now, or none. */
static void worker_select_again(struct worker *w)
{
	struct client_conn *c, *next;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		if (c->session.database != 0 && !client_select_again(c)) client_close(c);
		else database_fence_follow(c);
	}
}

static void worker_offer_scripts(struct snapshot_view *view, const struct snapshot *before)
{
	for (uint32_t i = 0; i < view->pool_count; i++)
		if (view->pools[i]->serial > before->serial)
			new_scripts_offer(view, view->pools[i]);
}

/* The keys of an ejected server are held until our requests to it have ended. */
static void worker_give_up_held(const struct snapshot_view *view)
{
	for (uint32_t i = 0; i < view->pool_count; i++) {
		const struct server_pool *pool = view->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			struct dest *d = view->dests[pool->dest_base + k];
			if (pool->servers[k].spec->held && dest_state(d) == DEST_TKO)
				dest_fail_all(d, ERR_TIMEOUT);
		}
	}
}

static void worker_adopt(struct worker *w, struct snapshot *s)
{
	worker_set_codecs(w, s);
	struct snapshot_view *old = w->core.view;
	w->core.view = worker_new_view(w, s);
	if (old) retry_adopt(&w->core, old);
	for (uint16_t i = 0; i < ENTRIES_MAX; i++) {
		const struct route *entry = worker_entry(w, i);
		w->slots[i] = entry ? &entry->pool->stats->slots[w->core.index] : NULL;
	}
	w->core.reply_max = s->limits.reply_max_bytes;
	core_limit_buffers(&w->core, s->limits.memory_max_bytes);
	metric_add(&w->core.stats->m[WORKER_snapshots], 1);
	w->core.inspection.slow_us = s->limits.slow_ms ? s->limits.slow_ms * 1000ull : UINT64_MAX;
	local_caches_adopt(&w->caches, w->core.view, s->serial);
	healing_adopt(w);
	if (old) {
		worker_move_gauges(w, old->snapshot, s);
		clients_stay_users(w, old->snapshot);
		worker_select_again(w);
		tracking_adopt(w);
		trackers_adopt(&w->trackers, w->core.view);
		flows_adopt(&w->core);
		pubsub_adopt(w, old);
		failover_clients_close(w, old);
		waits_adopt(w);
		guards_adopt(w);
		slots_waits_adopt(w);
		view_depose_old_instances(old, s);
		worker_give_up_held(w->core.view);
		if (w->core.index == 0) worker_offer_scripts(w->core.view, old->snapshot);
		view_unref(old);
	}
	w->squeeze_after_s = 3; /* before the main thread gives free memory back */
	__atomic_store_n(&w->adopted_serial, s->serial, __ATOMIC_RELEASE);
	mailbox_post(w->shared->main, &(struct mail){ .kind = MAIN_ADOPTED });
}

/* --- mail ---------------------------------------------------------------------------------- */

static void worker_drain(struct worker *w, bool leaving, uint32_t timeout_ms)
{
	struct client_conn *c, *next;
	w->draining = true;
	w->leaving = leaving;
	heal_on_drain(&w->core, timeout_ms);
	for (c = leaving ? NULL : LIST_FIRST(&w->clients); c; c = next) {
		next = LIST_NEXT(c, all);
		client_finish(c);
		next = client_or_first(w, next);
	}
}

/* Once: main counts the workers that say so. */
static void worker_tell_drained(struct worker *w)
{
	if (w->drained || w->waits.takes > 0 || w->core.retry.entry_count > 0 ||
	    __atomic_load_n(&w->client_count, __ATOMIC_RELAXED) > 0 || conns_have_async(&w->core) ||
	    site_links_hold_writes(&w->core) || heal_has_hints(&w->core))
		return;
	w->drained = true;
	mailbox_post(w->shared->main, &(struct mail){ .kind = MAIN_DRAINED, .id = w->core.index });
}

/* A client that was posted to this worker while it stopped. */
static void worker_refuse(struct worker *w, const struct mail *m)
{
	struct moved_client *moved = m->p;
	if (moved) moved_client_free(&moved);
	else io_close(m->fd);
	__atomic_sub_fetch(&w->shared->listener_clients[m->number], 1, __ATOMIC_RELAXED);
	__atomic_sub_fetch(&w->client_count, 1, __ATOMIC_RELAXED);
}

static void worker_close_idle(struct worker *w, uint64_t server_id)
{
	uint32_t i = 0;
	for (struct dest *d; w->core.view && (d = view_next_dest(w->core.view, &i));)
		if (d->id == server_id) dest_doubt_idle(d);
}

static void worker_on_mail(void *owner, const struct mail *m)
{
	struct worker *w = owner;
	switch ((enum worker_mail)m->kind) {
	case WORKER_CLIENT:
		if (w->stopping) worker_refuse(w, m);
		else client_new(w, m->fd, (uint16_t)m->number);
		break;
	case WORKER_MOVED:
		if (w->stopping) worker_refuse(w, m);
		else client_arrive(w, m->p);
		break;
	case WORKER_SNAPSHOT:
		if (w->stopping) snapshot_unref(m->p);
		else worker_adopt(w, m->p);
		break;
	case WORKER_TRACE: trace_set(&w->core, m->p); break;
	case WORKER_TOUR: worker_on_tour(w, m->p); break;
	case WORKER_MONITOR: monitors_on_line(w, m->p); break;
	case WORKER_REDIRECT: redirect_on_mail(w, m->p); break;
	case WORKER_DRAIN: worker_drain(w, false, m->number); break;
	case WORKER_LEAVE: worker_drain(w, true, m->number); break;
	case WORKER_REPLAY:
		if (!w->stopping) healing_replay(w, m->p);
		break;
	case WORKER_PUT_BACK:
		put_backs_adopt(w, m->p);
		json_decref(m->p);
		break;
	case WORKER_TKO:
		if (!w->stopping) dest_on_news(w->core.view->dests[m->id], (enum err)m->number);
		break;
	case WORKER_DEAD_CONN:
		if (!w->stopping) worker_close_idle(w, m->id);
		break;
	case WORKER_LOOKED_UP:
		if (!w->stopping) conns_on_lookup(&w->core);
		break;
	case WORKER_STOP: w->stopping = true; break;
	}
}

/* --- the loop ------------------------------------------------------------------------------ */

static void worker_on_second(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct worker *w = owner;
	const struct trace *trace = w->core.inspection.trace;
	if (trace && core_now(&w->core) >= trace->until_us) trace_set(&w->core, NULL);
	uint32_t now_s = (uint32_t)(core_now(&w->core) / SECOND_US);
	struct client_conn *c, *next;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		client_check(c, now_s);
	}
	dests_on_second(&w->core);
	own_store_probe(w);
	for (uint32_t i = 0; i < ENTRIES_MAX; i++) w->large_bits[i] -= w->large_bits[i] > 0;
	w->wrong_passwords -= w->wrong_passwords > 0;
	samples_on_second(&w->core);
	replica_readers_sweep(&w->core);
	local_caches_on_second(&w->caches);
	imports_trim(&w->core);
	own_lanes_trim(w, now_s);
	learnt_forget_unknown(w->core.parser.learnt);
	catalogs_on_second(w);
	buf_pool_trim(&w->core.bufs);
	if (w->squeeze_after_s > 0 && --w->squeeze_after_s == 0) buf_pool_squeeze(&w->core.bufs);
	freelist_trim(&w->core.requests);
	parser_trim(&w->core.parser);
	scratch_trim(&w->core.text, BUF_READ);
	io_timer_set(&w->second, SECOND_US);
}

/* Clients are flushed at the end of the turn: there is nothing to do but to have a turn. */
static void worker_on_cork_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	(void)owner;
}

static void worker_moderate(struct worker *w, uint32_t in_flight_before)
{
	/* Without a snapshot nothing is in flight. */
	if (!w->core.view || w->core.turn.left_some) return;
	uint32_t clients = __atomic_load_n(&w->client_count, __ATOMIC_RELAXED);
	const uint32_t in_flight = w->core.conns.in_flight, replies = w->core.turn.replies;
	const uint32_t requests = MAX(in_flight + replies, in_flight_before) - in_flight_before;
	uint32_t us = moderate_pause_us(worker_limits(w)->moderation_us, in_flight, clients,
					requests + replies);
	if (us == 0) return;
	metric_add(&w->core.stats->m[WORKER_moderated], 1);
	clock_sleep_us(us);
}

/* Clients that are freed now may still be among those whose replies wait a moment. */
static void worker_forget_dead(struct worker *w)
{
	for (struct client_conn **at = &w->output.corked; *at;)
		if ((*at)->flags & CLIENT_DEAD) *at = (*at)->dirty_next;
		else at = &(*at)->dirty_next;
}

/* A client that can be read again makes requests, a failure may send one elsewhere, and sending may
 * fail: until all is quiet. Clients come first. Their replies are older, and a server that is woken
 * just before the pause answers while the worker sleeps anyway. */
static void worker_end_turn(struct worker *w)
{
	struct core *core = &w->core;
	do {
		requests_tell_deferred(core);
		if (core->flows.ready) flows_run(core);
		if (w->tracking) tracking_end_turn(w);
		clients_flush(w);
		conns_flush(core);
		if (core->conns.dirty_links) report_links_flush(core);
	} while (core->deferred.first || core->conns.dirty || w->output.dirty ||
		 core->flows.ready || core->conns.dirty_links);
	if (core->garbage) {
		worker_forget_dead(w);
		core_free_garbage(core);
	}
	metric_set(&core->stats->m[WORKER_buffer_bytes], core->bufs.bytes);
	metric_set(&core->stats->m[WORKER_requests_live], core->requests.live);
}

void worker_turn(struct worker *w)
{
	const uint32_t in_flight_before = w->core.conns.in_flight;
	w->core.now_taken = false;
	w->core.turn.replies = 0;
	w->core.turn.left_some = false;
	w->core.turn.large_bytes = 0;
	io_loop_turn(&w->core.loop);
	worker_end_turn(w);
	if (w->leaving) clients_leave(w);
	if (w->draining) worker_tell_drained(w);
	metric_add(&w->core.stats->m[WORKER_ticks], 1);
	worker_moderate(w, in_flight_before);
}

void worker_close(struct worker *w)
{
	struct client_conn *c, *next;
	w->stopping = true;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		client_close(c);
	}
	local_caches_close(&w->caches);
	tracking_close(w);
	trackers_close(&w->trackers);
	/* Requests that nobody awaits any more keep views, and views keep destinations. */
	worker_end_turn(w);
	heal_stop(&w->core);
	retry_queues_close(&w->core);
	requests_tell_deferred(&w->core); /* stray pops need the view */
	pubsub_close(w);
	latency_close(&w->core);
	flows_close(&w->core);
	conns_close(&w->core);
	site_links_close(&w->core);
	if (w->core.view) view_close(w->core.view);
	w->core.view = NULL;
	worker_end_turn(w);
	waits_close(w); /* after the last answers */
	heal_free(&w->core);
	spool_end_worker(&w->core);
}

static void *worker_main(void *arg)
{
	struct worker *w = arg;
	crash_prepare_thread();
	char name[24]; /* for `top -H` and the like */
	snprintf(name, sizeof(name), "worker-%u", w->core.index);
	prctl(PR_SET_NAME, name);
	prctl(PR_SET_TIMERSLACK, 1); /* ns; the default of 50 us would swamp the pause */
	while (!w->stopping) worker_turn(w);
	worker_close(w);
	tls_thread_end();
	return NULL;
}

/* --- life ---------------------------------------------------------------------------------- */

struct worker *worker_new(struct worker_shared *shared, uint32_t index)
{
	struct worker *w = calloc(1, sizeof(*w));
	if (!w) return NULL;
	w->shared = shared;
	w->hooks = &client_hooks;
	w->next_client_id = 1;
	LIST_INIT(&w->clients);
	LIST_INIT(&w->pauses.list);
	/* An idle client may cost 300 bytes, with its share of the slab's unused end. */
	static_assert(sizeof(struct client_conn) <= 288);
	freelist_init_slab(&w->client_pool, sizeof(struct client_conn), CLIENTS_PER_SLAB);
	if (!core_init(&w->core, index, stats_worker(shared->stats, index)) ||
	    !mailbox_init(&w->mail, &w->core.loop, worker_on_mail, w)) {
		core_fini(&w->core);
		free(w);
		return NULL;
	}
	w->core.parser.learnt = learnt_new();
	requests_init(&w->core);
	conns_init(&w->core, &dest_conn_events);
	w->core.main = shared->main;
	w->core.limit.peers = stats_worker(shared->stats, 0);
	w->core.limit.peer_count = shared->threads;
	w->core.client_name = shared->client_name;
	w->core.spool = shared->spool;
	w->core.scripts = stats_scripts(shared->stats);
	w->core.lease_until_us = &shared->lease_until_us;
	w->core.attended_until_us = &shared->attended_until_us;
	w->core.servers.on_meta = meta_on_change;
	w->core.retry.hooks = &retry_hooks;
	w->core.retry.on_stray_pop = put_back_stray;
	w->trackers.guard_caches = true;
	w->caches = (struct local_caches){ .trackers = &w->trackers,
					   .progress = &shared->snapshots,
					   .threads = shared->threads,
					   .is_watching = client_is_watching };
	w->core.routes.hold_client = client_hold;
	w->core.conns.hold_sender = client_hold_sender;
	w->core.routes.on_empty_value = foreign_leases_answer;
	w->core.routes.gutter = &gutter_hooks;
	io_timer_init(&w->second, &w->core.loop, worker_on_second, w);
	w->output.dirty_tail = &w->output.dirty;
	io_timer_init(&w->output.cork_timer, &w->core.loop, worker_on_cork_timer, w);
	io_timer_set(&w->second, SECOND_US);
	shortage_init(w);
	own_lanes_init(w);
	hello_init(w);
	database_fence_init(w);
	return w;
}

void worker_free(struct worker **w)
{
	if (!*w) return;
	own_lanes_fini(*w);
	store_pipes_close(*w);
	mailbox_fini(&(*w)->mail);
	io_timer_stop(&(*w)->second);
	io_timer_stop(&(*w)->hello_timer);
	io_timer_stop(&(*w)->fence_timer);
	io_timer_stop(&(*w)->output.cork_timer);
	shortage_fini(*w);
	pauses_free(*w);
	multi_fini(&(*w)->core);
	free((*w)->core.routes.legs);
	flows_free(&(*w)->core);
	imports_free(&(*w)->core);
	conns_fini(&(*w)->core);
	replica_readers_fini(&(*w)->core);
	trace_set(&(*w)->core, NULL);
	requests_fini(&(*w)->core);
	freelist_fini(&(*w)->client_pool);
	learnt_free(&(*w)->core.parser.learnt);
	catalogs_free(*w);
	core_fini(&(*w)->core);
	free(*w);
	*w = NULL;
}

struct worker *worker_start(struct worker_shared *shared, uint32_t index)
{
	struct worker *w = worker_new(shared, index);
	if (w && io_thread_start(&w->thread, worker_main, w) != 0) worker_free(&w);
	return w;
}

void workers_join(struct worker **workers, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) io_thread_join(workers[i]->thread);
	for (uint32_t i = 0; i < count; i++) worker_free(&workers[i]);
}

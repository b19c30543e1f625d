#include "proxy/worker/worker.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "proxy/spool/spool_send.h"
#include "proxy/worker/client.h"
#include "proxy/server/conn.h"
#include "proxy/core/inbuf.h"
#include "proxy/routes/multi.h"
#include "proxy/redis/pubsub.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/moving/flow.h"
#include "proxy/routes/moving/imports.h"
#include "proxy/routes/tree.h"
#include "proxy/spool/spool.h"

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/tls.h"
#include "common/proto/redis/resp_learnt.h"
#include "proxy/core/sample.h"
#include "proxy/core/trace.h"

enum {
	SECOND_US = 1000000,
	CLIENTS_PER_SLAB = 64,
	/* While memory is short */
	LOOK_US = 10000,
	SILENT_S = 2,	    /* then a client is not about to send or to read */
	HOLDS_MUCH = 65536, /* bytes of replies                              */
	HOLDS_LITTLE = 8192,
	TELL_AGAIN_S = 10,
};

/* --- views --------------------------------------------------------------------------------- */

static void view_on_unused(struct snapshot_view *v)
{
	for (uint32_t i = 0; i < v->dest_count; i++) dest_unref(v->dests[i]);
	snapshot_unref(v->snapshot);
	free(v->dests);
	free(v);
}

struct dest_entry {
	uint64_t id;
	struct dest *dest;
	UT_hash_handle hh;
};

/* The destinations of the view before and of the one being made, by server id, for the time of one
 * adoption. Most servers stay where they were in their lists: only the first that does not has
 * the table filled. */
struct dest_index {
	const struct snapshot_view *old; /* or NULL */
	uint32_t guess;			 /* its place there, if nothing came or went */
	struct snapshot_view *fresh;
	uint32_t fresh_count; /* its destinations so far                */
	struct dest_entry *by_id, *entries;
	uint32_t count;
};

static void dest_index_add(struct dest_index *index, struct dest *d)
{
	struct dest_entry *e;
	HASH_FIND(hh, index->by_id, &d->id, sizeof(d->id), e);
	if (e) return;
	e = &index->entries[index->count++];
	e->id = d->id;
	e->dest = d;
	HASH_ADD(hh, index->by_id, id, sizeof(e->id), e);
}

static void dest_index_fill(struct dest_index *index)
{
	uint32_t old_count = index->old ? index->old->dest_count : 0;
	index->entries = xcalloc(old_count + index->fresh->dest_count, sizeof(*index->entries));
	for (uint32_t i = 0; i < old_count; i++) dest_index_add(index, index->old->dests[i]);
	for (uint32_t i = 0; i < index->fresh_count; i++)
		dest_index_add(index, index->fresh->dests[i]);
}

static struct dest *dest_index_find(struct dest_index *index, uint64_t id)
{
	const struct snapshot_view *old = index->old;
	if (old && index->guess < old->dest_count && old->dests[index->guess]->id == id)
		return old->dests[index->guess++];
	if (!index->entries) dest_index_fill(index);
	struct dest_entry *e;
	HASH_FIND(hh, index->by_id, &id, sizeof(id), e);
	return e ? e->dest : NULL;
}

static void view_add_pool(struct snapshot_view *v, struct dest_index *index,
			  const struct server_pool *pool)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *server = &pool->servers[i];
		index->fresh_count = pool->dest_base + i;
		struct dest *d = dest_index_find(index, server->id);
		if (d) dest_ref(d);
		else dest_index_add(index, d = dest_new(v->core, pool, server));
		/* A pool and what it is to become share servers: the pool itself decides. */
		if (d->pool->snapshot != v->snapshot) dest_update(d, pool, server);
		v->dests[pool->dest_base + i] = d;
		if (pool->asks_first && v->core->index == 0) dest_ask_first(d);
		if (pool->spec->preconnect || pool->in_transition) dest_preconnect(d);
	}
}

static struct snapshot_view *worker_new_view(struct worker *w, struct snapshot *s)
{
	struct snapshot_view *v = calloc(1, sizeof(*v));
	struct dest **dests = calloc(s->dest_count + 1, sizeof(*dests));
	struct dest_index index = { .old = w->core.view, .fresh = v };
	if (!v || !dests) abort();
	*v = (struct snapshot_view){ .snapshot = s,
				     .pools = s->pools,
				     .pool_count = s->topology->pool_count,
				     .dests = dests,
				     .dest_count = s->dest_count,
				     .refs = 1,
				     .on_unused = view_on_unused,
				     .core = &w->core };
	for (uint32_t p = 0; p < s->pool_count; p++) view_add_pool(v, &index, &s->pools[p]);
	HASH_CLEAR(hh, index.by_id);
	free(index.entries);
	return v;
}

/* Clients of a listener that now leads to another pool are counted there. */
static void worker_move_gauges(struct worker *w, const struct snapshot *from,
			       const struct snapshot *to)
{
	for (uint32_t i = 0; i < LISTENERS_MAX; i++) {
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

/* Set `codecs` and `limits` to what the snapshot says. */
static void worker_set_codecs(struct worker *w, const struct snapshot *s)
{
	for (uint32_t i = 0; i < s->entry_count; i++) {
		if (!s->entries[i]) continue;
		struct codec_limits *limits = &w->limits[i];
		w->codecs[i] = s->entries[i]->pool->codec;
		*limits = s->entries[i]->pool->limits;
		/* The first pool of a route speaks for itself only. */
		limits->meta_unsure |= limits->meta_commands && s->trees[i];
		limits->meta_commands &= !limits->meta_unsure;
		if (!s->trees[i]) continue;
		limits->one_server = false;
		limits->keyless_scripts = s->entries[i]->pool->spec->keyless_scripts;
	}
}

/* SELECT has led some clients to another pool, which may have another listener now, or none. */
static void worker_select_again(struct worker *w)
{
	struct client_conn *c, *next;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		if (c->session.database == 0) continue;
		if (client_select(c, c->session.database)) client_close(c);
	}
}

static void worker_adopt(struct worker *w, struct snapshot *s)
{
	worker_set_codecs(w, s);
	struct snapshot_view *old = w->core.view;
	w->core.view = worker_new_view(w, s);
	for (uint16_t i = 0; i < LISTENERS_MAX; i++) {
		const struct route *entry = worker_entry(w, i);
		w->slots[i] = entry ? &entry->pool->stats->slots[w->core.index] : NULL;
	}
	w->core.reply_max = s->limits.reply_max_bytes;
	core_limit_buffers(&w->core, s->limits.memory_max_bytes);
	metric_add(&w->core.stats->m[WORKER_snapshots], 1);
	w->core.inspection.slow_us = s->limits.slow_ms ? s->limits.slow_ms * 1000ull : UINT64_MAX;
	if (old) {
		samples_hand_over(&w->core);
		worker_move_gauges(w, old->snapshot, s);
		clients_stay_users(w, old->snapshot);
		worker_select_again(w);
		flows_adopt(&w->core);
		pubsub_adopt(w);
		guards_break(w);
		view_unref(old);
	}
	__atomic_store_n(&w->adopted_serial, s->serial, __ATOMIC_RELEASE);
	mailbox_post(w->shared->main, &(struct mail){ .kind = MAIN_ADOPTED });
}

/* --- memcached's meta commands --------------------------------------------------------------- */

struct meta_count {
	const struct snapshot_view *view;
	const struct server_pool *last; /* that was asked */
	uint32_t asked;
	const char *lacking; /* a server that does not know them; NULL: none */
};

static void meta_ask_pool(const struct server_pool *pool, struct meta_count *count)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		struct dest *d = count->view->dests[pool->dest_base + i];
		dest_ask_meta(d);
		if (d->meta == DEST_META_ASKED) count->asked++;
		if (d->meta == DEST_META_LACKING) count->lacking = d->server->spec->ring_name;
	}
}

/* Keys may also go to the servers that the pool is changing to, or that stand in for it. */
static void meta_ask_all(const struct server_pool *pool, struct meta_count *count)
{
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL) {
		meta_ask_pool(pool, count);
		if (pool->next) meta_ask_pool(pool->next, count);
	}
}

static void meta_ask_leaf(const struct route *leaf, void *ctx)
{
	struct meta_count *count = ctx;
	if (leaf->pool != count->last) meta_ask_all(leaf->pool, count);
	count->last = leaf->pool;
}

bool meta_find_out(struct worker *w, uint16_t listener)
{
	const struct route *entry = worker_entry(w, listener);
	struct meta_count count = { .view = w->core.view };
	if (entry) meta_ask_all(entry->pool, &count);
	/* A tree of routes has more pools. */
	if (entry && entry != entry->pool->root) entry->type->each(entry, meta_ask_leaf, &count);
	if (count.asked > 0 && !count.lacking) {
		w->meta_waits = true;
		return false;
	}
	if (count.lacking)
		log_notice(
		    "pool %s: meta commands are refused, as server %s is no memcached 1.6.10 "
		    "or later",
		    entry->pool->spec->name, count.lacking);
	w->limits[listener].meta_unsure = false;
	w->limits[listener].meta_commands = !count.lacking;
	return true;
}

void worker_look_at_paused(struct worker *w)
{
	struct client_conn *c;
	LIST_FOREACH (c, &w->clients, all)
		if (c->flags & CLIENT_PAUSED) client_look_again(c);
}

/* For core.servers.on_meta. */
static void meta_on_change(struct core *core)
{
	struct worker *w = worker_of(core);
	if (!w->core.view) return;
	worker_set_codecs(w, w->core.view->snapshot);
	if (!w->meta_waits) return;
	w->meta_waits = false;
	worker_look_at_paused(w);
}

/* --- mail ---------------------------------------------------------------------------------- */

/* The next client to look at; or all once more, as a command of the last one has closed it. */
static struct client_conn *client_or_first(const struct worker *w, struct client_conn *next)
{
	return next && next->flags & CLIENT_DEAD ? LIST_FIRST(&w->clients) : next;
}

static void worker_drain(struct worker *w, bool leaving)
{
	struct client_conn *c, *next;
	w->draining = true;
	w->leaving = leaving;
	for (c = leaving ? NULL : LIST_FIRST(&w->clients); c; c = next) {
		next = LIST_NEXT(c, all);
		client_finish(c);
		next = client_or_first(w, next);
	}
}

/* Once: main counts the workers that say so. */
static void worker_tell_drained(struct worker *w)
{
	if (w->drained || w->takes > 0 || __atomic_load_n(&w->client_count, __ATOMIC_RELAXED) > 0)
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
	case WORKER_DRAIN: worker_drain(w, false); break;
	case WORKER_LEAVE: worker_drain(w, true); break;
	case WORKER_REPLAY:
		if (!w->stopping) spool_send(&w->core, m->p);
		break;
	case WORKER_TKO:
		if (!w->stopping) dest_on_news(w->core.view->dests[m->id], (enum err)m->number);
		break;
	case WORKER_STOP: w->stopping = true; break;
	}
}

/* --- while memory_max is reached ----------------------------------------------------------- */

/* At least so many bytes of its current request are missing; 0: no request has begun. */
static uint64_t client_missing_bytes(const struct client_conn *c)
{
	if (!c->in) return 0;
	size_t need = client_resume(c).need;
	return need > c->in->len ? need - c->in->len : 1;
}

bool client_lacks_memory(const struct client_conn *c)
{
	if (c->flags & CLIENT_GRANTED) return false;
	size_t need = c->in ? client_resume(c).need : 0;
	if (need > INBUF_LARGE)
		return core_is_short(&c->worker->core, inbuf_growth(c->in, need),
				     SHORTAGE_QUARTERS);
	/* Who asks for little, and reads it, does not wait for those who hold much: up to a quarter
	 * more than all may be in use. */
	bool modest = c->in_flight == 0 && c->out.bytes + c->held <= HOLDS_LITTLE;
	return core_is_short(&c->worker->core, 0, modest ? SHORTAGE_ALL + 1 : SHORTAGE_ALL);
}

/* What one check of all clients finds. */
struct look {
	struct worker *w;
	uint32_t now_s;
	uint64_t promised;	      /* bytes still to come of requests that may go on      */
	uint32_t waiting;	      /* clients                                             */
	struct client_conn *shortest; /* of those that wait in a request, the first to end ... */
	uint64_t missing;	      /* ... by so many bytes                                */
	struct client_conn *largest;  /* holds the most replies and does not read            */
	size_t largest_bytes;
};

static bool client_is_silent(const struct client_conn *c, uint32_t now_s)
{
	return now_s >= c->active_s + SILENT_S;
}

/* First round: which clients were allowed to go on, and which do not read their replies. */
static void look_at_holders(struct look *l, struct client_conn *c)
{
	if ((c->flags & CLIENT_GRANTED) && client_is_silent(c, l->now_s))
		c->flags &= (uint8_t)~CLIENT_GRANTED;
	if (c->flags & CLIENT_GRANTED) l->promised += client_missing_bytes(c);
	size_t holds = c->out.bytes + c->held + (c->ahead ? c->ahead->bytes : 0);
	if (!(c->flags & CLIENT_BLOCKED) || holds <= l->largest_bytes ||
	    !client_is_silent(c, l->now_s))
		return;
	l->largest = c;
	l->largest_bytes = holds;
}

static void client_grant(struct look *l, struct client_conn *c, uint64_t missing)
{
	c->flags |= CLIENT_GRANTED;
	c->active_s = l->now_s; /* it could not send */
	l->promised += missing;
	client_look_again(c);
}

/* Second round: which clients can go on now. */
static void look_at_waiting(struct look *l, struct client_conn *c, uint64_t room)
{
	if (!(c->flags & CLIENT_PAUSED)) return;
	if (!client_lacks_memory(c)) {
		client_look_again(c);
		return;
	}
	uint64_t missing = client_missing_bytes(c);
	l->waiting++;
	if (missing == 0) return; /* it has not begun */
	if (l->promised + missing < room) {
		client_grant(l, c, missing);
	} else if (!l->shortest || missing < l->missing) {
		l->shortest = c;
		l->missing = missing;
	}
}

static void look_tell(const struct look *l)
{
	struct worker *w = l->w;
	metric_set(&w->core.stats->m[WORKER_memory_waiting], l->waiting);
	if (l->waiting == 0 || (w->short_told_s && l->now_s < w->short_told_s + TELL_AGAIN_S))
		return;
	w->short_told_s = l->now_s;
	log_warn("memory_max is reached: %u clients of this worker wait to be read", l->waiting);
}

static void shortage_on_look(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct worker *w = owner;
	struct core *core = &w->core;
	struct look l = { .w = w,
			  .now_s = (uint32_t)(core_now(core) / 1000000),
			  .largest_bytes = HOLDS_MUCH };
	uint64_t room = core_buffer_room(core, SHORTAGE_ALL, core->limit.max);
	struct client_conn *c, *next;
	LIST_FOREACH (c, &w->clients, all) look_at_holders(&l, c);
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		look_at_waiting(&l, c, room);
	}
	if (l.shortest && l.promised == 0) client_grant(&l, l.shortest, l.missing);
	if (l.waiting > 0 && room == 0 && l.largest) {
		log_warn("memory_max is reached: client %u, which does not read %zu bytes of "
			 "replies, is closed",
			 l.largest->id, l.largest_bytes);
		client_close(l.largest);
	}
	look_tell(&l);
	if (l.waiting > 0) io_timer_set(&w->short_timer, LOOK_US);
}

void shortage_watch(struct worker *w)
{
	if (w->core.limit.max && !io_timer_armed(&w->short_timer))
		io_timer_set(&w->short_timer, LOOK_US);
}

/* --- clients that go to another process ---------------------------------------------------- */

void moved_client_free(struct moved_client **m)
{
	io_close((*m)->fd);
	session_fini(&(*m)->session);
	free((*m)->user);
	free(*m);
	*m = NULL;
}

/* It has sent a part of a transaction or of a large request, which cannot go to the new process:
 * this one reads the rest. */
static bool client_must_go_on(const struct client_conn *c)
{
	/* SUBSCRIBE, which client_leave() puts in front, cannot be part of a transaction. */
	bool open = c->session.in_transaction && c->session.subscribed;
	return open || c->transaction || c->guard || c->ahead || c->skip > 0 ||
	       (c->in && (c->in->len > MOVED_BYTES_MAX || io_is_filtered(io_watch_fd(&c->watch))));
}

static bool client_can_leave(const struct client_conn *c)
{
	const int busy = CLIENT_CLOSING | CLIENT_LINGER | CLIENT_BLOCKED;
	return !(c->flags & busy) && !(c->holds & HOLD_SUBSCRIBING) &&
	       (!c->last || client_may_stop_waiting(c)) && c->out.bytes == 0 &&
	       !client_must_go_on(c);
}

static void client_leave(struct client_conn *c)
{
	struct scratch bytes = { 0 };
	if (io_is_filtered(io_watch_fd(&c->watch))) {
		client_finish(c); /* its TLS cannot be moved: it connects again */
		return;
	}
	int fd = io_dup(io_watch_fd(&c->watch));
	if (fd < 0) return; /* no descriptor is free: in a later turn */
	/* In front of what it waits for, or messages would have to wait as well. Some that it has
	 * brought from an older process may still be unread. */
	c->session.silent += client_put_subscriptions(c, &bytes);
	if (c->waiter) {
		if (c->session.muted & MUTED_NOW) c->session.muted |= MUTED_NEXT;
		client_stop_waiting(c, &bytes);
	}
	if (c->in) scratch_put(&bytes, c->in->data, c->in->len);
	if (bytes.n > MOVED_BYTES_MAX) { /* too many channels: it has to subscribe again */
		log_notice("client %u closed: its subscriptions are too many to move", c->id);
		scratch_fini(&bytes);
		io_close(fd);
		client_close(c);
		return;
	}
	uint32_t n = (uint32_t)bytes.n;
	struct moved_client *m = xcalloc(1, sizeof(*m) + n);
	m->fd = fd;
	m->listener = c->home;
	m->session = c->session;
	m->user = c->session.user ? xstrdup(redis_user_name(c->session.user)) : NULL;
	m->n = n;
	if (n > 0) memcpy(m->bytes, bytes.p, n);
	scratch_fini(&bytes);
	c->session = (struct session){ 0 };
	mailbox_post(c->worker->shared->main, &(struct mail){ .kind = MAIN_MOVED, .p = m });
	client_close(c);
}

void clients_leave(struct worker *w)
{
	struct client_conn *c, *next;
	for (c = LIST_FIRST(&w->clients); c; c = next) {
		next = LIST_NEXT(c, all);
		if (client_can_leave(c)) client_leave(c);
		else if (!client_must_go_on(c))
			io_watch_set(&c->watch, c->flags & CLIENT_BLOCKED ? IO_WRITE : IO_NONE);
		next = client_or_first(w, next);
	}
}

void client_arrive(struct worker *w, struct moved_client *m)
{
	client_new(w, m->fd, m->listener);
	struct client_conn *c = LIST_FIRST(&w->clients);
	c->session = m->session;
	c->session.user = NULL;
	bool good = !m->user || client_stay_user(c, slice_of(m->user));
	if (!m->user) client_stay_nobody(c);
	free(m->user);
	if (!good || (m->session.database > 0 && client_select(c, m->session.database))) {
		client_close(c); /* its user is gone, or its pool */
		free(m);
		return;
	}
	if (m->n > 0) {
		c->in = buf_get(&w->core.bufs, m->n);
		memcpy(c->in->data, m->bytes, m->n);
		memset(c->in->note, 0, sizeof(c->in->note));
		c->in->len = m->n;
		c->in->since_s = c->active_s;
		/* As if it had waited: it is parsed before more is read. */
		c->flags |= CLIENT_PAUSED;
		io_watch_set(&c->watch, IO_NONE);
		client_look_again(c);
	}
	free(m);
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
	const struct snapshot_view *view = w->core.view;
	for (uint32_t i = 0; view && i < view->dest_count; i++) {
		dest_close_idle(view->dests[i]);
		dest_count_bytes(view->dests[i]);
	}
	for (uint32_t i = 0; i < LISTENERS_MAX; i++) w->large_bits[i] -= w->large_bits[i] > 0;
	w->wrong_passwords -= w->wrong_passwords > 0;
	samples_hand_over(&w->core);
	learnt_forget_unknown(w->core.parser.learnt);
	buf_pool_trim(&w->core.bufs);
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

static void worker_moderate(struct worker *w)
{
	/* Without a snapshot nothing is in flight. */
	if (!w->core.view || w->core.turn.left_some) return;
	uint32_t clients = __atomic_load_n(&w->client_count, __ATOMIC_RELAXED);
	uint32_t us = moderate_pause_us(worker_limits(w)->moderation_us, w->core.conns.in_flight,
					clients, w->core.turn.replies);
	if (us == 0) return;
	metric_add(&w->core.stats->m[WORKER_moderated], 1);
	clock_sleep_us(us);
}

/* Clients that are freed now may still be among those whose replies wait a moment. */
static void worker_forget_dead(struct worker *w)
{
	for (struct client_conn **at = &w->corked; *at;)
		if ((*at)->flags & CLIENT_DEAD) *at = (*at)->dirty_next;
		else at = &(*at)->dirty_next;
}

/* A client that can be read again makes requests, a failure may send one elsewhere, and sending may
 * fail: until all is quiet. */
static void worker_end_turn(struct worker *w)
{
	struct core *core = &w->core;
	do {
		requests_tell_deferred(core);
		conns_flush(core);
		if (core->flows.ready) flows_run(core);
		clients_flush(w);
	} while (core->deferred.first || core->conns.dirty || w->dirty_clients ||
		 core->flows.ready);
	if (core->garbage) {
		worker_forget_dead(w);
		core_free_garbage(core);
	}
	metric_set(&core->stats->m[WORKER_buffer_bytes], core->bufs.bytes);
	metric_set(&core->stats->m[WORKER_requests_live], core->requests.live);
}

void worker_turn(struct worker *w)
{
	w->core.now_taken = false;
	w->core.turn.replies = 0;
	w->core.turn.left_some = false;
	w->core.turn.large_bytes = 0;
	io_loop_turn(&w->core.loop);
	worker_end_turn(w);
	if (w->leaving) clients_leave(w);
	if (w->draining) worker_tell_drained(w);
	metric_add(&w->core.stats->m[WORKER_ticks], 1);
	worker_moderate(w);
}

void worker_close(struct worker *w)
{
	struct client_conn *c, *next;
	w->stopping = true;
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		client_close(c);
	}
	/* Requests that nobody awaits any more keep views, and views keep destinations. */
	worker_end_turn(w);
	pubsub_close(w);
	route_trees_close(&w->core);
	flows_close(&w->core);
	conns_close(&w->core);
	if (w->core.view) view_unref(w->core.view);
	w->core.view = NULL;
	worker_end_turn(w);
	waits_close(w); /* after the last answers */
}

static void *worker_main(void *arg)
{
	struct worker *w = arg;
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
	w->next_client_id = 1;
	LIST_INIT(&w->clients);
	LIST_INIT(&w->pauses);
	freelist_init_slab(&w->client_pool, sizeof(struct client_conn), CLIENTS_PER_SLAB);
	if (!core_init(&w->core, index, stats_worker(shared->stats, index)) ||
	    !mailbox_init(&w->mail, &w->core.loop, worker_on_mail, w)) {
		core_fini(&w->core);
		free(w);
		return NULL;
	}
	w->core.parser.learnt = learnt_new();
	requests_init(&w->core);
	conns_init(&w->core);
	w->core.main = shared->main;
	w->core.limit.peers = stats_worker(shared->stats, 0);
	w->core.limit.peer_count = shared->threads;
	w->core.client_name = shared->client_name;
	w->core.spool = shared->spool;
	w->core.scripts = stats_scripts(shared->stats);
	w->core.lease_until_us = &shared->lease_until_us;
	w->core.servers.on_meta = meta_on_change;
	w->core.routes.hold_client = client_hold;
	io_timer_init(&w->second, &w->core.loop, worker_on_second, w);
	io_timer_init(&w->cork_timer, &w->core.loop, worker_on_cork_timer, w);
	io_timer_set(&w->second, SECOND_US);
	io_timer_init(&w->short_timer, &w->core.loop, shortage_on_look, w);
	return w;
}

void worker_free(struct worker **w)
{
	if (!*w) return;
	mailbox_fini(&(*w)->mail);
	io_timer_stop(&(*w)->second);
	io_timer_stop(&(*w)->cork_timer);
	io_timer_stop(&(*w)->short_timer);
	pauses_free(*w);
	multi_fini(&(*w)->core);
	free((*w)->core.routes.legs);
	flows_free(&(*w)->core);
	imports_free(&(*w)->core);
	conns_fini(&(*w)->core);
	trace_set(&(*w)->core, NULL);
	requests_fini(&(*w)->core);
	freelist_fini(&(*w)->client_pool);
	learnt_free(&(*w)->core.parser.learnt);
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

/* Delivers the invalidations of BCAST. A client has a "gap" while it may miss reports, for example
 * because its link is down. */
#include "proxy/redis/tracking/broadcast.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/clients/select.h"
#include "proxy/redis/tracking/invalidations.h"
#include "proxy/redis/tracking/key_servers.h"
#include "proxy/redis/tracking/own_writes.h"
#include "proxy/redis/tracking/read_keys.h"
#include "proxy/shared/write_stamps.h"

enum {
	LINK_PREFIXES_MAX = 64, /* the server compares every changed key with each prefix */
	/* A client without BCAST listens to all keys after certain scripts (script_reads.h). This
	 * limit keeps it from getting all reports of the server forever. After this many reports
	 * since its last such script, the client stops listening, and is told to invalidate
	 * everything. */
	REPORTS_AFTER_SCRIPT = 10000,
};

struct broadcast {
	struct report_link link; /* must be first */
	struct garbage garbage;
	UT_hash_handle hh;
	uint64_t id; /* twice the server's id, plus 1 for the link with all keys */
	struct key_prefixes prefixes;
	/* The sequence number of the PING that was sent after the latest prefix. Once that PING is
	 * answered, the server has registered all prefixes. */
	uint64_t ready_ping;
	uint64_t replies; /* how many replies the server had sent to all workers at the last tick */
	LIST_HEAD(, listening) listenings;
	struct io_timer tick; /* runs while some client of this link has a gap */
};

/* One client that listens to one link, for one of its databases. */
struct listening {
	LIST_ENTRY(listening) by_link, by_client;
	struct tracking *owner;
	struct broadcast *source;
	struct slice database; /* the database's key prefix; the text is stored after this struct */
	bool has_gap;
	/* 0 for BCAST. If the client listens because of a script, this is the value that
	 * tracking.generation had when the script began. If tracking.generation has risen since,
	 * the client was told to invalidate everything, so its cache does not have the script's
	 * result. */
	uint64_t script_generation;
	uint32_t reports_left;
};

static struct listening *listening_new(struct tracking *t, struct broadcast *b,
				       struct slice database)
{
	struct listening *l = xmalloc(sizeof(*l) + database.n);
	*l = (struct listening){ .owner = t, .source = b };
	l->database = (struct slice){ memcpy(l + 1, database.p, database.n), database.n };
	LIST_INSERT_HEAD(&b->listenings, l, by_link);
	LIST_INSERT_HEAD(&t->listenings, l, by_client);
	return l;
}

static void listening_free(struct listening *l)
{
	LIST_REMOVE(l, by_link);
	LIST_REMOVE(l, by_client);
	free(l);
}

/* --- one link ------------------------------------------------------------------------------ */

static bool is_ready(const struct broadcast *b)
{
	return b->link.is_ready && b->link.pong_count >= b->ready_ping;
}

static void ask_for_prefix(struct broadcast *b, struct slice prefix)
{
	report_link_track(&b->link, RESP_WORDS(SLICE("CLIENT"), SLICE("TRACKING"), SLICE("ON"),
					       SLICE("BCAST"), SLICE("PREFIX"), prefix));
	b->ready_ping = report_link_ping(&b->link);
}

static void on_up(struct report_link *l)
{
	struct broadcast *b = (struct broadcast *)l;
	for (uint32_t i = 0; i < b->prefixes.count; i++) ask_for_prefix(b, b->prefixes.items[i]);
}

/* Invalidates the key in the proxy's local cache. That cache has its own link, where the report of
 * the same change may arrive later. Without this function, a client could get the invalidation,
 * read the key again, and get the stale value from the local cache. If key.p is NULL, any key of
 * the server may have changed. The local cache then serves no value of that server until a PING on
 * the cache's own link proves that all earlier reports have arrived. */
static void outdate_local_cache(const struct broadcast *b, struct slice key)
{
	if (b->link.dest->pool->has_local_cache)
		stamp_change(key.p ? stamp_of_key(stamp_hash(key))
				   : stamp_of_server(b->link.dest->id));
}

static void tell_key(const struct broadcast *b, const struct listening *to, struct slice key)
{
	struct tracking *t = to->owner;
	const struct redis_user *user = t->client->session.user;
	const struct slice selected = t->knows_whole_keys ? SLICE("") : client_prefix(t->client);
	if (!slice_begins(key, to->database) ||
	    (to->database.n < selected.n && slice_begins(key, selected)))
		return;
	const struct slice name = key_behind(key, to->database.n);
	if (!key_prefixes_match(&t->prefixes, name) ||
	    (user && !redis_user_may_use_key(user, name)))
		return;
	/* With NOLOOP, the client is not told of its own write. But a replica's report is always
	 * passed on. After the write, the application may have read the old value from the lagging
	 * replica on another connection, and cached it. */
	const struct server_copy *instance = b->link.dest->server->copy;
	if (!(instance && instance->is_replica) &&
	    own_writes_check(t, &b->link, key, to->database.n))
		return;
	/* A report does not name its database, so the key may be one that the user must not see. */
	if (user && redis_user_databases(user)->is_confined)
		invalidate_all(t, INVALIDATION_REPORTED);
	else invalidate_key(t, name, INVALIDATION_REPORTED);
}

/* Passes a report on to a client that listens because of a script. If key.p is NULL, any key may
 * have changed. */
static void tell_after_script(struct listening *to, struct slice key)
{
	struct tracking *t = to->owner;
	const struct redis_user *user = t->client->session.user;
	const bool may_have_result = to->script_generation == t->generation;
	if (!may_have_result || !key.p || to->reports_left-- == 0) {
		if (may_have_result) read_keys_invalidate_all(t, INVALIDATION_REPORTED);
		listening_free(to);
		return;
	}
	if (!slice_begins(key, to->database)) return;
	const struct slice name = key_behind(key, to->database.n);
	if (!user || redis_user_may_use_key(user, name))
		invalidate_key(t, name, INVALIDATION_REPORTED);
}

static void on_change(struct report_link *l, struct slice key)
{
	const struct broadcast *b = (struct broadcast *)l;
	struct listening *to = NULL, *next = NULL;
	if (resp_key_is_ours(key) || LIST_EMPTY(&b->listenings)) return;
	outdate_local_cache(b, key);
	LIST_FOREACH_SAFE (to, &b->listenings, by_link, next) {
		if (to->script_generation) tell_after_script(to, key);
		else if (key.p) tell_key(b, to, key);
		else invalidate_all(to->owner, INVALIDATION_REPORTED);
	}
}

/* True if the link's clients cannot miss any change: the link is ready, and no other worker has an
 * older configuration than this worker. Other workers matter because an application may get its
 * invalidations from this worker, but read its values through another. With an older configuration,
 * the other worker may read from a server whose reports this worker has stopped receiving. */
static bool is_complete(const struct broadcast *b)
{
	const struct worker *w = worker_of(b->link.core);
	for (uint32_t i = 0; i < w->shared->threads; i++) {
		const struct worker *other = w->shared->workers[i];
		if (other != w && __atomic_load_n(&other->adopted_serial, __ATOMIC_ACQUIRE) <
				      w->core.view->snapshot->serial)
			return false;
	}
	return is_ready(b);
}

static uint64_t count_replies(const struct broadcast *b)
{
	return stats_server_sum(b->link.dest->server->stats, SERVER_responses);
}

static void begin_gap(struct broadcast *b, struct listening *of)
{
	of->has_gap = true;
	if (io_timer_armed(&b->tick)) return;
	b->replies = count_replies(b);
	io_timer_set(&b->tick, TRACKING_TICK_US);
}

static void on_loss(struct report_link *l)
{
	struct broadcast *b = (struct broadcast *)l;
	struct listening *to = NULL, *next = NULL;
	if (LIST_EMPTY(&b->listenings)) key_prefixes_fini(&b->prefixes);
	LIST_FOREACH_SAFE (to, &b->listenings, by_link, next) {
		if (to->has_gap) continue;
		outdate_local_cache(b, (struct slice){ 0 });
		if (to->script_generation) {
			tell_after_script(to, (struct slice){ 0 });
			continue;
		}
		invalidate_all(to->owner, INVALIDATION_REPORTED);
		begin_gap(b, to);
	}
}

static void on_tick(int fd, short what, void *owner)
{
	struct broadcast *b = owner;
	struct listening *to = NULL;
	(void)fd, (void)what;
	if (LIST_EMPTY(&b->listenings)) return;
	const uint64_t before = b->replies;
	b->replies = count_replies(b);
	report_link_use(&b->link);
	const bool ends_gap = is_complete(b);
	if (!ends_gap) io_timer_set(&b->tick, TRACKING_TICK_US);
	if (!ends_gap && b->replies == before) return;
	outdate_local_cache(b, (struct slice){ 0 });
	LIST_FOREACH (to, &b->listenings, by_link) {
		if (to->has_gap) invalidate_all(to->owner, INVALIDATION_REPORTED);
		to->has_gap &= !ends_gap;
	}
}

static bool is_used(const struct report_link *l)
{
	return !LIST_EMPTY(&((const struct broadcast *)l)->listenings);
}

static struct broadcast *broadcast_of(struct dest *d, bool has_all_keys)
{
	static const struct report_link_ops ops = { on_up, on_change, on_loss, is_used };
	struct worker_tracking *all = worker_of(d->core)->tracking;
	const uint64_t id = 2 * d->id + has_all_keys;
	struct broadcast *b = NULL;
	HASH_FIND(hh, all->broadcasts, &id, sizeof(id), b);
	if (b) return b;
	b = xcalloc(1, sizeof(*b));
	b->id = id;
	report_link_init(&b->link, &ops, d, true);
	io_timer_init(&b->tick, &d->core->loop, on_tick, b);
	HASH_ADD(hh, all->broadcasts, id, sizeof(b->id), b);
	return b;
}

/* Registers `prefix` on the link, so that the server reports the keys that begin with it. Returns
 * false if the link has too many prefixes, or has a longer prefix that begins with `prefix`. */
static bool add_prefix(struct broadcast *b, struct slice prefix)
{
	if (key_prefixes_match(&b->prefixes, prefix)) return true;
	for (uint32_t i = 0; i < b->prefixes.count; i++)
		if (slice_begins(b->prefixes.items[i], prefix)) return false;
	if (b->prefixes.count == LINK_PREFIXES_MAX) return false;
	key_prefixes_add(&b->prefixes, prefix);
	if (b->link.is_open && server_conn_up(b->link.conn)) ask_for_prefix(b, prefix);
	return true;
}

static struct broadcast *broadcast_of_all_keys(struct dest *d)
{
	struct broadcast *b = broadcast_of(d, true);
	add_prefix(b, SLICE(""));
	return b;
}

/* Opens the link. Returns true if the caller should wait until the link is ready. */
static bool prepare_link(struct broadcast *b)
{
	return report_link_use(&b->link) && !is_ready(b) && !b->link.keeps_failing;
}

/* --- one client ---------------------------------------------------------------------------- */

/* The state of a loop over all databases of a client, and all their servers. */
struct broadcast_walk {
	struct tracking *owner;
	const struct key_prefixes *prefixes;
	struct slice database;
	bool joins, must_wait;
};

static struct broadcast *choose_link(const struct broadcast_walk *walk, struct dest *d)
{
	struct broadcast *b = broadcast_of(d, false);
	struct scratch prefix = { 0 };
	bool fits = true;
	for (uint32_t i = 0; fits && i < walk->prefixes->count; i++) {
		scratch_clear(&prefix);
		scratch_puts(&prefix, walk->database);
		scratch_puts(&prefix, walk->prefixes->items[i]);
		fits = prefix.n > 0 && add_prefix(b, scratch_slice(&prefix));
	}
	scratch_fini(&prefix);
	return fits ? b : broadcast_of_all_keys(d);
}

static void visit_server(struct dest *d, void *ctx)
{
	struct broadcast_walk *walk = ctx;
	struct broadcast *b = choose_link(walk, d);
	const struct listening *last = LIST_FIRST(&b->listenings);
	walk->must_wait |= prepare_link(b);
	if (!walk->joins ||
	    (last && last->owner == walk->owner && slice_eq(last->database, walk->database)))
		return;
	struct listening *l = listening_new(walk->owner, b, walk->database);
	if (!is_complete(b)) begin_gap(b, l);
}

static void visit_instances(struct dest *d, void *ctx)
{
	const struct server_copy *instance = d->server->copy;
	visit_server(d, ctx);
	for (uint32_t i = 0; instance && i < instance->replica_count; i++)
		visit_server(d->core->view->dests[instance->replica_dest_base + i], ctx);
}

static void visit_database(const struct client_conn *c, const struct route *entry,
			   struct slice prefix, void *ctx)
{
	struct broadcast_walk *walk = ctx;
	walk->database = prefix;
	key_servers_each(c->worker->core.view, entry, visit_instances, walk);
}

bool broadcast_prepare(struct tracking *t, const struct key_prefixes *prefixes)
{
	struct broadcast_walk walk = { .owner = t, .prefixes = prefixes };
	client_each_database(t->client, visit_database, &walk);
	return walk.must_wait;
}

/* Returns a checksum of the client's links and gaps, to detect a change. */
static uintptr_t sum_of_links(const struct tracking *t)
{
	const struct listening *l = NULL;
	uintptr_t sum = 0;
	LIST_FOREACH (l, &t->listenings, by_client) sum += (uintptr_t)l->source + l->has_gap;
	return sum;
}

void broadcast_join(struct tracking *t)
{
	struct broadcast_walk walk = { .owner = t, .prefixes = &t->prefixes, .joins = true };
	const uintptr_t before = sum_of_links(t);
	broadcast_leave(t);
	client_each_database(t->client, visit_database, &walk);
	/* If the client's links have changed, invalidate everything. The client will miss any
	 * reports that are still in flight on a link that it has left. */
	if (before != 0 && before != sum_of_links(t)) invalidate_all(t, INVALIDATION_REPORTED);
}

bool broadcast_prepare_for_script(struct dest *d)
{
	return prepare_link(broadcast_of_all_keys(d));
}

bool broadcast_join_for_script(struct tracking *t, struct dest *d)
{
	struct broadcast *b = broadcast_of_all_keys(d);
	const struct slice prefix = client_prefix(t->client);
	/* memcmp() must not get NULL. */
	const struct slice database = prefix.n > 0 ? prefix : SLICE("");
	struct listening *l = NULL;
	if (!is_ready(b)) return false;
	LIST_FOREACH (l, &t->listenings, by_client) {
		if (l->source == b && slice_eq(l->database, database)) break;
	}
	if (!l) l = listening_new(t, b, database);
	l->script_generation = t->generation;
	l->reports_left = REPORTS_AFTER_SCRIPT;
	return true;
}

void broadcast_leave(struct tracking *t)
{
	struct listening *l = NULL, *next = NULL;
	LIST_FOREACH_SAFE (l, &t->listenings, by_client, next) listening_free(l);
}

struct report_link *broadcast_link_to(const struct tracking *t, const struct dest *d)
{
	const struct listening *l = NULL;
	LIST_FOREACH (l, &t->listenings, by_client) {
		if (l->source->link.dest == d) return &l->source->link;
	}
	return NULL;
}

/* --- all links of a worker ----------------------------------------------------------------- */

static void on_garbage(struct garbage *garbage)
{
	free((char *)garbage - offsetof(struct broadcast, garbage));
}

static void broadcast_free(struct worker *w, struct broadcast *b)
{
	report_link_fini(&b->link);
	key_prefixes_fini(&b->prefixes);
	io_timer_stop(&b->tick);
	HASH_DELETE(hh, w->tracking->broadcasts, b);
	core_discard(&w->core, &b->garbage, on_garbage);
}

void broadcasts_adopt(struct worker *w)
{
	struct broadcast *b = NULL, *next = NULL;
	HASH_ITER (hh, w->tracking->broadcasts, b, next) {
		if (!report_link_adopt(&b->link, w->core.view)) broadcast_free(w, b);
	}
}

void broadcasts_close(struct worker *w)
{
	while (w->tracking->broadcasts) broadcast_free(w, w->tracking->broadcasts);
}

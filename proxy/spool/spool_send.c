#include "proxy/spool/spool_send.h"

#include "common/base/log.h"
#include "proxy/core/route.h"
#include "proxy/server/destination.h"
#include "proxy/server/site_link.h"
#include "proxy/spool/missed_flush.h"
#include "proxy/spool/pending_target.h"
#include "proxy/spool/spool_compare.h"
#include "proxy/spool/spool_delete.h"

enum { AT_ONCE = 64 }; /* requests of a batch that are on their way */

/* The server may be on the ring or not, and in any pool: mcrouter's lines do not always name ours.
 */
static void batch_find_server(struct spool_batch *b)
{
	const struct snapshot_view *view = b->view;
	const struct server_pool *other = NULL;
	for (uint32_t k = 0; k < view->pool_count; k++) {
		const struct server_pool *p = view->pools[k];
		const bool is_named = strcmp(p->spec->name, b->first.pool) == 0;
		if (b->list ? !is_named : p->spec->protocol != PROTOCOL_MEMCACHED) continue;
		if (is_named && p->root) b->pool = p;
		for (uint32_t i = 0; i < p->spec->server_count && (is_named || !b->dest); i++) {
			if (!kept_delete_is_for(&b->first, &p->spec->servers[i])) continue;
			b->dest = view->dests[p->dest_base + i];
			if (p->root) other = p;
		}
	}
	if (!b->pool) b->pool = other;
}

static struct pending_name name_of(const struct batch_key *k)
{
	return (struct pending_name){ k->kind, batch_key_text(k) };
}

static void key_settle(const struct batch_key *k, enum pending_outcome outcome)
{
	if (k->batch->list) pending_delete_settle(k->batch->list, name_of(k), k->version, outcome);
}

static void on_server_answer(struct frame *frame, struct request *req, const struct answer *a);
static void on_pool_answer(struct frame *frame, struct request *req, const struct answer *a);

enum key_target { TO_SERVER, TO_POOL };

static void key_send(struct batch_key *k, enum key_target to)
{
	struct spool_batch *b = k->batch;
	struct scratch head = { 0 };
	const struct server_pool *pool = to == TO_SERVER && !b->list ? b->dest->pool : b->pool;
	const struct op_info *info = spool_put_delete(pool->spec, name_of(k), &head);
	const struct frame bottom = { .reply = to == TO_SERVER ? on_server_answer : on_pool_answer,
				      .owner = k };
	struct request *req = request_new_own(b->core, info, bottom, scratch_slice(&head));
	request_enter_view(req, pool, b->view);
	req->skips_gutter = true;
	req->key = batch_key_text(k);
	req->key_count = 1;
	b->pending++;
	if (to == TO_SERVER) dest_send(b->dest, req);
	else route_send(b->pool->root, req);
	scratch_fini(&head);
}

static bool key_has_moved(const struct batch_key *k);
static void on_compared(struct batch_key *k, enum spool_verdict verdict);

/* Nobody flushes a server that `auto_eject_hosts` has ejected, so its deletes wait for its return.
 */
static bool server_will_return_unflushed(const struct spool_batch *b)
{
	return b->dest && b->dest->server->spec->ejected && b->dest->pool->spec->auto_eject_hosts;
}

/* A server that has left the pool or is ejected gets emptied before it serves again. */
static bool server_is_gone(const struct spool_batch *b)
{
	return !b->dest || (b->dest->server->spec->ejected && !b->dest->server->spec->held);
}

static bool server_is_reachable(const struct spool_batch *b)
{
	return b->dest && !b->dest->server->spec->ejected &&
	       (dest_alarms(b->dest) & ALARMS_DOWN) == 0;
}

/* True if the note needs no request any more. */
static bool note_is_void(const struct batch_key *k)
{
	const struct spool_batch *b = k->batch;
	if (!b->pool) return true;
	if (k->kind == PENDING_WATCH)
		return missed_flush_watch(b->pool, b->list, batch_key_text(k));
	return k->kind != PENDING_KEY && server_is_gone(b);
}

/* A note is for a key, so it follows the key also while its server is away. */
static void note_begin(struct batch_key *k)
{
	const struct spool_batch *b = k->batch;
	if (pending_delete_claim(b->list, name_of(k), CARRIER_BATCH, &k->version) != CLAIM_GRANTED)
		return;
	if (server_will_return_unflushed(b)) {
		key_settle(k, PENDING_FAILED);
		return;
	}
	const bool is_key = b->pool && k->kind == PENDING_KEY;
	if (is_key) pending_target_add(b->pool, b->list, batch_key_text(k));
	const bool waits = is_key && pending_target_waits(b->pool, b->list, batch_key_text(k));
	if (note_is_void(k)) {
		k->state = KEY_DONE;
		key_settle(k, PENDING_DONE);
	} else if (!waits && k->kind != PENDING_WATCH && server_is_reachable(b)) {
		key_send(k, TO_SERVER);
	} else if (!waits && key_has_moved(k)) {
		key_send(k, TO_POOL);
	} else {
		key_settle(k, PENDING_FAILED);
	}
}

static void key_begin(struct batch_key *k)
{
	struct spool_batch *b = k->batch;
	if (b->list) {
		note_begin(k);
		return;
	}
	if (b->forwards || b->replica_count == 0 || key_has_moved(k)) {
		key_send(k, b->forwards ? TO_POOL : TO_SERVER);
		return;
	}
	b->pending++;
	spool_compare(k, on_compared);
}

/* Go on, or give it back when all is answered. A newer topology ends the batch. */
static void batch_go_on(struct spool_batch *b)
{
	b->is_outdated = b->view != b->core->view;
	b->stops |= b->is_outdated;
	while (!b->stops && b->next < b->count && b->pending < b->at_once)
		key_begin(&b->keys[b->next++]);
	if (b->pending > 0) return;
	if (b->view) view_unref(b->view);
	mailbox_post(b->core->main, &(struct mail){ .kind = MAIN_REPLAYED, .p = b });
}

static void key_answered(struct batch_key *k, struct request *req, enum key_state state)
{
	struct spool_batch *b = k->batch;
	k->state = (uint8_t)state;
	if (state == KEY_DONE && k->kind != PENDING_GUTTER_VALUE)
		metric_add(&req->pool->stats->slots[b->core->index].m[POOL_replayed], 1);
	request_drop(b->core, req);
	b->pending--;
	batch_go_on(b);
}

static void on_compared(struct batch_key *k, enum spool_verdict verdict)
{
	struct spool_batch *b = k->batch;
	if (verdict == SPOOL_NO_ANSWER) {
		b->stops = true;
	} else if (verdict == SPOOL_DELETE) {
		key_send(k, TO_SERVER);
	} else if (b->view == b->core->view) {
		k->state = KEY_DONE;
		metric_add(&b->dest->pool->stats->slots[b->core->index].m[POOL_replayed], 1);
	}
	b->pending--;
	batch_go_on(b);
}

/* May another server than the batch's have the key by now? */
static bool key_has_moved(const struct batch_key *k)
{
	const struct spool_batch *b = k->batch;
	if (!b->pool || k->kind != PENDING_KEY) return false;
	const uint32_t i = ring_lookup(b->pool->ring, batch_key_text(k), &b->core->rng);
	return b->pool->in_transition || (b->list && b->pool->serves_nothing) ||
	       (i != RING_NONE && !kept_delete_is_for(&b->first, &b->pool->spec->servers[i]));
}

static void on_server_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct spool_batch *b = k->batch;
	const bool is_refused = spool_is_refusal(req->pool, k->kind, a);
	/* With another view the ring may be another one. */
	const bool is_deleted = a->err == ERR_NONE && !is_refused && b->view == b->core->view;
	const bool goes_on = is_deleted && key_has_moved(k);
	b->stops |= a->err != ERR_NONE;
	if (goes_on) key_send(k, TO_POOL);
	else
		key_settle(k, is_deleted   ? PENDING_DONE
			      : is_refused ? PENDING_REFUSED
					   : PENDING_FAILED);
	key_answered(k, req,
		     is_refused		      ? KEY_REFUSED
		     : is_deleted && !goes_on ? KEY_DONE
					      : KEY_OPEN);
}

/* Keep the delete for the key's present server. False: it stays where it is. */
static bool key_pass_on(const struct batch_key *k, const struct server_spec *server)
{
	const struct spool_batch *b = k->batch;
	if (!b->list) {
		struct kept_delete d;
		kept_delete_init(&d, b->pool->spec->name, server, batch_key_text(k));
		return spool_keep(b->core->spool, &d);
	}
	if (b->pool->in_transition || !b->pool->gutter) return false;
	pending_delete_pass_on(b->list, name_of(k),
			       b->pool->servers[server - b->pool->spec->servers].notes);
	return true;
}

/* If the key's present server fails, too, the delete is kept for that one. */
static void on_pool_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct spool_batch *b = k->batch;
	const struct server_spec *server = spool_find_server(b->pool, a->server);
	bool is_done = a->err == ERR_NONE && !spool_is_refusal(b->pool, k->kind, a);
	const bool is_others = server && !kept_delete_is_for(&b->first, server);
	if (!is_done && is_others && (a->err != ERR_NONE || b->list))
		is_done = key_pass_on(k, server);
	key_settle(k, is_done ? PENDING_DONE : PENDING_FAILED);
	b->stops |= a->err == ERR_SHUTDOWN || (b->forwards && !is_done);
	key_answered(k, req, is_done ? KEY_DONE : KEY_REFUSED);
}

/* The only rack of a site has no other copies than those behind forwarders. They may have missed
 * writes that only their forwarder knows of, so they cannot spare a key whose write was missed. But
 * they show that a late write has replaced a newer one. False: they may still wait for that write.
 */
static bool batch_add_remote_copies(struct spool_batch *b)
{
	for (uint32_t i = 0; i < b->view->pool_count && b->replica_count < SPOOL_REPLICAS_MAX;
	     i++) {
		const struct server_pool *pool = b->view->pools[i];
		if (pool->spec->site_digest == 0) continue;
		if (site_link_lags(b->core, pool->spec->site)) return false;
		b->replicas[b->replica_count++] = pool;
	}
	return true;
}

bool spool_batch_has_pending_deletes(const struct spool_batch *b)
{
	return b->list != NULL;
}

const char *spool_pool_of(const struct spool_batch *b)
{
	return b->first.pool;
}

void spool_send(struct core *core, struct spool_batch *b, const struct server_pool *const *replicas,
		size_t replica_count)
{
	for (size_t i = 0; replica_count <= SPOOL_REPLICAS_MAX && i < replica_count; i++)
		b->replicas[b->replica_count++] = replicas[i];
	b->core = core;
	b->view = core->view;
	if (b->view) b->view->refs++;
	if (b->view && b->count > 0) batch_find_server(b);
	const struct server_pool *pool = b->dest ? b->dest->pool : b->pool;
	/* Clients need the queue as well. */
	const uint32_t queue = pool ? pool->spec->inflight_max : 0;
	b->at_once = queue > 0 && queue < 2 * AT_ONCE ? (queue + 1) / 2 : AT_ONCE;
	if (b->list) b->stops = !b->view;
	else b->stops = b->forwards ? b->dest || !b->pool : !b->dest;
	if (b->dest && b->is_late && b->replica_count == 0) b->stops |= !batch_add_remote_copies(b);
	batch_go_on(b);
}

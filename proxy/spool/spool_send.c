#include "proxy/spool/spool_send.h"

#include <openssl/evp.h>

#include "common/base/log.h"
#include "proxy/core/route.h"
#include "proxy/server/site_link.h"
#include "proxy/spool/spool_compare.h"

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
		if (p->spec->protocol != PROTOCOL_MEMCACHED) continue;
		if (is_named && p->root) b->pool = p;
		for (uint32_t i = 0; i < p->spec->server_count && (is_named || !b->dest); i++) {
			if (!kept_delete_is_for(&b->first, &p->spec->servers[i])) continue;
			b->dest = view->dests[p->dest_base + i];
			if (p->root) other = p;
		}
	}
	if (!b->pool) b->pool = other;
}

/* A key with blanks or control characters has to be sent in base64, which only meta commands take.
 */
static const struct op_info *put_delete(struct slice key, struct scratch *out)
{
	if (key_is_plain(key)) {
		scratch_printf(out, "delete %.*s\r\n", (int)key.n, key.p);
		return &mc_ops[MC_DELETE];
	}
	char text[2 * MC_KEY_MAX];
	const int n =
	    EVP_EncodeBlock((unsigned char *)text, (const unsigned char *)key.p, (int)key.n);
	scratch_printf(out, "md %.*s b\r\n", n, text);
	return &mc_ops[MC_MD];
}

static void on_server_answer(struct frame *frame, struct request *req, const struct answer *a);
static void on_pool_answer(struct frame *frame, struct request *req, const struct answer *a);

enum key_target { TO_SERVER, TO_POOL };

static void key_send(struct batch_key *k, enum key_target to)
{
	struct spool_batch *b = k->batch;
	struct scratch head = { 0 };
	const struct op_info *info = put_delete(batch_key_text(k), &head);
	const struct frame bottom = { .reply = to == TO_SERVER ? on_server_answer : on_pool_answer,
				      .owner = k };
	struct request *req = request_new_own(b->core, info, bottom, scratch_slice(&head));
	request_enter_view(req, to == TO_SERVER ? b->dest->pool : b->pool, b->view);
	req->key = batch_key_text(k);
	req->key_count = 1;
	b->pending++;
	if (to == TO_SERVER) dest_send(b->dest, req);
	else route_send(b->pool->root, req);
	scratch_fini(&head);
}

static bool key_has_moved(const struct batch_key *k);
static void on_compared(struct batch_key *k, enum spool_verdict verdict);

static void key_begin(struct batch_key *k)
{
	struct spool_batch *b = k->batch;
	if (b->forwards || b->copy_count == 0 || key_has_moved(k)) {
		key_send(k, b->forwards ? TO_POOL : TO_SERVER);
		return;
	}
	b->pending++;
	spool_compare(k, on_compared);
}

/* Go on, or give it back when all is answered. A newer topology ends the batch. */
static void batch_go_on(struct spool_batch *b)
{
	b->stops |= b->view != b->core->view;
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
	if (state == KEY_DONE)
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

/* Other errors are about the key itself, and will not be better next time. */
static bool is_refusal(const struct answer *a)
{
	return a->kind == REPLY_ERROR && slice_begins(a->bytes, SLICE("SERVER_ERROR"));
}

/* May another server than the batch's have the key by now? */
static bool key_has_moved(const struct batch_key *k)
{
	const struct spool_batch *b = k->batch;
	if (!b->pool) return false;
	const uint32_t i = ring_lookup(b->pool->ring, batch_key_text(k), &b->core->rng);
	return b->pool->in_transition ||
	       (i != RING_NONE && !kept_delete_is_for(&b->first, &b->pool->spec->servers[i]));
}

static void on_server_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct spool_batch *b = k->batch;
	enum key_state state = KEY_OPEN;
	if (a->err != ERR_NONE) b->stops = true;
	else if (is_refusal(a)) state = KEY_REFUSED;
	else if (b->view != b->core->view) state = KEY_OPEN; /* the ring may be another one */
	else if (key_has_moved(k)) key_send(k, TO_POOL);
	else state = KEY_DONE;
	key_answered(k, req, state);
}

/* If the key's present server fails, too, the delete is kept for that one. */
static void on_pool_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct spool_batch *b = k->batch;
	const struct server_spec *server = spool_find_server(b->pool, a->server);
	bool is_done = a->err == ERR_NONE && !is_refusal(a);
	if (a->err != ERR_NONE && server && !kept_delete_is_for(&b->first, server)) {
		struct kept_delete d;
		kept_delete_init(&d, b->pool->spec->name, server, batch_key_text(k));
		is_done = spool_keep(b->core->spool, &d);
	}
	b->stops |= a->err == ERR_SHUTDOWN || (b->forwards && !is_done);
	key_answered(k, req, is_done ? KEY_DONE : KEY_REFUSED);
}

/* The only rack of a site has no other copies than those behind forwarders. They may have missed
 * writes that only their forwarder knows of, so they cannot spare a key whose write was missed. But
 * they show that a late write has replaced a newer one. False: they may still wait for that write.
 */
static bool batch_add_remote_copies(struct spool_batch *b)
{
	for (uint32_t i = 0; i < b->view->pool_count && b->copy_count < SPOOL_COPIES_MAX; i++) {
		const struct server_pool *pool = b->view->pools[i];
		if (pool->spec->site_digest == 0) continue;
		if (site_link_lags(b->core, pool->spec->site)) return false;
		b->copies[b->copy_count++] = pool;
	}
	return true;
}

const char *spool_pool_of(const struct spool_batch *b)
{
	return b->first.pool;
}

void spool_send(struct core *core, struct spool_batch *b, const struct server_pool *const *copies,
		size_t copy_count)
{
	for (size_t i = 0; copy_count <= SPOOL_COPIES_MAX && i < copy_count; i++)
		b->copies[b->copy_count++] = copies[i];
	b->core = core;
	b->view = core->view;
	if (b->view) b->view->refs++;
	if (b->view && b->count > 0) batch_find_server(b);
	const struct server_pool *pool = b->dest ? b->dest->pool : b->pool;
	/* Clients need the queue as well. */
	const uint32_t queue = pool ? pool->spec->inflight_max : 0;
	b->at_once = queue > 0 && queue < 2 * AT_ONCE ? (queue + 1) / 2 : AT_ONCE;
	b->stops = b->forwards ? b->dest || !b->pool : !b->dest;
	if (b->dest && b->is_late && b->copy_count == 0) b->stops |= !batch_add_remote_copies(b);
	batch_go_on(b);
}

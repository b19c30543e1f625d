#include "proxy/spool/spool_compare.h"

#include <inttypes.h>
#include <xxhash.h>

#include "proxy/server/destination.h"
#include "proxy/spool/spool.h"

enum {
	/* If the item changes between our read and our delete, we start again, up to this many
	 * attempts in all. After that the key is deleted without a cas token. Without that last
	 * step, a counter with a wrong value would never be deleted while clients keep incrementing
	 * it. */
	TRIES_MAX = 3,
	/* TTLs may differ by this much and still count as equal, because each server's clock
	 * advances in whole seconds, at different moments. */
	LIFE_SLACK_S = 2,
};

#define READ_FLAGS "v f t c u"

typedef void reply_fn(struct frame *frame, struct request *req, const struct answer *a);

/* Send a meta command for the key. A nonzero `cas` restricts it to the item with that token. */
static void ask(struct batch_key *k, struct dest *d, const struct op_info *info, const char *flags,
		uint64_t cas, reply_fn *fn)
{
	struct spool_batch *b = k->batch;
	const struct slice key = batch_key_text(k);
	struct scratch head = { 0 };
	scratch_printf(&head, "%s ", info->name);
	if (key_is_plain(key)) scratch_puts(&head, key);
	else mc_put_base64(key, &head);
	scratch_printf(&head, "%s%s%s", key_is_plain(key) ? "" : " b", flags[0] ? " " : "", flags);
	if (cas != 0) scratch_printf(&head, " C%" PRIu64, cas);
	scratch_puts(&head, SLICE("\r\n"));
	struct request *req = request_new_own(
	    b->core, info, (struct frame){ .reply = fn, .owner = k }, scratch_slice(&head));
	request_enter_view(req, d->pool, b->view);
	req->key = key;
	req->key_count = 1;
	dest_send(d, req);
	scratch_fini(&head);
}

/* Parse the reply into `*item_out`, and return a digest of the item's value and flags. This drops
 * the request, so the slices in `*item_out` are invalid afterwards. */
static uint64_t take_item(struct core *core, struct request *req, const struct answer *a,
			  struct mc_item *item_out)
{
	struct answer whole = *a;
	struct buf *joined = a->chain ? answer_join(core, &whole) : NULL;
	*item_out = (struct mc_item){ 0 };
	if (a->err == ERR_NONE) mc_item_parse(whole.bytes, item_out);
	const uint64_t digest =
	    XXH3_64bits_withSeed(item_out->value.p, item_out->value.n, item_out->client);
	if (joined) buf_unref(joined);
	request_drop(core, req);
	return digest;
}

static bool is_away(const struct answer *a)
{
	return a->err != ERR_NONE && a->err != ERR_NO_META && a->err != ERR_REPLY_TOO_LARGE;
}

static bool is_plain_value(const struct mc_item *item)
{
	return mc_item_is(item, "VA") && !item->stale && !item->won && !item->leased;
}

static void on_own_item(struct frame *frame, struct request *req, const struct answer *a);

static void read_own_item(struct batch_key *k)
{
	k->seen.tries++;
	ask(k, k->batch->dest, &mc_ops[MC_MG], READ_FLAGS, 0, on_own_item);
}

static void on_deleted(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct mc_item item;
	take_item(k->batch->core, req, a, &item);
	if (mc_item_is(&item, "EX") && k->seen.tries < TRIES_MAX) read_own_item(k);
	else if (mc_item_is(&item, "HD") || mc_item_is(&item, "NF")) k->seen.fn(k, SPOOL_SETTLED);
	else k->seen.fn(k, SPOOL_DELETE);
}

static void delete_own_item(struct batch_key *k)
{
	ask(k, k->batch->dest, &mc_ops[MC_MD], "", k->seen.cas, on_deleted);
}

/* Returns the key's server in `pool`, which is another replica. If that server may have missed the
 * write too, it is useless for a comparison, and the result is NULL. */
static struct dest *witness_in(const struct batch_key *k, const struct server_pool *pool)
{
	const struct spool_batch *b = k->batch;
	struct kept_delete d;
	if (pool->in_transition || pool->spec->failover != FAILOVER_ERROR) return NULL;
	const uint32_t i = ring_lookup(pool->ring, batch_key_text(k), &b->core->rng);
	if (i == RING_NONE) return NULL;
	kept_delete_init(&d, pool->spec->name, &pool->spec->servers[i], batch_key_text(k));
	return spool_has_deletes(b->core->spool, &d) ? NULL : b->view->dests[pool->dest_base + i];
}

static void on_other_item(struct frame *frame, struct request *req, const struct answer *a);

static void read_next_replica(struct batch_key *k)
{
	const struct spool_batch *b = k->batch;
	k->seen.witness = NULL;
	while (!k->seen.witness && k->seen.next_replica < b->replica_count)
		k->seen.witness = witness_in(k, b->replicas[k->seen.next_replica++]);
	if (k->seen.witness && (b->is_late || !b->has_silent_witness))
		ask(k, k->seen.witness, &mc_ops[MC_MG], READ_FLAGS, 0, on_other_item);
	else if (!k->seen.witness && k->seen.is_confirmed) k->seen.fn(k, SPOOL_SETTLED);
	else if (b->is_late) k->seen.fn(k, k->seen.must_wait ? SPOOL_NO_ANSWER : SPOOL_SETTLED);
	else delete_own_item(k);
}

static void on_given_back(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	(void)a;
	request_drop(k->batch->core, req);
	delete_own_item(k);
}

static void on_other_item(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct mc_item item;
	/* Remember the failure, so that the batch's other keys do not each wait for a timeout. */
	k->batch->has_silent_witness |= a->err != ERR_NONE;
	const bool is_silent = is_away(a);
	const uint64_t digest = take_item(k->batch->core, req, a, &item);
	const bool outlives =
	    item.ttl >= 0 && (k->seen.ttl < 0 || k->seen.ttl > item.ttl + LIFE_SLACK_S);
	if (item.won) {
		/* The item was marked as stale, and memcached has picked our read as the one client
		 * that should refill it (the flag W). We will not refill it. So invalidate the item
		 * again, which makes memcached pick a real client. */
		ask(k, k->seen.witness, &mc_ops[MC_MD], "I", item.cas, on_given_back);
	} else if (is_plain_value(&item) && digest == k->seen.digest && !outlives) {
		k->seen.is_confirmed = true;
		read_next_replica(k);
	} else if (is_silent && k->batch->is_late) {
		k->seen.must_wait = true;
		read_next_replica(k);
	} else {
		delete_own_item(k);
	}
}

static void on_own_item(struct frame *frame, struct request *req, const struct answer *a)
{
	struct batch_key *k = frame->owner;
	struct mc_item item;
	const bool is_silent = is_away(a);
	k->seen.digest = take_item(k->batch->core, req, a, &item);
	k->seen.cas = item.cas;
	k->seen.ttl = item.ttl;
	k->seen.next_replica = 0;
	k->seen.is_confirmed = k->seen.must_wait = false;
	if (is_silent) k->seen.fn(k, SPOOL_NO_ANSWER);
	else if (mc_item_is(&item, "EN")) k->seen.fn(k, SPOOL_SETTLED);
	else if (is_plain_value(&item)) read_next_replica(k);
	else k->seen.fn(k, SPOOL_DELETE);
}

void spool_compare(struct batch_key *k, spool_verdict_fn *fn)
{
	k->seen = (struct seen_item){ .fn = fn };
	read_own_item(k);
}

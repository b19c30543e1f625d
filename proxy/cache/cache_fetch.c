#include "proxy/cache/cache_fetch.h"

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_value.h"
#include "proxy/cache/stale_items.h"

enum { SECOND_US = 1000000 };

static void shorten(struct cache_entry *e, uint64_t until_us)
{
	if (e && until_us < e->until_us) e->until_us = until_us;
}

static void pass_lease_on(struct cache_fetch *f, const struct request *req, const struct answer *a,
			  const struct mc_item *item, struct cached_reply *reply)
{
	/* The item is stale, and the fetch has won its lease (the right to recache it). Only one
	 * client may get that lease. So drop the entry, to keep further reads from joining this
	 * fetch. */
	if (f->entry) cache_entry_drop(f->entry);
	reply->has_lease = true;
	if (!read_group_give_lease(&f->waiting, reply, a))
		stale_item_give_back(f->waiting.dest, req, (struct slice){ f->key, f->key_bytes },
				     item->cas);
}

/* Parse memcached's reply. Returns false if the reply cannot be shared. Each waiting client must
 * then send its own read. */
static bool read_item(struct cache_fetch *f, const struct request *req, const struct answer *a,
		      struct cached_reply *reply)
{
	struct mc_item item;
	mc_item_parse(reply->bytes, &item);
	/* Do not cache a miss: another host may be about to set the key, and a cached miss would
	 * hide that value. */
	if (reply->kind == REPLY_MISS) {
		shorten(f->entry, 0);
		return true;
	}
	if (!mc_item_is(&item, "VA")) return false;
	reply->bytes = item.value;
	reply->client_flags = item.client;
	reply->expires_us =
	    item.ttl < 0 ? UINT64_MAX : f->began_us + (uint64_t)(uint32_t)item.ttl * SECOND_US;
	if (item.won) pass_lease_on(f, req, a, &item, reply);
	if (item.won || item.leased || item.stale) return false;
	/* memcached reports the TTL in whole seconds, so the item may expire up to a second before
	 * `expires_us`. */
	shorten(f->entry, item.ttl == 0 ? 0 : reply->expires_us - SECOND_US);
	return true;
}

static void on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct cache_fetch *f = frame->owner;
	struct core *core = f->waiting.dest->core;
	struct cached_reply reply = { .bytes = a->bytes, .hits = a->hits, .kind = a->kind };
	const bool is_shared = !a->err && (f->waiting.pool->spec->protocol == PROTOCOL_REDIS ||
					   read_item(f, req, a, &reply));
	struct cache_entry *e = f->entry;
	if (e) {
		const struct report_link *link = tracked_key_link(&e->tracked);
		if (link) e->ping = report_link_next_ping(link);
		e->fetch = NULL;
		if (f->expects_miss && !resp_is_nil(a->bytes) &&
		    !slice_eq(a->bytes, SLICE(":0\r\n")))
			cache_entry_reject(e);
		else if (is_shared && a->kind != REPLY_ERROR && e->until_us > core_now(core))
			cache_entry_fill(e, &reply);
		else cache_entry_drop(e);
	}
	if (a->err) read_group_fail(&f->waiting, a);
	else if (is_shared) read_group_answer(&f->waiting, &reply, a);
	else read_group_release(&f->waiting);
	free(f);
	request_drop(core, req);
}

bool cache_fetch_owns(const struct request *req)
{
	return req->bottom.reply == on_answer;
}

static void send_read(struct cache_fetch *f)
{
	const struct cached_read *read = &f->entry->read;
	struct core *core = f->waiting.dest->core;
	struct scratch head = { 0 };
	io_timer_stop(&f->timer);
	f->is_sent = true;
	cached_read_put_fetch(f->waiting.pool->spec->protocol, read, &head);
	struct request *req =
	    request_new_own(core, read->info, (struct frame){ .reply = on_answer, .owner = f },
			    scratch_slice(&head));
	req->via.dialect = read->dialect;
	request_enter_view(req, f->waiting.pool, core->view);
	req->key_count = 1;
	req->lane = f->lane;
	req->keeps_dest = true;
	req->retry_mode = RETRY_MODE_ONE_TRY;
	dest_send(f->waiting.dest, req);
	scratch_fini(&head);
}

static void take_ttl(const struct cache_fetch *f, int64_t ttl_ms)
{
	if (ttl_ms >= 0 && ttl_ms < UINT32_MAX)
		shorten(f->entry, f->began_us + (uint64_t)ttl_ms * 1000);
}

static void on_field_ttl(void *ctx, int64_t ttl_ms, bool lacks_field)
{
	struct cache_fetch *f = ctx;
	f->fields = NULL;
	f->expects_miss = lacks_field;
	take_ttl(f, ttl_ms);
	send_read(f);
}

static void on_event(struct tracked_key *key, enum track_event event)
{
	struct cache_entry *e =
	    (struct cache_entry *)((char *)key - offsetof(struct cache_entry, tracked));
	/* The key has changed before the fetch has sent its read. The reply will include the
	 * change, so the entry can stay. */
	if (key->state == TRACK_ASKED) return;
	if (key->state == TRACK_OFF) {
		cache_entry_invalidate(e);
		return;
	}
	struct cache_fetch *f = e->fetch;
	take_ttl(f, key->ttl_ms);
	if (event == TRACK_FOUND_PRESENT)
		f->fields = field_ttls_ask(tracked_key_link(key), &e->read, on_field_ttl, f);
	if (!f->fields) send_read(f);
}

/* The server is slow to start tracking the key. Drop the entry, so that the waiting reads go to the
 * server instead of timing out. */
static void on_slow_link(int fd, short what, void *owner)
{
	const struct cache_fetch *f = owner;
	(void)fd, (void)what;
	cache_entry_drop(f->entry);
}

void cache_fetch_begin(struct cache_entry *e, struct dest *d, uint32_t lane,
		       struct waiting_reads *all, struct trackers *trackers)
{
	const struct pool_spec *spec = e->table->pool->spec;
	struct cache_fetch *f = xmalloc(sizeof(*f) + e->read.key.n);
	*f = (struct cache_fetch){ .waiting = { .all = all, .pool = e->table->pool, .dest = d },
				   .entry = e,
				   .began_us = core_now(d->core),
				   .lane = lane,
				   .key_bytes = e->read.key.n };
	memcpy(f->key, e->read.key.p, f->key_bytes);
	TAILQ_INIT(&f->waiting.reads);
	io_timer_init(&f->timer, &d->core->loop, on_slow_link, f);
	e->fetch = f;
	shorten(e, f->began_us + spec->local_cache.max_age_ms * UINT64_C(1000));
	if (!trackers) {
		send_read(f);
		return;
	}
	const uint64_t wait_us = report_link_wait_us(d->pool);
	if (wait_us < REPORTS_SILENCE_US) io_timer_set(&f->timer, wait_us);
	e->tracked = (struct tracked_key){ .name = e->read.key,
					   .on_event = on_event,
					   .is_of_local_cache = true };
	trackers_add_key(trackers, d, &e->tracked);
}

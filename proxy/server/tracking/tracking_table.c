#include "proxy/server/tracking/tracking_table.h"

#include "common/base/log.h"
#include "common/proto/redis/redis_replies.h"

enum {
	/* Estimates of the server's memory use: KEY_BYTES for each tracked key, and ID_BYTES for
	 * each client id stored with a key. */
	KEY_BYTES = 100,
	ID_BYTES = 50,
	/* The table may use FREE_BYTES, plus 1/MEMORY_SHARE of the server's memory. */
	FREE_BYTES = 512 << 10,
	MEMORY_SHARE = 16,
	ROOM_MIN = 256, /* After each INFO, a link may add at least this many keys. */
	/* In addition to ROOM_MIN keys, a link may fill 1/ROOM_SHARE of the table's free space. The
	 * share is small because other workers and proxies add keys too. */
	ROOM_SHARE = 256,
	COUNT_US = 3000000,
	/* With BCAST, the server may send one report for each cache hit, plus one every
	 * SPARE_MESSAGE_US (50 a second). If it sends more, the cache pauses. */
	SPARE_MESSAGE_US = 20000,
	PAUSE_US = 60000000,
};

static bool is_broadcast(const struct tracking_table *t)
{
	return t->prefixes.count > 0;
}

static void pause_cache(struct tracking_table *t, const char *why)
{
	const struct dest *d = t->link->dest;
	t->paused_until_us = core_now(d->core) + PAUSE_US;
	if (is_broadcast(t)) report_link_renew(t->link);
	if (!t->has_told_pause)
		log_warn("pool %s: local_cache pauses for server %s: %s, and %s",
			 d->pool->spec->name, d->server->spec->ring_name, t->why_full, why);
	t->has_told_pause = true;
}

/* --- the table's size ---------------------------------------------------------------------- */

static uint64_t free_bytes(struct slice info)
{
	const uint64_t used = redis_info_number(info, "used_memory"),
		       most = redis_info_number(info, "maxmemory");
	const uint64_t allowed = FREE_BYTES + (most > used ? most : used) / MEMORY_SHARE;
	const uint64_t taken = KEY_BYTES * redis_info_number(info, "tracking_total_keys") +
			       ID_BYTES * redis_info_number(info, "tracking_total_items");
	return allowed > taken ? allowed - taken : 0;
}

static void on_full(struct tracking_table *t, const char *why)
{
	const struct dest *d = t->link->dest;
	t->room = 0;
	t->why_full = why;
	if (t->other_key_count > 0) {
		pause_cache(t, "clients with CLIENT TRACKING share the connection");
		return;
	}
	if (!t->has_told_full)
		log_notice("pool %s: local_cache uses BCAST at server %s: %s", d->pool->spec->name,
			   d->server->spec->ring_name, why);
	t->has_told_full = t->wants_broadcast = true;
	report_link_renew(t->link);
}

static void on_info(void *ctx, const struct server_answer *a)
{
	struct tracking_table *t = ctx;
	t->is_asking = false;
	if (a->why || !t->link->is_open || redis_must_ask_again(a->bytes)) return;
	const struct slice info = redis_info_text(a->bytes);
	const uint64_t bytes = free_bytes(info);
	if (!redis_info_field(info, SLICE("tracking_total_items")).p) {
		on_full(t, "the pool's user needs INFO to see the size of the tracking table");
	} else if (bytes == 0) {
		on_full(t, "its tracking table is full");
	} else {
		t->room = ROOM_MIN + bytes / (KEY_BYTES + ID_BYTES) / ROOM_SHARE;
		t->ask_at_room = t->room / 2;
	}
}

static void ask_size(struct tracking_table *t)
{
	if (t->is_asking || core_now(t->link->core) < t->paused_until_us) return;
	t->is_asking = true;
	server_conn_ask_words(t->link->conn, on_info, t, RESP_WORDS(SLICE("INFO")));
}

/* --- BCAST --------------------------------------------------------------------------------- */

static void begin_count(struct tracking_table *t)
{
	t->counted_us = core_now(t->link->core);
	t->link->push_count = t->link->hit_count = 0;
}

/* True if another prefix in the list already covers prefix `i`. Prefix `i` must then be left out,
 * because Redis refuses overlapping prefixes. */
static bool is_covered(const struct key_prefixes *all, uint32_t i)
{
	for (uint32_t k = 0; k < all->count; k++)
		if (slice_begins(all->items[i], all->items[k]) &&
		    (all->items[k].n < all->items[i].n || k < i))
			return true;
	return false;
}

static void begin_broadcast(struct tracking_table *t)
{
	const struct key_prefixes *wanted = &t->link->dest->pool->spec->local_cache.prefixes;
	for (uint32_t i = 0; i < wanted->count; i++)
		if (!is_covered(wanted, i)) key_prefixes_add(&t->prefixes, wanted->items[i]);
	if (wanted->count == 0) key_prefixes_add(&t->prefixes, SLICE(""));
	for (uint32_t i = 0; i < t->prefixes.count; i++)
		report_link_track(t->link, RESP_WORDS(SLICE("CLIENT"), SLICE("TRACKING"),
						      SLICE("ON"), SLICE("BCAST"), SLICE("PREFIX"),
						      t->prefixes.items[i]));
	begin_count(t);
}

/* Pause the cache if BCAST brings more reports than hits. A report costs the server about as much
 * as a read. */
void tracking_table_on_report(struct tracking_table *t)
{
	const struct report_link *l = t->link;
	const uint64_t took_us = core_now(l->core) - t->counted_us;
	if (!is_broadcast(t) || took_us < COUNT_US) return;
	if (l->push_count > l->hit_count + took_us / SPARE_MESSAGE_US)
		pause_cache(t, "BCAST brings more reports than hits; narrow local_cache.prefixes");
	begin_count(t);
}

/* --- keys ---------------------------------------------------------------------------------- */

void tracking_table_begin(struct tracking_table *t)
{
	struct report_link *l = t->link;
	const bool has_cache = l->guards_caches && l->dest->pool->has_local_cache;
	if (is_broadcast(t) && l->refusal) t->paused_until_us = core_now(l->core) + PAUSE_US;
	key_prefixes_fini(&t->prefixes);
	t->room = 0;
	if (has_cache && t->wants_broadcast && t->other_key_count == 0) {
		begin_broadcast(t);
	} else {
		if (has_cache) ask_size(t);
		report_link_track(l, RESP_WORDS(SLICE("CLIENT"), SLICE("TRACKING"), SLICE("ON")));
	}
	t->wants_broadcast = false;
	l->keeps_id = false;
}

void tracking_table_on_question(const struct tracking_table *t)
{
	t->link->keeps_id = t->link->guards_caches && !is_broadcast(t);
}

bool tracking_table_takes_cached_key(struct tracking_table *t, struct slice key)
{
	if (is_broadcast(t) && !key_prefixes_match(&t->prefixes, key))
		report_link_renew(t->link); /* a reload has changed the cache's prefixes */
	if (t->link->is_outdated) return false;
	if (is_broadcast(t)) return true;
	if (t->room <= t->ask_at_room) ask_size(t);
	if (t->room == 0) return false;
	t->room--;
	return true;
}

bool tracking_table_takes_other_key(struct tracking_table *t, struct slice key)
{
	if (!is_broadcast(t) || !server_conn_up(t->link->conn) ||
	    key_prefixes_match(&t->prefixes, key))
		return true;
	pause_cache(t, "clients with CLIENT TRACKING share the connection");
	return false;
}

void tracking_table_fini(struct tracking_table *t)
{
	key_prefixes_fini(&t->prefixes);
}

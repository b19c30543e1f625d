#include "agent/ctl/backup/key_copy.h"

#include "common/proto/redis/codec_resp_types.h"

enum {
	UNSENT_MAX = 8 << 20, /* bytes that wait for the target, before the reader must wait */
	UNCONFIRMED_MAX = 32 << 20, /* a primary drops a replica that falls far behind */
	PAGES = 4, /* that are copied at once, so that no server waits for the other */
};

/* The keys of one reply to SCAN. */
struct key_page {
	struct scratch reply;
	struct arena keys;
	size_t open_keys;
};

struct database_copy {
	struct calls *calls;
	struct store_link *reader;
	struct target *target;
	struct key_counts *counts;
	bool has_deadlines, has_blessed_keys;
	uint64_t found_keys, unconfirmed_bytes;
	struct scratch next_page; /* the reply to SCAN */
	bool is_scanning;
	struct key_page pages[PAGES];
	struct scratch request;
};

struct copied_key {
	struct database_copy *copy;
	struct key_page *page;
	struct slice name;
	int64_t deadline_ms; /* Unix time; 0 or less: none */
	bool is_blessed;     /* a dump leaves this flag out */
	struct store_link *owner;
};

static void ask(struct database_copy *k, struct store_link *l, server_answer_fn fn, void *ctx,
		const struct slice *words, size_t count)
{
	scratch_clear(&k->request);
	resp_put_command(&k->request, words, count);
	link_ask(l, SERVER_RESP, scratch_slice(&k->request), fn, ctx);
}

static void refuse_key(const struct copied_key *key, struct store_link *l, struct slice reply)
{
	struct arena *a = &key->copy->calls->arena;
	link_refused(l, arena_printf(a, "the key %s", printable_text(a, key->name)), reply);
}

static void on_restored(void *ctx, const struct server_answer *a)
{
	const struct copied_key *key = ctx;
	key->page->open_keys--;
	if (!link_got(key->owner, a)) return;
	if (slice_begins(a->bytes, SLICE("-BUSYKEY"))) key->copy->counts->present++;
	else if (resp_is_error(a->bytes)) refuse_key(key, key->owner, a->bytes);
	else key->copy->counts->copied++;
}

static void on_deadline(void *ctx, const struct server_answer *a)
{
	struct copied_key *key = ctx;
	if (link_got(key->copy->reader, a) && !resp_integer(a->bytes, &key->deadline_ms))
		refuse_key(key, key->copy->reader, a->bytes);
}

static void on_flags(void *ctx, const struct server_answer *a)
{
	struct copied_key *key = ctx;
	key->is_blessed = link_got(key->copy->reader, a) && resp_elements(a->bytes).n > 0;
}

static void on_blessed(void *ctx, const struct server_answer *a)
{
	const struct copied_key *key = ctx;
	key->page->open_keys--;
	const bool has_expired = slice_begins(a->bytes, SLICE("-ERR no such key"));
	if (link_got(key->owner, a) && resp_is_error(a->bytes) && !has_expired)
		refuse_key(key, key->owner, a->bytes);
}

static void on_dump(void *ctx, const struct server_answer *a)
{
	struct copied_key *key = ctx;
	struct database_copy *k = key->copy;
	char deadline[24] = "0";
	key->page->open_keys--;
	if (!link_got(k->reader, a) || resp_is_nil(a->bytes)) return;
	k->found_keys++;
	if (resp_is_error(a->bytes)) refuse_key(key, k->reader, a->bytes);
	if (k->target == NULL) {
		k->counts->copied++;
		return;
	}
	if (key->deadline_ms > 0)
		snprintf(deadline, sizeof(deadline), "%lld", (long long)key->deadline_ms);
	key->owner = k->target->servers.items[ring_lookup(k->target->ring, key->name, NULL)].link;
	k->unconfirmed_bytes += key->name.n + a->bytes.n;
	key->page->open_keys++;
	ask(k, key->owner, on_restored, key,
	    RESP_WORDS(SLICE("RESTORE"), key->name, slice_of(deadline), resp_text(a->bytes),
		       SLICE("ABSTTL")));
	if (!key->is_blessed) return;
	/* Also if the key is present: an interrupted restore may have stopped before its flag. */
	key->page->open_keys++;
	ask(k, key->owner, on_blessed, key,
	    RESP_WORDS(SLICE("BLESS"), SLICE("SET"), key->name, SLICE("NO-EVICT")));
}

static void on_page(void *ctx, const struct server_answer *a)
{
	struct database_copy *k = ctx;
	k->is_scanning = false;
	if (link_got(k->reader, a)) scratch_puts(&k->next_page, a->bytes);
}

static void ask_page(struct database_copy *k, uint64_t cursor)
{
	char text[24];
	snprintf(text, sizeof(text), "%llu", (unsigned long long)cursor);
	k->is_scanning = true;
	ask(k, k->reader, on_page, k,
	    RESP_WORDS(SLICE("SCAN"), slice_of(text), SLICE("COUNT"), SLICE("1000")));
}

static void pace_reader(void *ctx)
{
	const struct database_copy *k = ctx;
	size_t unsent = 0;
	array_each (s, k->target->servers) unsent += server_conn_unsent(s->link->conn);
	server_conn_hold(k->reader->conn, unsent > UNSENT_MAX);
}

static void page_fini(struct key_page *p)
{
	scratch_fini(&p->reply);
	arena_fini(&p->keys);
}

/* Begins to copy the keys of k->next_page, and asks for the page after it, if there is one. */
static void copy_page(struct database_copy *k, struct key_page *p)
{
	struct scan_page page = { 0 };
	page_fini(p);
	*p = (struct key_page){ .reply = k->next_page };
	k->next_page = (struct scratch){ 0 };
	if (!redis_scan_read(scratch_slice(&p->reply), &page))
		link_refused(k->reader, "SCAN", scratch_slice(&p->reply));
	if (page.cursor != 0) ask_page(k, page.cursor);
	struct copied_key *key = arena_alloc(&p->keys, (page.elements.left + 1) * sizeof(*key));
	for (; page.elements.left > 0; key++) {
		*key = (struct copied_key){ .copy = k,
					    .page = p,
					    .name = resp_text(resp_next(&page.elements)) };
		if (resp_key_is_ours(key->name)) {
			k->found_keys++;
			continue;
		}
		if (k->has_deadlines)
			ask(k, k->reader, on_deadline, key,
			    RESP_WORDS(SLICE("PEXPIRETIME"), key->name));
		if (k->has_blessed_keys)
			ask(k, k->reader, on_flags, key,
			    RESP_WORDS(SLICE("BLESS"), SLICE("GET"), key->name));
		ask(k, k->reader, on_dump, key, RESP_WORDS(SLICE("DUMP"), key->name));
		p->open_keys++;
	}
}

/* Waits for the next reply to SCAN, and until `room` is free for it. False: there is none. */
static bool await_page(struct database_copy *k, const struct key_page *room)
{
	while (!calls_failed(k->calls) && (k->is_scanning || room->open_keys > 0)) {
		io_loop_turn(&k->calls->links.loop);
		if (k->target != NULL) pace_reader(k);
	}
	return !calls_failed(k->calls) && k->next_page.n > 0;
}

void keys_copy(struct calls *c, struct store_link *reader, const struct info_database *database,
	       struct target *target, struct key_counts *counts)
{
	struct database_copy k = { c, reader, target, counts,
				   .has_deadlines = database->expires > 0 };
	k.has_blessed_keys = redis_info_number(call_info(reader), "blessed_keys") > 0;
	call_select(reader, database->number);
	ask_page(&k, 0);
	c->links.on_turn = target != NULL ? pace_reader : NULL;
	c->links.ctx = &k;
	for (size_t i = 0; await_page(&k, &k.pages[i]); i = (i + 1) % PAGES) {
		copy_page(&k, &k.pages[i]);
		if (target == NULL || k.unconfirmed_bytes < UNCONFIRMED_MAX) continue;
		target_await_replicas(target);
		k.unconfirmed_bytes = 0;
	}
	links_wait(&c->links);
	c->links.on_turn = NULL;
	for (size_t i = 0; i < PAGES; i++) page_fini(&k.pages[i]);
	if (database->keys > k.found_keys) counts->expired += database->keys - k.found_keys;
	scratch_fini(&k.next_page);
	scratch_fini(&k.request);
}

#include "agent/ctl/repair/memcached_racks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_edit.h"
#include "common/proto/memcached/codec_mc_meta.h"
#include "common/model/pool/own_names.h"
#include "common/proto/memcached/metadump.h"

enum {
	LIST_TRIES = 100, /* retry while the server is listing its keys for another client */
	LIST_PAUSE_US = 200000,
};

/* --- counting and listing ------------------------------------------------------------------ */

struct counting {
	struct store_link *link;
	uint64_t keys;
};

static void on_stat(void *ctx, const struct server_answer *a)
{
	struct counting *c = ctx;
	if (link_got(c->link, a)) slice_number_after(a->bytes, "STAT curr_items ", &c->keys);
}

static bool memcached_count(struct rack_node *node, uint64_t *keys_out)
{
	struct counting c = { .link = node->link };
	link_ask(c.link, SERVER_LINES, SLICE("stats\r\n"), on_stat, &c);
	const bool is_good = links_wait(c.link->set);
	*keys_out = c.keys;
	return is_good;
}

/* memcached's crawler holds locks while it waits for a slow reader. So the list of keys is read at
 * full speed into a file, and processed from there. Each entry is one byte with the key's length,
 * and then the key. */
struct dumping {
	struct store_link *link;
	FILE *file;
	uint64_t keys;
	char last_line[100];
};

static void on_dump_line(void *ctx, const struct server_answer *a)
{
	struct dumping *d = ctx;
	struct metadump_item item;
	if (a->why != NULL) return;
	if (!a->more) {
		snprintf(d->last_line, sizeof(d->last_line), "%.*s", (int)a->bytes.n, a->bytes.p);
	} else if (metadump_read(a->bytes, &item) &&
		   !slice_begins((struct slice){ item.key, item.key_bytes },
				 SLICE(OWN_GUTTER_PREFIX))) {
		fputc((int)item.key_bytes, d->file);
		fwrite(item.key, 1, item.key_bytes, d->file);
		d->keys++;
	}
}

static bool dump_try(struct dumping *d, const char *request)
{
	if (d->file != NULL) fclose(d->file);
	*d = (struct dumping){ .link = d->link, .file = tmpfile() };
	if (d->file == NULL) links_fail(d->link->set, "no temporary file: %s", strerror(errno));
	link_ask_dump(d->link, slice_of(request), on_dump_line, d);
	return links_wait(d->link->set) &&
	       metadump_end_of(slice_of(d->last_line)) == METADUMP_COMPLETE;
}

static bool dump_must_wait(const struct dumping *d)
{
	const enum metadump_end end = metadump_end_of(slice_of(d->last_line));
	return end == METADUMP_BUSY || end == METADUMP_DELAYED;
}

static FILE *dump_keys(struct store_link *link)
{
	struct dumping d = { .link = link };
	bool is_whole = false;
	for (unsigned i = 0; i < LIST_TRIES && !is_whole && !links_failed(link->set); i++) {
		is_whole = dump_try(&d, METADUMP_HASH) && d.keys > 0;
		if (!is_whole && !dump_must_wait(&d)) is_whole = dump_try(&d, METADUMP_ALL);
		if (is_whole || !dump_must_wait(&d)) break;
		clock_sleep_us(LIST_PAUSE_US);
	}
	if (!is_whole) link_refused(link, "lru_crawler metadump", slice_of(d.last_line));
	else if (fflush(d.file) != 0 || ferror(d.file) || fseek(d.file, 0, SEEK_SET) != 0)
		links_fail(link->set, "the list of keys cannot be kept: %s", strerror(errno));
	return d.file;
}

static bool memcached_list(struct listing *l, uint32_t wanted, listed_fn fn, void *ctx)
{
	char key[UINT8_MAX];
	if (l->keys == NULL) l->keys = dump_keys(l->node->link);
	if (l->keys == NULL || links_failed(l->node->link->set)) return false;
	for (uint32_t i = 0; i < wanted && !l->is_over; i++) {
		const int n = fgetc(l->keys);
		l->is_over = n == EOF || fread(key, 1, (size_t)n, l->keys) != (size_t)n;
		if (!l->is_over) fn(ctx, (struct slice){ key, (size_t)n });
	}
	return true;
}

/* --- checking ------------------------------------------------------------------------------ */

static bool key_is_text(struct slice key)
{
	return mc_span(key.p, key.p + key.n) == key.p + key.n;
}

/* Send the meta command "VERB KEY FLAGS", followed by `body`. The key is sent in base64 if
 * necessary. */
static void ask_meta(struct store_link *link, const char *verb, struct slice key, const char *flags,
		     struct slice body, server_answer_fn fn, void *ctx)
{
	struct scratch request = { 0 };
	scratch_printf(&request, "%s ", verb);
	if (key_is_text(key)) scratch_puts(&request, key);
	else mc_put_base64(key, &request);
	scratch_printf(&request, " %s%s\r\n", flags, key_is_text(key) ? "" : " b");
	scratch_puts(&request, body);
	link_ask(link, SERVER_META, scratch_slice(&request), fn, ctx);
	scratch_fini(&request);
}

/* An answer to "mg KEY v f t c". */
struct stored_item {
	bool exists;
	struct slice body; /* the value, with its CRLF */
	uint64_t flags, cas;
	bool expires;
	uint64_t left_s;
};

static bool item_read(struct store_link *link, const struct server_answer *a,
		      struct stored_item *out)
{
	*out = (struct stored_item){ 0 };
	if (!link_got(link, a)) return false;
	if (slice_begins(a->bytes, SLICE("EN"))) return true;
	out->exists = slice_begins(a->bytes, SLICE("VA ")) || slice_begins(a->bytes, SLICE("HD"));
	if (!out->exists) {
		link_refused(link, "mg, which memcached knows since 1.6", a->bytes);
		return false;
	}
	const char *end = memchr(a->bytes.p, '\n', a->bytes.n);
	const struct slice line = { a->bytes.p, (size_t)(end - a->bytes.p) + 1 };
	out->body = (struct slice){ line.p + line.n, a->bytes.n - line.n };
	slice_number_after(line, " f", &out->flags);
	slice_number_after(line, " c", &out->cas);
	out->expires = slice_number_after(line, " t", &out->left_s); /* "t-1" means no expiry */
	if (out->left_s > UINT32_MAX) out->left_s = UINT32_MAX; /* memcached's clock has 32 bits */
	return true;
}

static void on_check(void *ctx, const struct server_answer *a)
{
	const struct rack_check *check = ctx;
	struct stored_item item;
	if (!item_read(check->node->link, a, &item)) return;
	*check->state_out = (struct rack_state){
		.exists = item.exists,
		.digest = XXH3_64bits_withSeed(item.body.p, item.body.n, item.flags),
		.bytes = item.body.n,
		.cas = item.cas,
		.deadline_ms = item.expires ? rack_now_ms() + (int64_t)item.left_s * 1000 : 0,
	};
}

/* Read the state of each key. The flag `u` keeps `mg` from bumping the item in the LRU. */
static bool memcached_check_keys(struct links *links, const struct rack_check *checks, size_t count,
				 enum check_depth depth)
{
	struct rack_check *own = xcalloc(count + 1, sizeof(*own));
	for (size_t i = 0; i < count; i++) {
		own[i] = checks[i];
		*own[i].state_out = (struct rack_state){ 0 };
		/* Meta commands take a binary key only in base64, and only up to a certain length.
		 * A longer binary key cannot be read, so it counts as missing in every rack. */
		if (own[i].key.n > MC_BASE64_KEY_MAX && !key_is_text(own[i].key)) continue;
		ask_meta(own[i].node->link, "mg", own[i].key,
			 depth == CHECK_CONTENTS ? "v f t c u" : "u", (struct slice){ 0 }, on_check,
			 &own[i]);
	}
	const bool is_good = links_wait(links);
	free(own);
	return is_good;
}

/* --- copying ------------------------------------------------------------------------------- */

struct transfer {
	struct key_repair *repair;
	struct store_link *target;
};

static void on_stored(void *ctx, const struct server_answer *a)
{
	const struct transfer *t = ctx;
	if (!link_got(t->target, a)) return;
	if (slice_begins(a->bytes, SLICE("HD")) || slice_begins(a->bytes, SLICE("OK")))
		t->repair->is_done = true;
	else if (slice_begins(a->bytes, SLICE("SERVER_ERROR object too large")))
		t->repair->why_not = "the target takes no item of this size";
	else if (!slice_begins(a->bytes, SLICE("NS")) && !slice_begins(a->bytes, SLICE("EX")) &&
		 !slice_begins(a->bytes, SLICE("NF")))
		link_refused(t->target, "ms", a->bytes);
}

static long long exptime_of(const struct stored_item *item)
{
	/* Delete a key by storing an expired value, because memcached 1.6.10 to 1.6.12 refuse every
	 * `md` with a cas. */
	if (!item->exists || (item->expires && item->left_s == 0)) return -1;
	if (!item->expires) return 0;
	return mc_exptime_of(item->left_s, clock_wall_us() / 1000000);
}

static void on_fetched(void *ctx, const struct server_answer *a)
{
	struct transfer *t = ctx;
	const struct rack_state *there = t->repair->at_target;
	struct stored_item item;
	char flags[128], condition[32] = "ME";
	if (!item_read(t->repair->source->link, a, &item)) return;
	if (!item.exists && !there->exists) return;
	if (there->exists)
		snprintf(condition, sizeof(condition), "C%llu", (unsigned long long)there->cas);
	const struct slice body = item.body.n >= 2 ? item.body : SLICE("\r\n");
	snprintf(flags, sizeof(flags), "%zu F%llu T%lld %s", body.n - 2,
		 (unsigned long long)item.flags, exptime_of(&item), condition);
	ask_meta(t->target, "ms", t->repair->key, flags, body, on_stored, t);
}

static bool memcached_copy(struct rack_node *target, struct key_repair *repairs, size_t count,
			   uint32_t tolerance_ms)
{
	(void)tolerance_ms;
	struct transfer *transfers = xcalloc(count + 1, sizeof(*transfers));
	for (size_t i = 0; i < count; i++) {
		struct key_repair *o = &repairs[i];
		transfers[i] = (struct transfer){ o, target->link };
		if (o->at_target->exists && o->at_target->cas == 0)
			o->why_not = "the target runs without cas (-C)";
		else
			ask_meta(o->source->link, "mg", o->key, "v f t u", (struct slice){ 0 },
				 on_fetched, &transfers[i]);
	}
	const bool is_good = links_wait(target->link->set);
	free(transfers);
	return is_good;
}

const struct repair_ops memcached_repair_ops = { memcached_count, memcached_list,
						 memcached_check_keys, memcached_copy };

#include "agent/ctl/repair/redis_value.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/codec_resp_request.h"
#include "common/proto/redis/redis_replies.h"

enum {
	STRING_PAGE_BYTES = 128 << 10,
	PAGE_BYTES = 256 << 10, /* the intended size of a page of elements */
	PAGE_FIRST = 64,
	PAGE_MAX = 1024,
	NUMBER_CHARS = 48,
	HLL_CACHE_AT = 8, /* offset of the cached count in a HyperLogLog's header */
	HLL_HEADER_BYTES = 16,
	DUMP_FOOTER_BYTES = 10, /* the version of the format, and a checksum */
};

/* The TTL of a temporary key, so that an aborted repair leaves nothing behind. */
#define STAGED_TTL_MS "3600000"

struct redis_type {
	const char *name;
	void (*ask)(struct redis_reading *r);
	/* Adds the page to the digest, and moves the cursor. */
	void (*take)(struct redis_reading *r, struct slice answer);
	const char *read_verb;
	/* The command that appends a page to a copy; NULL if only a dump can copy the type. */
	const char *build_verb;
	unsigned words; /* strings per element, such as 2 for a field and its value */
};

static struct slice next_text(struct slice *values)
{
	return values->n > 0 ? resp_text(resp_next_value(values)) : (struct slice){ 0 };
}

static struct slice number_text(uint64_t n, char room[NUMBER_CHARS])
{
	snprintf(room, NUMBER_CHARS, "%llu", (unsigned long long)n);
	return slice_of(room);
}

static void digest_add(struct redis_reading *r, struct slice bytes)
{
	r->state_out->digest = XXH3_64bits_withSeed(bytes.p, bytes.n, r->state_out->digest);
}

/* Returns false if the reading must stop. If the key was deleted or has changed its type meanwhile,
 * it gets a random digest, so that it equals no other value. */
static bool answer_is_good(struct redis_reading *r, const struct server_answer *a, const char *verb)
{
	if (!link_got(r->node->link, a)) return false;
	if (!resp_is_error(a->bytes)) return true;
	if (slice_begins(a->bytes, SLICE("-WRONGTYPE")) ||
	    slice_begins(a->bytes, SLICE("-ERR no such key")))
		random_bytes(&r->state_out->digest, sizeof(r->state_out->digest));
	else link_refused(r->node->link, verb, a->bytes);
	return false;
}

/* --- building ------------------------------------------------------------------------------ */

static void on_built(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	if (link_got(r->builder, a) && resp_is_error(a->bytes))
		link_refused(r->builder, r->type->build_verb, a->bytes);
}

/* Called when the target has stored a page. Read the next page only now, so that at most one page
 * of a key is in flight. */
static void on_page_built(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	on_built(r, a);
	if (!r->is_last) r->type->ask(r);
}

static bool are_bulk_strings(struct slice values, uint64_t count)
{
	for (uint64_t i = 0; i < count; i++)
		if (next_text(&values).p == NULL) return false;
	return values.n == 0;
}

/* Append a page to the copy on the target. First check that `values` consists of exactly `count`
 * bulk strings, because the target would run any extra data as a command. */
static void build(struct redis_reading *r, struct slice values, uint64_t count)
{
	struct scratch request = { 0 };
	if (r->builder == NULL || count == 0) return;
	if (!are_bulk_strings(values, count)) {
		links_fail(r->builder->set, "%s: its answer to %s has the wrong form",
			   r->node->link->name, r->type->read_verb);
		return;
	}
	resp_put_head(&request, '*', count + 2);
	resp_put_bulk(&request, slice_of(r->type->build_verb));
	resp_put_bulk(&request, r->staged);
	scratch_puts(&request, values);
	link_ask(r->builder, SERVER_RESP, scratch_slice(&request), on_built, r);
	scratch_fini(&request);
}

/* --- pages --------------------------------------------------------------------------------- */

static void on_page(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	if (!answer_is_good(r, a, r->type->read_verb)) return;
	r->state_out->bytes += a->bytes.n;
	r->type->take(r, a->bytes);
	const uint64_t fits = (uint64_t)r->page * PAGE_BYTES / a->bytes.n;
	r->page = fits < 1 ? 1 : (uint32_t)(fits < PAGE_MAX ? fits : PAGE_MAX);
	const struct slice expire[] = { SLICE("PEXPIRE"), r->staged, SLICE(STAGED_TTL_MS) };
	if (r->builder != NULL) link_ask_redis(r->builder, expire, 3, on_page_built, r);
	else if (!r->is_last) r->type->ask(r);
}

static void ask_range(struct redis_reading *r, uint64_t length)
{
	char from[NUMBER_CHARS], to[NUMBER_CHARS];
	const struct slice words[] = { slice_of(r->type->read_verb), r->key,
				       number_text(r->offset, from),
				       number_text(r->offset + length - 1, to),
				       SLICE("WITHSCORES") };
	link_ask_redis(r->node->link, words, r->type->words == 2 ? 5 : 4, on_page, r);
}

static void string_ask(struct redis_reading *r)
{
	ask_range(r, STRING_PAGE_BYTES);
}

/* Leave a HyperLogLog's cached count out of the digest, because equal values can have different
 * cached counts. PFCOUNT updates the cache, but is routed as a read, and so reaches only one
 * rack. */
static void string_take(struct redis_reading *r, struct slice answer)
{
	struct slice text = resp_text(answer);
	r->is_last = text.n < STRING_PAGE_BYTES;
	if (r->offset == 0 && text.n >= HLL_HEADER_BYTES && slice_begins(text, SLICE("HYLL")) &&
	    (unsigned char)text.p[4] <= 1) {
		digest_add(r, (struct slice){ text.p, HLL_CACHE_AT });
		text = (struct slice){ text.p + HLL_HEADER_BYTES, text.n - HLL_HEADER_BYTES };
	}
	digest_add(r, text);
	r->offset += STRING_PAGE_BYTES;
	build(r, answer, 1);
}

static void ranked_ask(struct redis_reading *r)
{
	ask_range(r, r->page);
}

static void list_take(struct redis_reading *r, struct slice answer)
{
	struct resp_cursor all;
	resp_enter(answer, &all);
	for (struct slice rest = all.bytes; rest.n > 0;) digest_add(r, next_text(&rest));
	r->offset += all.left;
	r->is_last = all.left < r->page;
	build(r, all.bytes, all.left);
}

/* Add a score to the digest as a number, not as text, because Redis versions print the same score
 * differently. */
static void digest_add_score(struct redis_reading *r, struct slice text)
{
	char digits[2 * NUMBER_CHARS];
	snprintf(digits, sizeof(digits), "%.*s", (int)text.n, text.n > 0 ? text.p : "");
	const double score = strtod(digits, NULL) + 0.0; /* -0 becomes 0 */
	char bytes[sizeof(score)];
	memcpy(bytes, &score, sizeof(score));
	digest_add(r, (struct slice){ bytes, sizeof(bytes) });
}

static void zset_take(struct redis_reading *r, struct slice answer)
{
	struct scratch swapped = { 0 };
	struct resp_cursor all;
	resp_enter(answer, &all);
	const uint64_t count = all.left;
	for (struct slice rest = all.bytes; rest.n > 0;) {
		const struct slice member = next_text(&rest), score = next_text(&rest);
		digest_add(r, member);
		digest_add_score(r, score);
		if (r->builder == NULL) continue;
		resp_put_bulk(&swapped, score);
		resp_put_bulk(&swapped, member);
	}
	r->offset += count / 2;
	r->is_last = count / 2 < r->page;
	build(r, scratch_slice(&swapped), count);
	scratch_fini(&swapped);
}

/* --- sets and hashes ----------------------------------------------------------------------- */

static void scan_ask(struct redis_reading *r)
{
	char count[NUMBER_CHARS];
	const struct slice words[] = { slice_of(r->type->read_verb), r->key,
				       slice_of(r->cursor[0] != '\0' ? r->cursor : "0"),
				       SLICE("COUNT"), number_text(r->page, count) };
	link_ask_redis(r->node->link, words, 5, on_page, r);
}

static bool is_hash(const struct redis_reading *r)
{
	return r->type->words == 2;
}

static const char *ttls_verb(const struct redis_reading *r)
{
	return is_hash(r) ? "HPTTL" : "SPTTL";
}

static bool *lacks_ttls(const struct redis_reading *r)
{
	return is_hash(r) ? &r->node->lacks_field_ttls : &r->node->lacks_member_ttls;
}

/* "Field" also means the member of a set. */
static void on_field_ttls(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	int64_t left_ms;
	if (a->why == NULL && slice_begins(a->bytes, SLICE("-ERR unknown command"))) {
		*lacks_ttls(r) = true;
		return;
	}
	if (!answer_is_good(r, a, ttls_verb(r))) return;
	for (struct slice rest = resp_elements(a->bytes); rest.n > 0;) {
		if (!resp_integer(resp_next_value(&rest), &left_ms) || left_ms < 0) continue;
		r->deadline_sum_ms += (double)rack_deadline_ms(left_ms);
		r->state_out->fields_deadline_ms =
		    (int64_t)(r->deadline_sum_ms / (double)++r->timed_fields);
		r->state_out->digest++; /* the number of fields with a TTL is part of the digest */
		r->state_out->needs_dump = true;
	}
}

static void ask_field_ttls(struct redis_reading *r, struct slice page, uint64_t fields)
{
	struct scratch request = { 0 };
	char count[NUMBER_CHARS];
	resp_put_head(&request, '*', fields + 4);
	resp_put_bulk(&request, slice_of(ttls_verb(r)));
	resp_put_bulk(&request, r->key);
	resp_put_bulk(&request, slice_of(is_hash(r) ? "FIELDS" : "MEMBERS"));
	resp_put_bulk(&request, number_text(fields, count));
	for (uint64_t i = 0; i < fields; i++) {
		resp_put_bulk(&request, next_text(&page));
		if (is_hash(r)) next_text(&page);
	}
	link_ask(r->node->link, SERVER_RESP, scratch_slice(&request), on_field_ttls, r);
	scratch_fini(&request);
}

/* The elements have no order, so their digests are added up. */
static void scan_take(struct redis_reading *r, struct slice answer)
{
	struct scan_page page;
	redis_scan_read(answer, &page);
	const struct slice all = page.elements.bytes;
	const uint64_t count = page.elements.left;
	snprintf(r->cursor, sizeof(r->cursor), "%llu", (unsigned long long)page.cursor);
	r->is_last = page.cursor == 0;
	for (struct slice rest = all; rest.n > 0;) {
		uint64_t element = 0;
		for (unsigned i = 0; i < r->type->words; i++) {
			const struct slice word = next_text(&rest);
			element = XXH3_64bits_withSeed(word.p, word.n, element);
		}
		r->state_out->digest += element;
	}
	if (count >= r->type->words && !*lacks_ttls(r))
		ask_field_ttls(r, all, count / r->type->words);
	build(r, all, count);
}

/* --- streams ------------------------------------------------------------------------------- */

/* Add to the digest only those fields of XINFO that are the same in every rack and every Redis
 * version. */
static void digest_add_facts(struct redis_reading *r, struct slice pairs)
{
	static const char *const facts[] = { "last-generated-id", "name", "pending",
					     "last-delivered-id" };
	struct resp_cursor rest;
	for (resp_enter(pairs, &rest); rest.left >= 2;) {
		const struct slice name = resp_text(resp_next(&rest)), value = resp_next(&rest);
		for (size_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++)
			if (slice_eq(name, slice_of(facts[i]))) digest_add(r, value);
	}
}

static void on_stream_facts(void *ctx, const struct server_answer *a)
{
	if (answer_is_good(ctx, a, "XINFO")) digest_add_facts(ctx, a->bytes);
}

static void on_stream_groups(void *ctx, const struct server_answer *a)
{
	if (!answer_is_good(ctx, a, "XINFO")) return;
	for (struct slice rest = resp_elements(a->bytes); rest.n > 0;)
		digest_add_facts(ctx, resp_next_value(&rest));
}

/* Redis 5 has no exclusive ranges, so each page begins with the last entry of the previous page.
 * stream_take() skips that entry. */
static void stream_ask(struct redis_reading *r)
{
	char count[NUMBER_CHARS];
	const struct slice from = slice_of(r->cursor[0] != '\0' ? r->cursor : "-");
	const struct slice words[] = {
		SLICE("XRANGE"), r->key,	 from,
		SLICE("+"),	 SLICE("COUNT"), number_text(r->page + 1, count)
	};
	link_ask_redis(r->node->link, words, 6, on_page, r);
}

static void stream_take(struct redis_reading *r, struct slice answer)
{
	struct resp_cursor all;
	resp_enter(answer, &all);
	for (struct slice rest = all.bytes; rest.n > 0;) {
		const struct slice entry = resp_next_value(&rest);
		const struct slice id = resp_text(resp_element(entry, 0));
		if (id.n == 0 || slice_eq(id, slice_of(r->cursor))) continue;
		digest_add(r, entry);
		snprintf(r->cursor, sizeof(r->cursor), "%.*s", (int)id.n, id.p);
	}
	r->is_last = all.left <= r->page;
	if (!r->is_last) return;
	const struct slice stream[] = { SLICE("XINFO"), SLICE("STREAM"), r->key };
	const struct slice groups[] = { SLICE("XINFO"), SLICE("GROUPS"), r->key };
	link_ask_redis(r->node->link, stream, 3, on_stream_facts, r);
	link_ask_redis(r->node->link, groups, 3, on_stream_groups, r);
}

/* --- types of modules ---------------------------------------------------------------------- */

static void dump_ask(struct redis_reading *r)
{
	const struct slice words[] = { SLICE("DUMP"), r->key };
	link_ask_redis(r->node->link, words, 2, on_page, r);
}

static void dump_take(struct redis_reading *r, struct slice answer)
{
	const struct slice dump = resp_text(answer);
	if (dump.n > DUMP_FOOTER_BYTES)
		digest_add(r, (struct slice){ dump.p, dump.n - DUMP_FOOTER_BYTES });
	r->is_last = true;
}

/* --- the beginning ------------------------------------------------------------------------- */

static const struct redis_type types[] = {
	{ "+string\r\n", string_ask, string_take, "GETRANGE", "APPEND", 1 },
	{ "+list\r\n", ranked_ask, list_take, "LRANGE", "RPUSH", 1 },
	{ "+zset\r\n", ranked_ask, zset_take, "ZRANGE", "ZADD", 2 },
	{ "+set\r\n", scan_ask, scan_take, "SSCAN", "SADD", 1 },
	{ "+hash\r\n", scan_ask, scan_take, "HSCAN", "HMSET", 2 },
	{ "+stream\r\n", stream_ask, stream_take, "XRANGE", NULL, 1 },
	{ NULL, dump_ask, dump_take, "DUMP", NULL, 1 },
};

static void on_ttl(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	int64_t left_ms;
	if (!answer_is_good(r, a, "PTTL")) return;
	if (resp_integer(a->bytes, &left_ms) && left_ms >= 0)
		r->state_out->deadline_ms = rack_deadline_ms(left_ms);
	else if (slice_eq(a->bytes, SLICE(":-2\r\n"))) r->state_out->exists = false;
}

/* A user who may not ask compares and repairs the values alone. */
static void on_flags(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	if (a->why != NULL) return;
	r->node->lacks_bless |= slice_begins(a->bytes, SLICE("-ERR unknown command")) ||
				slice_begins(a->bytes, SLICE("-NOPERM"));
	r->state_out->is_blessed = resp_elements(a->bytes).n > 0;
}

static void on_type(void *ctx, const struct server_answer *a)
{
	struct redis_reading *r = ctx;
	if (!answer_is_good(r, a, "TYPE") || slice_eq(a->bytes, SLICE("+none\r\n"))) return;
	for (r->type = types; r->type->name != NULL; r->type++)
		if (slice_eq(a->bytes, slice_of(r->type->name))) break;
	r->state_out->exists = true;
	r->state_out->needs_dump = r->type->build_verb == NULL;
	if (r->state_out->needs_dump && r->builder != NULL) return;
	digest_add(r, a->bytes);
	const struct slice ttl[] = { SLICE("PTTL"), r->key };
	link_ask_redis(r->node->link, ttl, 2, on_ttl, r);
	const struct slice flags[] = { SLICE("BLESS"), SLICE("GET"), r->key };
	if (!r->node->lacks_bless) link_ask_redis(r->node->link, flags, 3, on_flags, r);
	r->type->ask(r);
}

void redis_value_read(struct redis_reading *r)
{
	const struct slice words[] = { SLICE("TYPE"), r->key };
	*r->state_out = (struct rack_state){ 0 };
	r->page = PAGE_FIRST;
	link_ask_redis(r->node->link, words, 2, on_type, r);
}

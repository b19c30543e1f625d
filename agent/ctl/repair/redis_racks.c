#include "agent/ctl/repair/redis_racks.h"

#include <stdlib.h>

#include "agent/ctl/repair/redis_value.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp_reply.h"
#include "common/proto/redis/codec_resp_request.h"
#include "common/proto/redis/codec_resp_types.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_heal.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"

enum {
	DUMP_BYTES_MAX = 1 << 20, /* a larger value goes in pages, so that Redis does not stall */
	TRANSACTION_BYTES_MAX = 4 << 20,
	NUMBER_CHARS = 24,
	STAGED_CHARS = 64,
	PUT_KEY_WORDS = 5,
};

/* A request whose answer is kept. */
struct kept_answer {
	struct store_link *link;
	const char *verb;
	struct scratch answer;
};

static void on_answer(void *ctx, const struct server_answer *a)
{
	struct kept_answer *q = ctx;
	if (!link_got(q->link, a)) return;
	if (resp_is_error(a->bytes)) link_refused(q->link, q->verb, a->bytes);
	else scratch_puts(&q->answer, a->bytes);
}

/* For a command whose answer matters only if it is an error. */
static void on_write_reply(void *link, const struct server_answer *a)
{
	if (link_got(link, a) && resp_is_error(a->bytes)) link_refused(link, "a write", a->bytes);
}

void redis_ask_script(struct store_link *link, const char *script, const char *const *first,
		      struct slice rest, uint64_t rest_count)
{
	struct scratch request = { 0 };
	size_t count = 0;
	while (first[count] != NULL) count++;
	resp_put_head(&request, '*', 3 + count + rest_count);
	resp_put_bulk(&request, SLICE("EVAL"));
	resp_put_bulk(&request, slice_of(script));
	resp_put_bulk(&request, SLICE("0"));
	for (size_t i = 0; i < count; i++) resp_put_bulk(&request, slice_of(first[i]));
	scratch_puts(&request, rest);
	link_ask(link, SERVER_RESP, scratch_slice(&request), on_write_reply, link);
	scratch_fini(&request);
}

/* --- listing and checking ------------------------------------------------------------------ */

static bool redis_count(struct rack_node *node, uint64_t *keys_out)
{
	struct kept_answer q = { .link = node->link, .verb = "DBSIZE" };
	int64_t keys = 0;
	link_ask_redis(q.link, &SLICE("DBSIZE"), 1, on_answer, &q);
	const bool is_good = links_wait(q.link->set);
	if (is_good) resp_integer(scratch_slice(&q.answer), &keys);
	*keys_out = (uint64_t)keys;
	scratch_fini(&q.answer);
	return is_good;
}

static bool take_page(struct listing *l, struct slice answer, listed_fn fn, void *ctx)
{
	struct scan_page page;
	if (!redis_scan_read(answer, &page)) return false;
	l->cursor = page.cursor;
	while (page.elements.left > 0) {
		const struct slice key = resp_text(resp_next(&page.elements));
		if (l->reported != NULL && page.elements.left > 0) resp_next(&page.elements);
		if (key.p != NULL && !resp_key_is_ours(key)) fn(ctx, key);
	}
	l->is_over = l->cursor == 0;
	return true;
}

static bool redis_list(struct listing *l, uint32_t wanted, listed_fn fn, void *ctx)
{
	struct kept_answer q = { .link = l->node->link, .verb = "SCAN" };
	char cursor[NUMBER_CHARS], count[NUMBER_CHARS];
	snprintf(cursor, sizeof(cursor), "%llu", (unsigned long long)l->cursor);
	snprintf(count, sizeof(count), "%u", wanted);
	char *hash = xasprintf(REDIS_REPORTS_PREFIX "%s", l->reported != NULL ? l->reported : "");
	struct slice words[] = { SLICE("HSCAN"), slice_of(hash), slice_of(cursor), SLICE("COUNT"),
				 slice_of(count) };
	const size_t skipped = l->reported == NULL;
	if (skipped > 0) words[1] = SLICE("SCAN");
	link_ask_redis(q.link, words + skipped, 5 - skipped, on_answer, &q);
	free(hash);
	if (links_wait(q.link->set) && !take_page(l, scratch_slice(&q.answer), fn, ctx))
		link_refused(q.link, "SCAN", scratch_slice(&q.answer));
	scratch_fini(&q.answer);
	return !links_failed(q.link->set);
}

static void on_exists(void *ctx, const struct server_answer *a)
{
	const struct redis_reading *r = ctx;
	int64_t found;
	if (!link_got(r->node->link, a)) return;
	if (resp_integer(a->bytes, &found)) r->state_out->exists = found > 0;
	else link_refused(r->node->link, "EXISTS", a->bytes);
}

static bool redis_check_keys(struct links *links, const struct rack_check *checks, size_t count,
			     enum check_depth depth)
{
	struct redis_reading *readings = xcalloc(count + 1, sizeof(*readings));
	for (size_t i = 0; i < count; i++) {
		struct redis_reading *r = &readings[i];
		const struct slice exists[] = { SLICE("EXISTS"), checks[i].key };
		*r = (struct redis_reading){ .node = checks[i].node,
					     .key = checks[i].key,
					     .state_out = checks[i].state_out };
		if (depth == CHECK_CONTENTS) redis_value_read(r);
		else link_ask_redis(r->node->link, exists, 2, on_exists, r);
	}
	const bool is_good = links_wait(links);
	free(readings);
	return is_good;
}

/* --- copying ------------------------------------------------------------------------------- */

/* One key of a transaction. */
struct key_write {
	struct key_repair *repair;
	struct rack_node *target;
	struct redis_reading reading;
	struct rack_state seen;
	char staged[STAGED_CHARS]; /* the temporary key; empty if the value is copied as a dump */
	struct scratch dump;
	int64_t left_ms; /* the source's reply to PTTL */
	bool is_left_out, is_put;
	unsigned commands; /* the number of its commands in the transaction */
};

static void parts_watch(struct key_write *parts, size_t count)
{
	struct store_link *link = parts->target->link;
	for (struct key_write *p = parts; p < parts + count; p++) {
		const struct slice watch[] = { SLICE("WATCH"), p->repair->key };
		link_ask_redis(link, watch, 2, on_write_reply, link);
		p->reading = (struct redis_reading){ .node = p->target,
						     .key = p->repair->key,
						     .state_out = &p->seen };
		if (!p->repair->is_hasty) redis_value_read(&p->reading);
	}
}

static void on_left(void *ctx, const struct server_answer *a)
{
	struct key_write *p = ctx;
	struct store_link *link = p->repair->source->link;
	if (link_got(link, a) && !resp_integer(a->bytes, &p->left_ms))
		link_refused(link, "PTTL", a->bytes);
}

static void on_dump(void *ctx, const struct server_answer *a)
{
	struct key_write *p = ctx;
	struct store_link *link = p->repair->source->link;
	if (!link_got(link, a)) return;
	if (resp_is_error(a->bytes)) link_refused(link, "DUMP", a->bytes);
	if (resp_text(a->bytes).n == 0) return;
	/* heal_put.lua takes the flag as a first byte. */
	if (p->repair->at_source->is_blessed && !p->target->refuses_scripts)
		scratch_put(&p->dump, &(uint8_t){ REDIS_BLESSED_BYTE }, 1);
	scratch_puts(&p->dump, resp_text(a->bytes));
}

static void part_fetch(struct key_write *p)
{
	const struct key_repair *o = p->repair;
	if (o->at_source->exists && !o->at_source->needs_dump &&
	    (p->target->refuses_dumps || o->at_source->bytes > DUMP_BYTES_MAX)) {
		unsigned long long name;
		random_bytes(&name, sizeof(name));
		snprintf(p->staged, sizeof(p->staged), REDIS_REPAIR_PREFIX "%016llx", name);
		p->reading = (struct redis_reading){ .node = o->source,
						     .key = o->key,
						     .state_out = &p->seen,
						     .builder = p->target->link,
						     .staged = slice_of(p->staged) };
		redis_value_read(&p->reading);
		return;
	}
	const struct slice dump[] = { SLICE("DUMP"), o->key }, left[] = { SLICE("PTTL"), o->key };
	link_ask_redis(o->source->link, dump, 2, on_dump, p);
	link_ask_redis(o->source->link, left, 2, on_left, p);
}

/* Queue BLESS after the commands that write the key. `has_flag`: they leave the key blessed. */
static void part_queue_flag(struct key_write *p, bool has_flag)
{
	const bool wants_flag = p->repair->at_source->is_blessed;
	const struct slice words[] = { SLICE("BLESS"), slice_of(wants_flag ? "SET" : "CLEAR"),
				       p->repair->key, SLICE("NO-EVICT") };
	if (wants_flag == has_flag) return;
	link_ask_redis(p->target->link, words, 4, on_write_reply, p->target->link);
	p->commands++;
}

/* Queue the commands that rename the temporary key and set its TTL. If the source's value changed
 * while it was read in pages, the copy may mix old and new data, so queue nothing. */
static void part_queue_staged(struct key_write *p)
{
	char ttl[NUMBER_CHARS];
	const struct slice key = p->repair->key;
	if (!p->seen.exists || p->seen.digest != p->repair->at_source->digest) return;
	const int64_t left_ms = p->seen.deadline_ms - rack_now_ms();
	snprintf(ttl, sizeof(ttl), "%lld", (long long)(left_ms > 0 ? left_ms : 1));
	const struct slice rename[] = { SLICE("RENAME"), slice_of(p->staged), key };
	const struct slice expire[] = { SLICE("PEXPIRE"), key, slice_of(ttl) };
	const struct slice persist[] = { SLICE("PERSIST"), key };
	struct store_link *link = p->target->link;
	link_ask_redis(link, rename, 3, on_write_reply, link);
	if (p->seen.deadline_ms != 0) link_ask_redis(link, expire, 3, on_write_reply, link);
	else link_ask_redis(link, persist, 2, on_write_reply, link);
	p->commands = 2;
	part_queue_flag(p, false);
}

/* Queue a plain RESTORE or a delete, for a target that refuses scripts. The TTL is capped, because
 * Redis adds it to its clock, and the sum must fit into 63 bits. */
static void part_queue_dump(struct key_write *p)
{
	char ttl[NUMBER_CHARS];
	const int64_t left_ms = p->left_ms < INT64_MAX / 2 ? p->left_ms : INT64_MAX / 2;
	snprintf(ttl, sizeof(ttl), "%lld", left_ms < 0 ? 0 : (long long)left_ms + 1);
	const struct slice restore[] = { SLICE("RESTORE"), p->repair->key, slice_of(ttl),
					 scratch_slice(&p->dump), SLICE("REPLACE") };
	const bool is_large = p->repair->at_target->bytes > DUMP_BYTES_MAX;
	const struct slice remove[] = { slice_of(is_large ? "UNLINK" : "DEL"), p->repair->key };
	struct store_link *link = p->target->link;
	if (p->dump.n > 0) link_ask_redis(link, restore, 5, on_write_reply, link);
	else link_ask_redis(link, remove, 2, on_write_reply, link);
	p->commands = 1;
	if (p->dump.n > 0) part_queue_flag(p, p->repair->at_target->is_blessed);
}

/* Append this key's arguments for heal_put.lua to `words`. The script is told to write
 * unconditionally, because WATCH already guards the key. */
static void part_put_dump(struct key_write *p, struct scratch *words)
{
	char ttl[NUMBER_CHARS];
	snprintf(ttl, sizeof(ttl), "%llu", p->left_ms < 0 ? 0 : (unsigned long long)p->left_ms + 1);
	const struct slice own[PUT_KEY_WORDS] = { p->repair->key, SLICE("*"), SLICE(""),
						  scratch_slice(&p->dump), slice_of(ttl) };
	for (size_t i = 0; i < PUT_KEY_WORDS; i++) resp_put_bulk(words, own[i]);
	p->is_put = true;
}

/* Handle an error reply of the target. If the target cannot read the dump, later attempts copy
 * values in pages where that is possible. */
static void part_take_error(struct key_write *p, struct slice error)
{
	if (!slice_begins(error, SLICE("ERR DUMP payload")) &&
	    !slice_begins(error, SLICE("ERR Bad data format")))
		link_refused(p->target->link, "a write", error);
	else if (p->repair->at_source->needs_dump)
		p->repair->why_not = "the target's Redis cannot read its dump";
	else p->target->refuses_dumps = true;
}

/* Read the reply to EXEC, and set each key's outcome. Returns false if the transaction did not run,
 * because a client has written one of the keys. */
static bool parts_take_results(struct key_write *parts, size_t count, struct slice results)
{
	struct resp_cursor rest;
	if (!resp_enter(results, &rest)) return false;
	for (struct key_write *p = parts; p < parts + count; p++) {
		p->repair->is_done = p->commands > 0;
		for (unsigned i = 0; i < p->commands && rest.left > 0; i++) {
			const struct slice result = resp_next(&rest);
			if (!resp_is_error(result)) continue;
			p->repair->is_done = false;
			part_take_error(p, (struct slice){ result.p + 1, result.n - 3 });
		}
	}
	const struct slice last = rest.left > 0 ? resp_next(&rest) : SLICE("*0\r\n");
	if (resp_is_error(last)) link_refused(parts->target->link, "a write", last);
	struct slice of_keys = resp_is_error(last) ? SLICE("") : resp_elements(last);
	for (struct key_write *p = parts; p < parts + count; p++) {
		if (!p->is_put || of_keys.n == 0) continue;
		const struct slice result = resp_next_value(&of_keys);
		p->repair->is_done = slice_eq(result, SLICE(":1\r\n"));
		if (resp_text(result).n > 0) part_take_error(p, resp_text(result));
	}
	return true;
}

/* Run the transaction. Its last command is the script heal_put.lua, which writes all dumps. */
static bool parts_commit(struct key_write *parts, size_t count)
{
	struct store_link *link = parts->target->link;
	struct kept_answer exec = { .link = link, .verb = "EXEC" };
	struct scratch words = { 0 };
	uint64_t put_count = 0;
	link_ask_redis(link, &SLICE("MULTI"), 1, on_write_reply, link);
	for (struct key_write *p = parts; p < parts + count; p++) {
		if (p->is_left_out) continue;
		/* If DUMP and PTTL disagree on whether the key exists, the key was created or
		 * deleted between the two commands. Skip such a key; it is compared again later. */
		if (p->staged[0] != '\0') part_queue_staged(p);
		else if ((p->dump.n == 0) != (p->left_ms == -2)) continue;
		else if (p->target->refuses_scripts) part_queue_dump(p);
		else part_put_dump(p, &words);
		put_count += p->is_put;
	}
	if (put_count > 0)
		redis_ask_script(link, lua_heal_put, RESP_STRINGS("", ""), scratch_slice(&words),
				 put_count * PUT_KEY_WORDS);
	scratch_fini(&words);
	link_ask_redis(link, &SLICE("EXEC"), 1, on_answer, &exec);
	for (const struct key_write *p = parts; p < parts + count; p++) {
		const struct slice remove[] = { SLICE("DEL"), slice_of(p->staged) };
		if (p->staged[0] != '\0') link_ask_redis(link, remove, 2, on_write_reply, link);
	}
	const bool has_run =
	    links_wait(link->set) && parts_take_results(parts, count, scratch_slice(&exec.answer));
	scratch_fini(&exec.answer);
	return has_run;
}

static bool transaction_try(struct rack_node *target, struct key_repair *repairs, size_t count,
			    uint32_t tolerance_ms)
{
	struct links *links = target->link->set;
	struct key_write *parts = xcalloc(count, sizeof(*parts));
	for (size_t i = 0; i < count; i++)
		parts[i] = (struct key_write){ .repair = &repairs[i], .target = target };
	parts_watch(parts, count);
	const bool watches = links_wait(links);
	for (struct key_write *p = parts; watches && p < parts + count; p++) {
		p->is_left_out = !p->repair->is_hasty &&
				 rack_difference(p->repair->at_target, &p->seen, tolerance_ms) !=
				     DIFFERENCE_NONE;
		if (!p->is_left_out) part_fetch(p);
	}
	const bool has_run = links_wait(links) && parts_commit(parts, count);
	for (size_t i = 0; i < count; i++) scratch_fini(&parts[i].dump);
	free(parts);
	return has_run;
}

/* How many of the repairs fit into one transaction. A key that changes often gets a transaction of
 * its own. */
static size_t transaction_length(const struct key_repair *repairs, size_t most)
{
	size_t n = 1;
	uint64_t bytes = repairs[0].at_source->bytes;
	while (n < most && !repairs[0].is_hasty && !repairs[n].is_hasty &&
	       (bytes += repairs[n].at_source->bytes) <= TRANSACTION_BYTES_MAX)
		n++;
	return n;
}

static void on_trial_script(void *ctx, const struct server_answer *a)
{
	struct rack_node *n = ctx;
	n->refuses_scripts =
	    link_got(n->link, a) && resp_is_error(a->bytes) && !redis_must_ask_again(a->bytes);
}

/* A client's write to one watched key aborts the whole transaction. So after an abort, the next
 * transaction has half as many keys. */
static bool redis_copy(struct rack_node *target, struct key_repair *repairs, size_t count,
		       uint32_t tolerance_ms)
{
	const struct slice trial[] = { SLICE("EVAL"), SLICE("return 1"), SLICE("0") };
	size_t most = count;
	link_ask_redis(target->link, trial, 3, on_trial_script, target);
	for (size_t at = 0; at < count && !links_failed(target->link->set);) {
		const size_t n =
		    transaction_length(repairs + at, most < count - at ? most : count - at);
		const bool has_run = transaction_try(target, repairs + at, n, tolerance_ms);
		if (has_run || n == 1) at += n;
		most = has_run ? 2 * n : (n + 1) / 2;
	}
	return !links_failed(target->link->set);
}

const struct repair_ops redis_repair_ops = { redis_count, redis_list, redis_check_keys,
					     redis_copy };

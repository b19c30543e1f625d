#include "agent/move/keys/redis_list.h"

#include <stdlib.h>

#include "agent/move/keys/pass.h"
#include "agent/move/servers/import.h"
#include "agent/move/servers/latency.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/proto/redis/redis_tags.h"

/* Is it a copy that was kept under an earlier mark of this transition? Then the target may have
 * lost the key since. */
static bool is_kept_before(const struct key_server *n, struct slice name, struct slice *key_out)
{
	struct slice mark;
	if (!n->redis.kept_marks || !redis_import_is_kept(name, &mark, key_out)) return false;
	if (slice_eq(mark, slice_of(n->m->mark))) return false;
	size_t len = strlen(n->redis.kept_marks);
	for (const char *p = n->redis.kept_marks; p;
	     p = memchr(p, ' ', len - (size_t)(p - n->redis.kept_marks))) {
		p++;
		size_t word = strcspn(p, " ");
		if (slice_eq(mark, (struct slice){ p, word })) return true;
	}
	return false;
}

/* On the way back the first round lists the keys that this server was given, not those that it has:
 * a key that was deleted here since must be deleted at the other side, too, where an old snapshot
 * may have brought it back. */
static bool lists_given(const struct key_server *n)
{
	return n->m->kind == MOVER_MOVE && n->m->back && n->rounds == 0;
}

static void scan_keys(struct key_server *n, struct redis_texts keys)
{
	bool given = lists_given(n); /* HSCAN: every second text is a value, not a key */
	for (uint64_t i = 0; i < keys.count; i++) {
		struct slice key = resp_text(resp_next_value(&keys.bytes));
		if (given && i % 2 == 1) continue;
		if (!redis_import_is_ours(key) || is_kept_before(n, key, &key))
			mover_node_found(n, key, 0, 0);
	}
}

static void scan_on_answer(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	n->redis.is_asked = false;
	n->node->requests.under_way--;
	mover_send_soon(n->m);
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	struct redis_scan scan;
	if (!redis_tags_read_scan(a->bytes, &scan)) {
		mover_refused(n->node, "SCAN", a->bytes);
		mover_node_restart(n);
		return;
	}
	n->redis.cursor = strtoull(scan.cursor, NULL, 10);
	const double key_s = (double)(clock_now_us() - n->redis.sent_us) / 1e6 / n->redis.count;
	if (n->redis.cursor != 0 && (n->redis.fastest_s == 0 || key_s < n->redis.fastest_s))
		n->redis.fastest_s = key_s;
	scan_keys(n, scan.names);
	if (n->redis.cursor == 0) mover_node_listed(n);
	mover_node_refill(n);
}

void redis_more(struct key_server *n)
{
	uint64_t now = clock_now_us();
	if (n->redis.is_asked || now < n->redis.at_us || !mover_may_list(n->node, now)) return;
	struct redis_import forward = { .mark = n->m->mark };
	struct scratch request = { 0 };
	if (lists_given(n)) {
		scratch_puts(&request, SLICE("HSCAN "));
		redis_import_put_name(&request, REDIS_MOVED_PREFIX, &forward);
	} else {
		scratch_puts(&request, SLICE("SCAN"));
	}
	n->redis.count = mover_request_sizes(n->node, now)->list_count;
	scratch_printf(&request, " %llu COUNT %u\r\n", (unsigned long long)n->redis.cursor,
		       n->redis.count);
	n->redis.at_us =
	    mover_next_at(n->node, n->redis.at_us, (double)n->redis.count / MOVER_SCAN_PER_KEY);
	n->redis.sent_us = now;
	n->redis.is_asked = n->node->requests.has_listed_last = true;
	n->node->requests.under_way++;
	server_conn_ask(n->node->conn, SERVER_RESP, scratch_slice(&request), scan_on_answer, n);
	scratch_fini(&request);
}

static void size_on_answer(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	int64_t total;
	if (!a->why && resp_integer(a->bytes, &total)) n->total = (uint64_t)total;
}

static void kept_on_answer(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	struct scratch marks = { 0 };
	struct resp_cursor rest;
	free(n->redis.kept_marks);
	n->redis.kept_marks = NULL;
	if (a->why || !resp_enter(a->bytes, &rest) || rest.left == 0) return;
	while (rest.left > 0) {
		scratch_puts(&marks, SLICE(" "));
		scratch_puts(&marks, resp_text(resp_next(&rest)));
	}
	n->redis.kept_marks = xstrndup(marks.p, marks.n);
	scratch_fini(&marks);
}

/* The marks under which it keeps copies are known before the first SCAN is answered. */
void redis_list(struct key_server *n)
{
	n->redis.cursor = n->redis.at_us = 0;
	server_conn_command(n->node->conn, size_on_answer, n, "DBSIZE");
	if (mover_import(n->m).keep)
		mover_ask_about(n->node, "SMEMBERS", REDIS_KEPT_PREFIX, n->m->back, kept_on_answer,
				n);
	redis_more(n);
}

/* Old copies are deleted until a scan finds none. A move needs no second scan: a store scans its
 * sources for their kept copies anyway, and a cache sweeps them. */
bool redis_again(const struct key_server *n)
{
	if (lists_given(n)) return true;
	return n->m->kind != MOVER_MOVE &&
	       n->round.found > n->round.big + n->round.leftover + n->round.others;
}

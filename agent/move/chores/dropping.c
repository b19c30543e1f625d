#include "agent/move/chores/dropping.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/servers/latency.h"
#include "agent/move/servers/requests.h"
#include "agent/move/servers/script.h"
#include "common/base/clock.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_tags.h"

enum { SECOND_US = 1000000 };

enum drop_step {
	DROP_ANY,   /* ask: does it keep copies?              */
	DROP_SCAN,  /* delete them, and look for moving keys  */
	DROP_MARKS, /* delete the sets that name their marks  */
	DROP_DONE,
};

struct dropping_server {
	struct mover_dropping *chore;
	struct mover_job *m;
	struct mover_node *node;
	enum drop_step step;
	bool is_asked;	       /* a question of that step is not answered */
	uint64_t at_us;	       /* of the next one */
	uint64_t cursor;       /* of the next SCAN */
	uint32_t scan_count;   /* the COUNT of the last one */
	uint64_t drop_scanned; /* keys */
	uint64_t stayed;       /* ... those of them that should have moved */
	uint32_t dropping;     /* scripts that delete copies, without an answer         */
	bool drop_failed;      /* ... one has failed: go through the copies once more   */
};

struct mover_dropping {
	struct mover_job *m;
	const struct mover_saving *saving;
	bool has_revived;
	struct dropping_server servers[]; /* by mover_node.index */
};

static void drop_step(struct dropping_server *n, enum drop_step step, uint64_t wait_us)
{
	n->step = step;
	n->at_us = clock_now_us() + wait_us;
}

static void drop_on_any(struct dropping_server *n, struct slice answer)
{
	int64_t sets;
	n->cursor = n->drop_scanned = n->stayed = 0;
	if (!resp_integer(answer, &sets)) drop_step(n, DROP_ANY, SECOND_US);
	else drop_step(n, sets > 0 || mover_node_is_listed(n->node) ? DROP_SCAN : DROP_DONE, 0);
}

static void dropped_on_answer(void *ctx, const struct server_answer *a)
{
	struct dropping_server *n = ctx;
	int64_t revived;
	n->dropping--;
	n->node->requests.under_way--;
	mover_send_soon(n->m);
	if (a->why) return; /* with the next connection it begins anew */
	if (slice_begins(a->bytes, SLICE("-EPOCH "))) {
		mover_mark_gone(n->node);
	} else if (!resp_integer(a->bytes, &revived)) {
		mover_refused(n->node, "copies", a->bytes);
		n->drop_failed = true;
	} else if (revived > 0) {
		n->chore->has_revived = true;
	}
}

/* On the way back: does the key return to this server, and is the copy of this transition? Only
 * then may the copy take the place of a lost key. */
static bool copy_is_home(const struct dropping_server *n, struct slice mark, struct slice key)
{
	struct mover_node *src, *dst;
	size_t epoch = strcspn(n->m->mark, ".") + 1;
	return n->m->back && mark.n > epoch && memcmp(mark.p, n->m->mark, epoch) == 0 &&
	       mover_key_moves(n->m, key, &src, &dst) && dst == n->node;
}

/* The kept copies of one page of a scan, as bulk strings. */
struct found_copies {
	struct scratch home, keys; /* those for which copy_is_home(), and their keys */
	struct scratch others;
	uint32_t count, home_count;
};

/* One script, which checks the mark once more. */
static void drop_copies(struct dropping_server *n, const struct found_copies *found)
{
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 }, records = { 0 };
	redis_import_put_name(&records, REDIS_MOVED_PREFIX, &im);
	resp_put_head(&request, '*', 6ULL + found->count + found->home_count);
	resp_put_bulk(&request, SLICE("EVAL"));
	resp_put_bulk(&request, slice_of(lua_drop_kept));
	redis_import_put_number(&request, found->count + 2);
	resp_put_bulk(&request, SLICE(REDIS_EPOCH_KEY));
	resp_put_bulk(&request, scratch_slice(&records));
	if (found->home_count > 0) scratch_puts(&request, scratch_slice(&found->home));
	if (found->others.n > 0) scratch_puts(&request, scratch_slice(&found->others));
	resp_put_bulk(&request, slice_of(n->m->mark));
	if (found->home_count > 0) scratch_puts(&request, scratch_slice(&found->keys));
	n->dropping++;
	n->node->requests.under_way++;
	mover_script_ask(n->node, n->node->conn, &request, dropped_on_answer, n);
	scratch_fini(&records);
}

static bool has_stayed(const struct dropping_server *n, struct slice key)
{
	struct mover_node *src, *dst;
	return mover_node_is_listed(n->node) && !redis_import_is_ours(key) &&
	       mover_key_moves(n->m, key, &src, &dst) && src == n->node;
}

/* Returns the number of copies. */
static uint32_t drop_page(struct dropping_server *n, struct redis_texts names)
{
	struct found_copies found = { 0 };
	struct slice mark, key;
	n->m->tally.checked += names.count;
	for (; names.count > 0; names.count--) {
		const struct slice name = resp_next_value(&names.bytes);
		if (!redis_import_is_kept(resp_text(name), &mark, &key)) {
			n->stayed += has_stayed(n, resp_text(name));
			continue;
		}
		const bool is_home = copy_is_home(n, mark, key);
		scratch_puts(is_home ? &found.home : &found.others, name);
		if (is_home) resp_put_bulk(&found.keys, key);
		found.home_count += is_home;
		found.count++;
	}
	if (found.count > 0) drop_copies(n, &found);
	scratch_fini(&found.home);
	scratch_fini(&found.keys);
	scratch_fini(&found.others);
	return found.count;
}

static void drop_more(struct dropping_server *n);

static void drop_on_scan(struct dropping_server *n, struct slice answer)
{
	struct redis_scan scan;
	if (!redis_tags_read_scan(answer, &scan)) {
		mover_refused(n->node, "SCAN", answer);
		drop_step(n, DROP_ANY, SECOND_US);
		return;
	}
	n->cursor = strtoull(scan.cursor, NULL, 10);
	const uint32_t copies = drop_page(n, scan.names);
	n->drop_scanned += n->scan_count;
	n->at_us =
	    mover_next_at(n->node, n->at_us, (double)(n->scan_count + copies) / MOVER_DROP_PER_KEY);
	if (n->cursor == 0) n->step = DROP_MARKS;
	else drop_more(n);
}

/* --- one step after the other -------------------------------------------------------------- */

static void drop_on_answer(void *ctx, const struct server_answer *a)
{
	struct dropping_server *n = ctx;
	n->is_asked = false;
	if (a->why || !mover_awake(n->m)) return;
	if (n->step == DROP_ANY) drop_on_any(n, a->bytes);
	else if (n->step == DROP_SCAN) drop_on_scan(n, a->bytes);
	else drop_step(n, DROP_DONE, 0);
}

static void drop_ask(struct dropping_server *n, const char *command)
{
	struct scratch request = { 0 };
	scratch_printf(&request, "%s\r\n", command);
	n->is_asked = true;
	server_conn_ask(n->node->conn, SERVER_RESP, scratch_slice(&request), drop_on_answer, n);
	scratch_fini(&request);
}

/* The sets of marks of both directions: an aborted transition leaves copies of both. And the count
 * of keys that a full server may take, which stands for the memory of these copies. */
static void drop_ask_sets(struct dropping_server *n, const char *verb)
{
	struct redis_import im = mover_import(n->m);
	struct scratch command = { 0 };
	scratch_puts(&command, slice_of(verb));
	for (int back = 0; back < 2; back++) {
		im.back = back;
		scratch_puts(&command, SLICE(" "));
		redis_import_put_name(&command, REDIS_KEPT_PREFIX, &im);
	}
	im.back = false;
	scratch_puts(&command, SLICE(" "));
	redis_import_put_name(&command, REDIS_ROOM_PREFIX, &im);
	scratch_put(&command, "", 1);
	drop_ask(n, command.p);
	scratch_fini(&command);
}

static void drop_more(struct dropping_server *n)
{
	const uint64_t now_us = clock_now_us();
	char command[64];
	if (n->m->paused || now_us < n->at_us || !mover_may_send(n->node, now_us)) return;
	n->scan_count = mover_request_sizes(n->node, now_us)->drop_count;
	snprintf(command, sizeof(command), "SCAN %llu COUNT %u", (unsigned long long)n->cursor,
		 n->scan_count);
	drop_ask(n, command);
}

static void drop_go_on(struct dropping_server *n)
{
	switch (n->step) {
	case DROP_ANY: drop_ask_sets(n, "EXISTS"); break;
	case DROP_SCAN: drop_more(n); break;
	case DROP_MARKS:
		if (n->dropping > 0) break;
		if (n->drop_failed) drop_step(n, DROP_ANY, SECOND_US);
		else drop_ask_sets(n, "UNLINK");
		n->drop_failed = false;
		break;
	case DROP_DONE: break;
	}
}

/* After a new connection, saving first checks that the server is the same process. */
static bool may_ask(const struct dropping_server *n)
{
	return !n->is_asked && server_conn_up(n->node->conn) && n->node->identity[0] &&
	       !mover_saving_progress(n->chore->saving, n->node).is_asked;
}

void mover_dropping_begin(struct mover_dropping *c)
{
	c->has_revived = false;
	for (uint32_t i = 0; i < c->m->node_count; i++) c->servers[i].step = DROP_ANY;
}

enum dropping_result mover_dropping_turn(struct mover_dropping *c, uint64_t now_us)
{
	unsigned long long stayed = 0;
	bool is_done = true;
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		struct dropping_server *n = &c->servers[i];
		if (!n->node->conn) continue;
		if (now_us >= n->at_us && may_ask(n)) drop_go_on(n);
		is_done &= n->step == DROP_DONE;
		stayed += n->stayed;
	}
	if (!is_done) return DROPPING_RUNS;
	if (c->has_revived) return DROPPING_REVIVED;
	if (stayed == 0) return DROPPING_DONE;
	mover_fail(c->m, NULL, "%llu moving keys are left at their sources", stayed);
	return DROPPING_FAILED;
}

void mover_dropping_more(struct mover_dropping *c)
{
	for (struct dropping_server *n = c->servers; n < c->servers + c->m->node_count; n++)
		if (n->step == DROP_SCAN && may_ask(n)) drop_more(n);
}

void mover_dropping_on_down(struct mover_dropping *c, const struct mover_node *node)
{
	c->servers[node->index].step = DROP_ANY;
}

void mover_dropping_on_new_limits(struct mover_dropping *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++)
		if (c->servers[i].step >= DROP_SCAN) c->servers[i].at_us = 0;
}

double mover_dropping_keys_left(const struct mover_dropping *c, const struct mover_node *node,
				uint64_t total)
{
	const struct dropping_server *n = &c->servers[node->index];
	return n->step > DROP_SCAN ? 0 : fmax(0, (double)total - (double)n->drop_scanned);
}

struct mover_dropping *mover_dropping_new(struct mover_job *m, const struct mover_saving *saving)
{
	struct mover_dropping *c = CHORE_NEW(struct mover_dropping, m);
	c->saving = saving;
	return c;
}

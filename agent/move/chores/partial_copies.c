#include "agent/move/chores/partial_copies.h"

#include <stdlib.h>
#include <string.h>

#include "agent/move/servers/script.h"
#include "common/proto/redis/redis_pieces.h"
#include "common/proto/redis/redis_tags.h"

enum { SCAN_EVERY_US = 2000000 };

struct partial_copies_server {
	struct mover_partial_copies *chore;
	struct mover_job *m;
	struct mover_node *node;
	uint64_t scan_at_us;
	bool is_busy;		       /* a request is in flight */
	char cursor[REDIS_CURSOR_MAX]; /* where the next listing of partial copies continues */
	struct scratch keys;	       /* the key names of the last listing, as RESP bulk strings */
	/* Both point into `keys`. `key` is being checked now, and `unchecked` is the rest. */
	struct slice key, unchecked;
};

struct mover_partial_copies {
	struct mover_job *m;
	struct partial_copies_server servers[]; /* indexed by mover_node.index */
};

/* The keys of a list are checked one after the other. */
static void check_next(struct partial_copies_server *n);

static void on_dropped(void *ctx, const struct server_answer *a)
{
	(void)a;
	check_next(ctx);
}

static void on_source_answer(void *ctx, const struct server_answer *a)
{
	struct partial_copies_server *n = ctx;
	struct redis_dump dump = { 0 };
	if (a->why || redis_import_read(IMPORT_DUMP, a->bytes, &dump) != IMPORT_ABSENT ||
	    !mover_awake(n->m) || !server_conn_up(n->node->sink)) {
		check_next(n);
		return;
	}
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	redis_pieces_put_drop(&request, n->key, &im);
	mover_script_ask(n->node, n->node->sink, &request, on_dropped, n);
}

static void check_next(struct partial_copies_server *n)
{
	while (n->unchecked.n > 0 && mover_awake(n->m)) {
		struct mover_node *source = NULL, *target = NULL;
		n->key = resp_text(resp_next_value(&n->unchecked));
		if (!mover_key_moves(n->m, n->key, &source, &target) || !source->conn ||
		    !server_conn_up(source->conn))
			continue;
		const struct redis_import im = mover_import(n->m);
		struct scratch request = { 0 };
		/* Limit the dump to 1 byte, because only the key's existence matters. */
		redis_import_put_dump(&request, n->key, &im, 1);
		mover_script_ask(source, source->conn, &request, on_source_answer, n);
		return;
	}
	n->is_busy = false;
}

static void on_list(void *ctx, const struct server_answer *a)
{
	struct partial_copies_server *n = ctx;
	struct redis_scan scan;
	scratch_clear(&n->keys);
	if (!a->why && redis_tags_read_scan(a->bytes, &scan)) {
		memcpy(n->cursor, scan.cursor, sizeof(n->cursor));
		if (scan.names.count > 0) scratch_puts(&n->keys, scan.names.bytes);
	}
	n->unchecked = scratch_slice(&n->keys);
	check_next(n);
}

static void scan_server(struct partial_copies_server *n, uint64_t now_us)
{
	if (n->m->protocol != PROTOCOL_REDIS || n->m->paused || n->is_busy ||
	    now_us < n->scan_at_us || !n->node->sink || !server_conn_up(n->node->sink))
		return;
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	n->is_busy = true;
	n->scan_at_us = now_us + SCAN_EVERY_US;
	redis_pieces_put_list(&request, &im, slice_of(n->cursor[0] ? n->cursor : "0"));
	mover_script_ask(n->node, n->node->sink, &request, on_list, n);
}

void mover_partial_copies_turn(struct mover_partial_copies *c, uint64_t now_us)
{
	for (uint32_t i = 0; i < c->m->node_count && !c->m->over; i++)
		scan_server(&c->servers[i], now_us);
}

struct mover_partial_copies *mover_partial_copies_new(struct mover_job *m)
{
	return CHORE_NEW(struct mover_partial_copies, m);
}

void mover_partial_copies_free(struct mover_partial_copies *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) scratch_fini(&c->servers[i].keys);
	free(c);
}

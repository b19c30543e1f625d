#include "agent/move/mover_half_copies.h"

#include <string.h>

#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_redis.h"
#include "agent/move/mover_script.h"
#include "common/proto/redis/redis_pieces.h"

enum { LOOK_EVERY_US = 2000000 };

/* The keys of a list are checked one after the other. */
static void check_next(struct mover_node *n);

static void on_dropped(void *ctx, const struct server_answer *a)
{
	(void)a;
	check_next(ctx);
}

static void on_source_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct redis_dump dump = { 0 };
	if (a->why || redis_import_read(IMPORT_DUMP, a->bytes, &dump) != IMPORT_ABSENT ||
	    !mover_awake(n->m) || !server_conn_up(n->sink)) {
		check_next(n);
		return;
	}
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	redis_pieces_put_drop(&request, n->half_copies.key, &im);
	mover_script_ask(n, n->sink, &request, on_dropped, n);
}

static void check_next(struct mover_node *n)
{
	struct mover_half_copies *h = &n->half_copies;
	while (h->unchecked.n > 0 && mover_awake(n->m)) {
		struct mover_node *source = NULL, *target = NULL;
		h->key = resp_text(resp_next_value(&h->unchecked));
		if (!mover_key_moves(n->m, h->key, &source, &target) || !source->conn ||
		    !server_conn_up(source->conn))
			continue;
		const struct redis_import im = mover_import(n->m);
		struct scratch request = { 0 };
		redis_import_put_dump(&request, h->key, &im, 1); /* 1 byte: we need no value */
		mover_script_ask(source, source->conn, &request, on_source_answer, n);
		return;
	}
	h->is_busy = false;
}

static void on_list(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct mover_half_copies *h = &n->half_copies;
	struct redis_scan scan;
	scratch_clear(&h->keys);
	if (!a->why && redis_tags_read_scan(a->bytes, &scan)) {
		memcpy(h->cursor, scan.cursor, sizeof(h->cursor));
		if (scan.names.count > 0) scratch_puts(&h->keys, scan.names.bytes);
	}
	h->unchecked = scratch_slice(&h->keys);
	check_next(n);
}

void mover_half_copies_turn(struct mover_node *n, uint64_t now_us)
{
	struct mover_half_copies *h = &n->half_copies;
	if (n->m->protocol != PROTOCOL_REDIS || n->m->paused || h->is_busy ||
	    now_us < h->look_at_us || !n->sink || !server_conn_up(n->sink))
		return;
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	h->is_busy = true;
	h->look_at_us = now_us + LOOK_EVERY_US;
	redis_pieces_put_list(&request, &im, slice_of(h->cursor[0] ? h->cursor : "0"));
	mover_script_ask(n, n->sink, &request, on_list, n);
}

void mover_half_copies_free(struct mover_node *n)
{
	scratch_fini(&n->half_copies.keys);
}

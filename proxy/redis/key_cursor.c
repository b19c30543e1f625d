#include "proxy/redis/key_cursor.h"

#include "common/base/mutation.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/pool.h"
#include "proxy/server/destination.h"
#include "proxy/session/replies.h"
#include "proxy/shared/large_cursors.h"

/* The numbers from OURS_FIRST (2^45) to OURS_END (2^47) are reserved for the proxy's own cursors.
 * The cursor that a client sees has one of four forms, here in ascending order:
 * - Plain: a number below OURS_FIRST is the server's cursor, unchanged. 0 begins a scan.
 * - Tagged: OURS_FIRST plus three bit fields, which are the tag, the number of restarts, and the
 *   server's cursor.
 * - Ticket: TICKETS_FIRST plus a ticket of large_cursors.h. Such a number is in the reserved range,
 *   and below 10^14.
 * - Offset: OURS_END plus the server's cursor. This form is for a server's cursor of OURS_FIRST or
 *   more, which could otherwise be mistaken for one of the proxy's own. If the sum would overflow,
 *   the client gets a ticket instead. */
enum { PLACE_BITS = 27, RESTART_BITS = 3 };
enum { TAG_SHIFT = PLACE_BITS + RESTART_BITS, RESTARTS_MAX = (1 << RESTART_BITS) - 1 };
#define OURS_FIRST (UINT64_C(1) << 45)
#define OURS_END   (UINT64_C(1) << 47)

enum { SCAN_TAG_UNSURE = DEST_SCAN_TAG_MAX + 1 }; /* a tag that no server has */
static const uint64_t TICKETS_FIRST = OURS_FIRST + ((uint64_t)(SCAN_TAG_UNSURE + 1) << TAG_SHIFT);

enum cursor_form {
	CURSOR_PLAIN,	/* the client's cursor is sent to the server unchanged */
	CURSOR_OURS,	/* the proxy has encoded the cursor; the server gets key_cursor.place */
	CURSOR_UNKNOWN, /* a ticket that this proxy does not know */
};

struct key_cursor {
	uint64_t place; /* the server's cursor */
	uint16_t tag;	/* identifies the server that gave the cursor; 0 if not known */
	uint8_t restarts;
};

struct key_scan {
	struct request_state base;
	struct key_cursor cursor;
};

/* PHSCAN has a path between its key and its cursor. */
static uint32_t cursor_argument(const struct command *cmd)
{
	return cmd->info->id == RESP_PHSCAN ? 3 : 2;
}

static enum cursor_form read_ticket(uint64_t ticket, struct key_cursor *out)
{
	struct large_cursor large;
	if (!large_cursor_find(ticket, &large)) {
		out->tag = SCAN_TAG_UNSURE;
		return CURSOR_UNKNOWN;
	}
	*out = (struct key_cursor){ .place = large.place,
				    .tag = (uint16_t)(large.context >> RESTART_BITS),
				    .restarts = (uint8_t)(large.context & RESTARTS_MAX) };
	return CURSOR_OURS;
}

static enum cursor_form read_cursor(const struct command *cmd, struct key_cursor *out)
{
	uint64_t number = 0;
	*out = (struct key_cursor){ 0 };
	if (!slice_number(cmd->argv[cursor_argument(cmd)], &number) || number < OURS_FIRST)
		return CURSOR_PLAIN;
	if ((number - TICKETS_FIRST) >> LARGE_CURSOR_TICKET_BITS == 0)
		return read_ticket(number - TICKETS_FIRST, out);
	if (number >= OURS_END) {
		out->place = number - OURS_END;
		return CURSOR_OURS;
	}
	out->place = number & ((UINT64_C(1) << PLACE_BITS) - 1);
	out->restarts = (uint8_t)(number >> PLACE_BITS & RESTARTS_MAX);
	out->tag = (uint16_t)((number - OURS_FIRST) >> TAG_SHIFT);
	return CURSOR_OURS;
}

static uint64_t tagged_number(struct key_cursor cursor)
{
	return OURS_FIRST + ((uint64_t)cursor.tag << TAG_SHIFT) +
	       ((uint64_t)cursor.restarts << PLACE_BITS) + cursor.place;
}

static uint64_t number_of(struct key_cursor cursor)
{
	if (cursor.place > UINT64_MAX - OURS_END) {
		const uint64_t context = (uint64_t)cursor.tag << RESTART_BITS | cursor.restarts;
		return TICKETS_FIRST +
		       large_cursor_keep((struct large_cursor){ cursor.place, context });
	}
	if (cursor.place >= OURS_FIRST) return OURS_END + cursor.place;
	const bool fits = cursor.place > 0 && cursor.place >> PLACE_BITS == 0;
	return fits && cursor.tag != 0 ? tagged_number(cursor) : cursor.place;
}

static void put_page(uint64_t cursor, struct slice elements, uint64_t count, struct scratch *out)
{
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, cursor);
	resp_put_head(out, '*', 2);
	resp_put_bulk(out, scratch_slice(&digits));
	resp_put_head(out, '*', count);
	scratch_puts(out, elements);
	scratch_fini(&digits);
}

/* Appends the server's `reply` with the cursor that the client must see. `sent` is the cursor of
 * the client's request. `tag` identifies the server that sent `reply`. */
static void put_reply(struct key_cursor sent, uint16_t tag, struct slice reply, struct scratch *out)
{
	struct scan_page page;
	const bool is_page = redis_scan_read(reply, &page);
	struct key_cursor next = { .place = page.cursor, .tag = tag, .restarts = sent.restarts };
	const bool is_in_step =
	    sent.tag == 0 || MUTATED(OLDCURSOR) || (sent.tag == tag && tag != SCAN_TAG_UNSURE);
	if (!is_page) {
		scratch_puts(out, reply);
	} else if (is_in_step) {
		put_page(number_of(next), page.elements.bytes, page.elements.left, out);
	} else if (sent.restarts < RESTARTS_MAX) {
		next = (struct key_cursor){ .restarts = sent.restarts + 1 };
		put_page(tagged_number(next), SLICE(""), 0, out);
	} else {
		/* Give up after too many restarts. For example, a route that chooses a server at
		 * random could otherwise restart the scan forever. */
		scratch_puts(out, SLICE("-ERR the scan cannot continue: its steps keep reaching "
					"different servers\r\n"));
	}
}

static void put_with_cursor(const struct command *cmd, struct slice cursor, struct scratch *out)
{
	resp_put_head(out, '*', cmd->argc);
	for (uint32_t i = 0; i < cmd->argc; i++)
		resp_put_bulk(out, i == cursor_argument(cmd) ? cursor : cmd->argv[i]);
}

static void put_with_place(const struct command *cmd, uint64_t place, struct scratch *out)
{
	struct scratch digits = { 0 };
	scratch_put_u64(&digits, place);
	put_with_cursor(cmd, scratch_slice(&digits), out);
	scratch_fini(&digits);
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	if (a->err || a->kind == REPLY_ERROR) {
		client_on_answer(f, req, a);
		return;
	}
	struct scratch text = { 0 };
	struct answer told = *a;
	struct buf *joined = answer_join(&c->worker->core, &told);
	put_reply(((const struct key_scan *)req->state)->cursor, a->tag, told.bytes, &text);
	if (joined) buf_unref(joined);
	told.bytes = scratch_slice(&text);
	told.buf = NULL;
	if (resp_is_error(told.bytes)) told.kind = REPLY_ERROR;
	client_on_answer(f, req, &told);
	scratch_fini(&text);
}

static void send_scan(struct client_conn *c, const struct route *entry, const struct command *cmd,
		      struct key_cursor cursor)
{
	struct request *req = client_request(c, entry, cmd, NULL);
	struct key_scan *scan = request_new_state(req, sizeof(*scan), NULL);
	scan->cursor = cursor;
	request_keep_key(req);
	req->bottom.reply = on_answer;
	route_send(entry, req);
}

void key_cursor_send(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct key_cursor cursor;
	switch (read_cursor(cmd, &cursor)) {
	case CURSOR_PLAIN: send_scan(c, entry, cmd, cursor); return;
	case CURSOR_UNKNOWN: client_say(c, cmd->info, SLICE(LARGE_CURSOR_UNKNOWN)); return;
	case CURSOR_OURS: break;
	}
	/* Write the command with the server's cursor, and parse that new text. Parsing is needed
	 * because routes expect the key and the arguments to point into the request's text. */
	struct scratch text = { 0 };
	struct parser p = { 0 };
	struct command edited;
	put_with_place(cmd, cursor.place, &text);
	struct slice rest = scratch_slice(&text);
	const bool is_read = resp_next_command(&p, &entry->pool->limits, &rest, &edited);
	send_scan(c, entry, is_read ? &edited : cmd, cursor);
	parser_fini(&p);
	scratch_fini(&text);
}

void key_cursor_put_request(const struct command *cmd, struct scratch *out)
{
	struct key_cursor cursor;
	switch (read_cursor(cmd, &cursor)) {
	case CURSOR_PLAIN: scratch_puts(out, cmd->head); break;
	case CURSOR_OURS: put_with_place(cmd, cursor.place, out); break;
	/* Send an invalid cursor, so that the server puts an error into the result of EXEC. */
	case CURSOR_UNKNOWN: put_with_cursor(cmd, SLICE("x"), out); break;
	}
}

/* Returns the tag of the server that runs a transaction on `key`, or 0 if it is not known. */
static uint16_t owner_tag(const struct route *entry, struct snapshot_view *view, struct slice key)
{
	if (entry == NULL) return 0;
	const struct route *leaf = dual_locate_owner(entry, key, &view->core->rng);
	if (route_leaf_server(leaf, leaf->pool) == UINT32_MAX) return 0;
	return dest_scan_tag(view->dests[leaf->leaf]);
}

/* A normal reply carries the tag of the server that sent it. The reply to EXEC carries no tag,
 * because it may come from several servers. This function therefore gets the tag by looking up the
 * key's server in the snapshot (version of the configuration) that EXEC was routed with.
 *
 * If EXEC has waited for a failover, it ran on the new primary, but that snapshot may still name
 * the old one. So the function repeats the lookup in the newest snapshot. If the two tags differ,
 * the scan restarts. */
void key_cursor_put_result(const struct request *exec, const struct command *cmd,
			   struct slice result, struct scratch *out)
{
	const struct client_conn *c = exec->bottom.owner;
	const struct route *entry = worker_entry(c->worker, c->listener);
	struct key_cursor cursor;
	uint16_t tag = 0;
	read_cursor(cmd, &cursor);
	if (entry != NULL && entry == entry->pool->root) {
		tag = owner_tag(exec->pool->root, exec->view, cmd->key);
		if (tag != owner_tag(entry, c->worker->core.view, cmd->key)) tag = SCAN_TAG_UNSURE;
	}
	put_reply(cursor, tag, result, out);
}

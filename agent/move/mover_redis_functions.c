#include "agent/move/mover_redis_functions.h"

#include "agent/move/mover_impl.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_redis.h"
#include "common/base/log.h"

/* A server that is new in the ring gets the function libraries of the other servers before any key
 * moves: otherwise FCALL would fail for the keys that it gets.
 *
 * A library that a client loads later reaches the servers of both rings: proxies send FUNCTION LOAD
 * to all of them. Servers before 7.0 have no functions. */

struct library {
	struct slice name, code; /* in mover_node.functions */
};

static struct slice element(struct slice array, size_t *at)
{
	struct slice value = resp_value(array.p + *at, array.n - *at);
	*at += value.n;
	return value;
}

/* The library at *at of an answer to FUNCTION LIST WITHCODE: names and values in turn. */
static struct library library_read(struct slice answer, size_t *at)
{
	struct library l = { 0 };
	struct slice all = element(answer, at);
	size_t in;
	uint64_t count;
	if (!resp_array(all, &in, &count)) return l;
	for (; count >= 2; count -= 2) {
		struct slice name = resp_text(element(all, &in)), value = element(all, &in);
		if (slice_eq(name, SLICE("library_name"))) l.name = resp_text(value);
		if (slice_eq(name, SLICE("library_code"))) l.code = resp_text(value);
	}
	return l;
}

/* The library of this name at `n`; with an empty name: there is none. */
static struct library library_find(const struct mover_node *n, struct slice name)
{
	struct slice answer = scratch_slice(&n->functions);
	size_t at;
	uint64_t count;
	if (resp_array(answer, &at, &count)) {
		for (; count > 0; count--) {
			struct library l = library_read(answer, &at);
			if (slice_eq(l.name, name)) return l;
		}
	}
	return (struct library){ 0 };
}

static void load_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->functions_asked--;
	if (a->why) {
		n->functions_known = false; /* ask again which libraries it has */
		return;
	}
	struct slice text = mover_text(a->bytes);
	if (text.n && text.p[0] == '-')
		mover_fail(n->m, n, "a function library cannot be loaded there: %.*s", (int)text.n,
			   text.p);
}

static void library_give(struct mover_node *n, const struct mover_node *from,
			 const struct library *l)
{
	struct library has = library_find(n, l->name);
	if (has.name.n) {
		if (!slice_eq(has.code, l->code))
			mover_fail(n->m, n, "its function library %.*s is not the one of %s",
				   (int)(l->name.n < 60 ? l->name.n : 60), l->name.p, from->name);
		return;
	}
	struct scratch request = { 0 };
	resp_put_head(&request, '*', 3);
	resp_put_bulk(&request, SLICE("FUNCTION"));
	resp_put_bulk(&request, SLICE("LOAD"));
	resp_put_bulk(&request, l->code);
	n->functions_asked++;
	server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), load_on_answer, n);
	scratch_fini(&request);
}

/* Does an earlier server have this library? The first one that has it gives it. */
static bool given_before(const struct mover *m, uint32_t before, struct slice name)
{
	for (uint32_t i = 0; i < before; i++)
		if (mover_node_is_old(&m->nodes[i]) && library_find(&m->nodes[i], name).name.n)
			return true;
	return false;
}

/* Load all libraries of the old servers there. */
static void functions_give(struct mover_node *n)
{
	struct mover *m = n->m;
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *old = &m->nodes[i];
		struct slice answer = scratch_slice(&old->functions);
		size_t at;
		uint64_t count;
		if (!mover_node_is_old(old) || !resp_array(answer, &at, &count)) continue;
		for (; count > 0 && !m->over; count--) {
			struct library l = library_read(answer, &at);
			if (l.name.n && !given_before(m, i, l.name)) library_give(n, old, &l);
		}
	}
}

static void list_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->functions_asked--;
	if (a->why) return;
	struct slice text = mover_text(a->bytes);
	scratch_clear(&n->functions);
	n->functions_known = true;
	if (text.n && text.p[0] != '-') scratch_puts(&n->functions, a->bytes);
	else if (!memmem(text.p, text.n, "unknown command", 15))
		log_warn("%s: its function libraries are not known: %.*s", n->name, (int)text.n,
			 text.p);
}

static void functions_ask(struct mover_node *n)
{
	n->functions_asked++;
	server_conn_ask(n->conn, SERVER_RESP,
			SLICE("*3\r\n$8\r\nFUNCTION\r\n$4\r\nLIST\r\n$8\r\nWITHCODE\r\n"),
			list_on_answer, n);
}

bool mover_functions_turn(struct mover *m)
{
	bool any_new = false, known = true, idle = true;
	for (uint32_t i = 0; i < m->node_count; i++) any_new |= mover_node_is_new(&m->nodes[i]);
	for (uint32_t i = 0; any_new && i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		if (!mover_node_is_old(n) && !mover_node_is_new(n)) continue;
		known &= n->functions_known;
		idle &= n->functions_asked == 0;
		if (!n->functions_known && !n->functions_asked && server_conn_up(n->conn))
			functions_ask(n);
	}
	if (!known || !idle) return false;
	if (m->functions_given || !any_new) return true;
	m->functions_given = true;
	for (uint32_t i = 0; i < m->node_count && !m->over; i++)
		if (mover_node_is_new(&m->nodes[i])) functions_give(&m->nodes[i]);
	return false;
}

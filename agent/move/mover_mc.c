/* mover_mc.c - how a job lists the keys of a memcached server, and what it does with each. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/move/mover_impl.h"
#include "agent/move/mover_mc_binary.h"
#include "agent/move/mover_mc_flush.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_pass.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_edit.h"
#include "common/proto/memcached/metadump.h"

/* A key is promoted as a proxy does it: take a lease at the target (`mg N`), which only the first
 * who asks for a missing key gets; read the source; store under the lease's cas, so that nothing is
 * overwritten that others have written or deleted meanwhile. A key is deleted under the cas that
 * was listed, if the server has cas. */

enum {
	MC_FLAGS_BYTES = 100,
	MC_TRIES = 8, /* a second apart: longer than a lease lasts */
};

/* Can the key stand in a line of the text protocol as it is? */
static bool is_text(struct slice key)
{
	return mc_span(key.p, key.p + key.n) == key.p + key.n;
}

static bool needs_binary(struct slice key)
{
	return key.n > MC_BASE64_KEY_MAX && !is_text(key);
}

/* A meta command about one key. */
struct mc_key_request {
	struct server_conn *to;
	const char *verb;
	struct slice body; /* with its CRLF */
	bool base64;	   /* name the key in base64 even if it is text */
	server_answer_fn fn;
};

/* Send "VERB KEY", then what `format` says, and the body. */
__attribute__((format(printf, 3, 4))) static void
key_ask(struct mover_key *k, struct mc_key_request r, const char *format, ...)
{
	const struct slice key = mover_key_slice(k);
	const bool base64 = r.base64 || !is_text(key);
	char flags[MC_FLAGS_BYTES];
	va_list args;
	va_start(args, format);
	vsnprintf(flags, sizeof(flags), format, args);
	va_end(args);
	struct scratch request = { 0 };
	scratch_printf(&request, "%s ", r.verb);
	if (base64) mc_put_base64(key, &request);
	else scratch_puts(&request, key);
	scratch_printf(&request, "%s%s\r\n", flags, base64 ? " b" : "");
	scratch_puts(&request, r.body);
	server_conn_ask(r.to, SERVER_META, scratch_slice(&request), r.fn, k);
	scratch_fini(&request);
}

/* Delete the key if it still has k->cas; without a cas, in any case. */
static void key_delete(struct mover_key *k, struct server_conn *c, server_answer_fn fn)
{
	const struct mc_key_request r = { c, "md", .fn = fn };
	if (k->cas) key_ask(k, r, " C%llu", (unsigned long long)k->cas);
	else key_ask(k, r, "%s", "");
}

/* After EX to key_delete(). memcached 1.6.10 to 1.6.12 answer EX to every `md` with a cas. A value
 * that has expired already, stored under the same cas, has the same effect on all versions. */
static void key_expire(struct mover_key *k, struct server_conn *c, server_answer_fn fn)
{
	key_ask(k, (struct mc_key_request){ c, "ms", SLICE("\r\n"), .fn = fn }, " 0 T-1 C%llu",
		(unsigned long long)k->cas);
}

/* "HD", "EN" ... */
static bool says(const struct server_answer *a, const char *word)
{
	return a->bytes.n >= 4 && !memcmp(a->bytes.p, word, 2) &&
	       (a->bytes.p[2] == ' ' || a->bytes.p[2] == '\r');
}

/* The flags on the first line: behind the word, or with VA behind the size. */
static struct slice flags_of(const struct server_answer *a)
{
	const char *end = memchr(a->bytes.p, '\r', a->bytes.n);
	const char *p = a->bytes.p + 2;
	if (!end || p > end) return (struct slice){ 0 };
	if (a->bytes.p[0] == 'V') p = mc_span(p + 1, end);
	return (struct slice){ p, (size_t)(end - p) };
}

/* True: the next step may follow. Else `k` is gone. */
static bool mc_key_goes_on(struct mover_key *k, struct mover_node *asked,
			   const struct server_answer *a, const char *doing)
{
	if (a->why) {
		mover_key_failed(k, asked, doing, slice_of(a->why));
		return false;
	}
	if (mover_awake(k->src->m)) return true;
	mover_key_done(k);
	return false;
}

static void key_end(struct mover_key *k)
{
	struct mover_node *n = k->src;
	mover_key_done(k);
	mover_node_refill(n);
}

/* The target would answer the same again, and a cache may lose a key: do not try again. */
static void key_give_up(struct mover_key *k, const char *doing, const struct server_answer *a)
{
	mover_key_error(k, k->dst, doing, a->bytes);
	k->src->m->tally.refused++;
	key_end(k);
}

/* --- listing ------------------------------------------------------------------------------- */

/* `lru_crawler metadump hash` walks the hash table of the server, so no key is listed twice, or
 * left out because it was used meanwhile; but while the table is being enlarged it lists nothing.
 * Servers that do not know this command list LRU by LRU instead. Since 1.6.43 a list begins with
 * OK.
 *
 * A server lists for one client at a time. A second one that asks has to wait, together with all
 * other clients of the same thread of the server. So we first ask whether it is listing already.
 *
 * The same crawler also frees expired items, on some servers without a break. Then we do ask: the
 * server answers BUSY at once, and begins no crawl of its own for a minute. */

enum { KEY_LINE_MAX = MC_KEY_MAX * 3 };

static bool mc_flag(struct slice flags, char flag, struct slice *value_out)
{
	const char *p = flags.p, *end = flags.p + flags.n;
	while (p < end) {
		const char *word = p;
		p = mc_span(p, end);
		if (p > word && *word == flag) {
			*value_out = (struct slice){ word + 1, (size_t)(p - word - 1) };
			return true;
		}
		if (p == word) p++;
	}
	return false;
}

/* --- servers that cannot list their keys --------------------------------------------------- */

/* Such a server hands over only the keys that clients ask for, and keeps its old copies. So it is
 * emptied before it gets keys: here in a ring change, and by the coordinator in an ejection. */

/* Go on without the keys of this server. */
static void list_skip(struct mover_node *n, const char *why)
{
	log_warn("%s: %s cannot list its %llu keys (%s): %s", mover_kind_name(n->m->kind), n->name,
		 (unsigned long long)n->total, why,
		 n->m->kind == MOVER_MOVE ? "those that change their server become misses"
					  : "it will be emptied before it gets keys back");
	n->no_list = true;
	mover_node_listed(n);
}

static void flush_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (!mover_awake(n->m)) return;
	if (a->why) return; /* the connection's end restarts the pass */
	const struct slice text = slice_trim_newline(a->bytes);
	if (slice_eq(text, SLICE("OK"))) {
		log_notice("%s: %s cannot list its keys, so it was emptied: %llu keys",
			   mover_kind_name(n->m->kind), n->name, (unsigned long long)n->total);
		n->m->tally.deleted += n->total;
		mover_node_listed(n);
	} else if (n->m->kind == MOVER_SCRUB_SOURCES) {
		list_skip(n, "and refuses flush_all");
	} else {
		mover_fail(n->m, n,
			   "it can neither list its keys nor be emptied: restart it without -F "
			   "(flush_all: %.*s)",
			   (int)text.n, text.p);
	}
}

static void list_impossible(struct mover_node *n, const char *why)
{
	struct mover *m = n->m;
	spool_reset(&n->spool);
	mover_nodes_find_handovers(m);
	bool empty = false, skip = false;
	switch (m->kind) {
	case MOVER_SCRUB_TARGETS: empty = n->takes_keys || !n->in[m->back]; break;
	case MOVER_SCRUB_SOURCES:
		empty = !n->in[!m->back]; /* it leaves the ring */
		skip = n->gives_keys || m->strays;
		break;
	case MOVER_MOVE: skip = n->gives_keys; break;
	case MOVER_KIND_MAX: mover_fail(m, n, "cannot list its keys: %s", why); return;
	}
	if (empty && (!server_conn_up(n->conn) || mover_flush_must_wait(n, "has to be emptied")))
		mover_node_restart(n);
	else if (empty)
		server_conn_ask(n->conn, SERVER_META, SLICE("flush_all\r\n"), flush_on_answer, n);
	else if (skip) list_skip(n, why);
	else mover_node_listed(n);
}

/* --- the list ------------------------------------------------------------------------------ */

static void list_ask(struct mover_node *n);

static void list_on_key(struct mover_node *n, struct slice line)
{
	struct metadump_item item;
	if (!metadump_read(line, &item)) {
		mover_error(n, "its list of keys has a line that names no key: %.*s",
			    (int)(line.n < 80 ? line.n - 1 : 80), line.p);
		n->pass_failed++;
		return;
	}
	const struct slice key = { item.key, item.key_bytes };
	/* See mover_mc_binary_work(). */
	const bool needs_expiry = n->m->kind == MOVER_MOVE && needs_binary(key);
	mover_node_found(n, key, needs_expiry ? item.expires_s : item.cas, item.size_bytes);
}

static void list_on_end(struct mover_node *n, struct slice line)
{
	char why[100];
	const struct slice text = slice_trim_newline(line);
	const enum metadump_end end = metadump_end_of(line);
	const bool ended = end == METADUMP_COMPLETE;
	snprintf(why, sizeof(why), "lru_crawler: %.*s", (int)(text.n < 80 ? text.n : 80), text.p);
	if (end == METADUMP_BUSY) {
		mover_error(n, "its crawler is busy: it lists its keys when this crawl is over");
		mover_node_restart(n);
	} else if (!ended && (n->pass_listed > 0 || end == METADUMP_DELAYED)) {
		mover_error(n, "%s", why);
		mover_node_restart(n);
	} else if (n->pass_listed == 0 && !n->list_all) {
		/* The table is being enlarged, or the server knows only `all`. */
		n->list_all = true;
		list_ask(n);
	} else if (ended) {
		mover_node_listed(n);
	} else {
		list_impossible(n, why);
	}
}

static void list_on_line(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	if (!a->more) list_on_end(n, a->bytes);
	else if (metadump_is_item(a->bytes)) list_on_key(n, a->bytes);
}

static void list_ask(struct mover_node *n)
{
	if (!server_conn_up(n->list)) {
		mover_node_restart(n);
		return;
	}
	server_conn_ask(n->list, SERVER_LINES,
			n->list_all ? SLICE(METADUMP_ALL) : SLICE(METADUMP_HASH), list_on_line, n);
}

static void stats_on_line(struct mover_node *n, struct slice line)
{
	const struct slice version = SLICE("STAT version ");
	uint64_t v;
	if (slice_number_after(line, "STAT curr_items ", &v)) n->total = v;
	if (slice_number_after(line, "STAT lru_crawler_running ", &v)) n->is_crawling = v != 0;
	if (slice_number_after(line, "STAT log_watchers ", &v)) n->lister_count = -(int64_t)v;
	if (line.n > version.n && memcmp(line.p, version.p, version.n) == 0)
		n->has_meta =
		    mc_version_has_meta((struct slice){ line.p + version.n, line.n - version.n });
}

/* A connection that gets a list of keys is in the same state as one that watches the log. */
static void conns_on_line(void *ctx, const struct server_answer *a)
{
	static const char state[] = ":state conn_watch";
	struct mover_node *n = ctx;
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	if (a->more) {
		n->lister_count += memmem(a->bytes.p, a->bytes.n, state, strlen(state)) != NULL;
	} else if (n->lister_count > 0) {
		mover_error(n, "it is listing its keys for another client");
		mover_node_restart(n);
	} else {
		list_ask(n);
	}
}

static void stats_on_end(struct mover_node *n)
{
	if (n->total == 0) mover_node_listed(n);
	else if (!n->has_meta) list_impossible(n, "it is older than memcached 1.6.10");
	else if (!n->is_crawling) list_ask(n);
	else server_conn_ask(n->conn, SERVER_LINES, SLICE("stats conns\r\n"), conns_on_line, n);
}

static void stats_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	if (a->more) {
		stats_on_line(n, a->bytes);
		return;
	}
	if (slice_eq(a->bytes, SLICE("END\r\n"))) {
		stats_on_end(n);
		return;
	}
	mover_error(n, "stats: %.*s", (int)a->bytes.n - 2, a->bytes.p);
	mover_node_restart(n);
}

static void mc_list(struct mover_node *n)
{
	n->total = 0;
	n->lister_count = 0;
	n->is_crawling = n->no_list = n->list_all = n->has_meta = false;
	server_conn_ask(n->conn, SERVER_LINES, SLICE("stats\r\n"), stats_on_answer, n);
}

/* --- deleting ------------------------------------------------------------------------------ */

static void on_gone(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mc_key_goes_on(k, k->src, a, "deleting")) return;
	if (says(a, "HD")) k->src->m->tally.deleted++;
	else if (!says(a, "NF") && !says(a, "EX")) {
		mover_key_failed(k, k->src, "deleting", a->bytes);
		return;
	}
	key_end(k);
}

static void on_deleted(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (says(a, "EX") && mover_awake(k->src->m)) key_expire(k, k->src->conn, on_gone);
	else on_gone(k, a);
}

/* --- promoting ----------------------------------------------------------------------------- */

static void on_returned(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (mc_key_goes_on(k, k->dst, a, "deleting a lease")) key_end(k);
}

static void on_lease_deleted(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (says(a, "EX") && mover_awake(k->src->m)) key_expire(k, k->dst->sink, on_returned);
	else on_returned(k, a);
}

/* Give the lease back unused, so that others need not wait until it ends. */
static void lease_return(struct mover_key *k)
{
	if (server_conn_up(k->dst->sink)) key_delete(k, k->dst->sink, on_lease_deleted);
	else key_end(k);
}

static void on_stored(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mc_key_goes_on(k, k->dst, a, "ms")) return;
	/* EX, NF: a client has written or deleted the key meanwhile */
	if (says(a, "HD")) k->src->m->tally.moved++;
	else if (!says(a, "EX") && !says(a, "NF") && !says(a, "NS")) {
		mover_key_error(k, k->dst, "ms", a->bytes);
		k->src->m->tally.refused++;
		lease_return(k);
		return;
	}
	key_end(k);
}

/* " T100", " T1795258384", or nothing for what never expires. False: it has expired. */
static bool ttl_text(struct slice ttl, char out[32])
{
	long long left = atoll(ttl.p); /* ends at a blank or at the line's end */
	out[0] = '\0';
	if (left == -1) return true;
	if (left <= 0) return false;
	snprintf(out, 32, " T%d", mc_exptime_of((uint64_t)left, clock_wall_us() / 1000000));
	return true;
}

static void store(struct mover_key *k, const struct server_answer *a)
{
	struct slice flags = flags_of(a), client = SLICE("0"), ttl = SLICE("-1"), ignored;
	size_t bytes = strtoull(a->bytes.p + 3, NULL, 10);
	char expires[32];
	mc_flag(flags, 'f', &client);
	mc_flag(flags, 't', &ttl);
	/* A client's lease at the source, or a stale value: treat both as absent. */
	bool absent = mc_flag(flags, 'Z', &ignored) || mc_flag(flags, 'W', &ignored) ||
		      mc_flag(flags, 'X', &ignored);
	if (absent || !ttl_text(ttl, expires) || !server_conn_up(k->dst->sink)) {
		lease_return(k);
		return;
	}
	struct slice body = { a->bytes.p + a->bytes.n - bytes - 2, bytes + 2 };
	mover_key_hold(k, bytes);
	const bool base64 = k->n <= MC_BASE64_KEY_MAX && mc_flag(flags, 'b', &ignored);
	key_ask(k, (struct mc_key_request){ k->dst->sink, "ms", body, base64, on_stored },
		" %zu C%llu F%.*s%s", bytes, (unsigned long long)k->cas, (int)client.n, client.p,
		expires);
}

static void on_read(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mc_key_goes_on(k, k->src, a, "mg")) return;
	if (says(a, "VA")) store(k, a);
	else lease_return(k);
}

/* memcached remembers whether a key came in base64, and returns the key in the same form. Clients
 * encode keys that are not printable ASCII: for these the flag k shows which form the copy needs.
 */
static void source_read(struct mover_key *k)
{
	bool printable = true;
	for (uint32_t i = 0; i < k->n; i++) printable &= k->key[i] > ' ' && k->key[i] < 0x7f;
	const bool asks_form = !printable && is_text(mover_key_slice(k));
	key_ask(k, (struct mc_key_request){ k->src->conn, "mg", .fn = on_read }, " v f t%s",
		asks_form ? " k" : "");
}

static void on_lease(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct slice token, ignored;
	if (!mc_key_goes_on(k, k->dst, a, "mg")) return;
	if (!says(a, "HD")) {
		key_give_up(k, "mg", a);
		return;
	}
	struct slice flags = flags_of(a);
	if (mc_flag(flags, 'W', &ignored) && mc_flag(flags, 'c', &token)) {
		k->cas = strtoull(token.p, NULL, 10);
		/* Without a cas the copy could overwrite what a client writes meanwhile. */
		if (k->cas && server_conn_up(k->src->conn)) source_read(k);
		else lease_return(k);
		return;
	}
	/* A proxy is promoting it. If that fails, the lease ends by itself. */
	if (mc_flag(flags, 'Z', &ignored) && k->tries < MC_TRIES) mover_key_again(k);
	else key_end(k);
}

/* --- begin --------------------------------------------------------------------------------- */

static void promote(struct mover_key *k)
{
	if (!k->dst->sink || !server_conn_up(k->dst->sink)) {
		mover_key_failed(k, k->dst, "connection", SLICE("not connected"));
		return;
	}
	key_ask(k, (struct mc_key_request){ k->dst->sink, "mg", .fn = on_lease }, " t c N%d",
		MOVER_LEASE_S);
}

static void mc_work(struct mover_key *k)
{
	if (needs_binary(mover_key_slice(k))) mover_mc_binary_work(k);
	else if (k->src->m->kind == MOVER_MOVE) promote(k);
	else key_delete(k, k->src->conn, on_deleted);
}

/* After a pass that has deleted keys another one shows whether any are left. Keys that clients
 * write after a pass that promotes are promoted by proxies. */
static bool mc_again(const struct mover_node *n)
{
	return n->m->kind != MOVER_MOVE && n->round_found > 0 && !n->no_list;
}

const struct mover_ops mover_mc_ops = {
	.list = mc_list,
	.work = mc_work,
	.again = mc_again,
};

#include "agent/move/keys/mc_list.h"

#include <stdio.h>

#include "agent/move/keys/mc_binary.h"
#include "agent/move/keys/pass.h"
#include "common/base/log.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_edit.h"
#include "common/proto/memcached/metadump.h"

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

/* --- servers that cannot list their keys --------------------------------------------------- */

/* Such a server hands over only the keys that clients ask for, and keeps its old copies. So it is
 * emptied before it gets keys: here in a ring change, and by the coordinator in an ejection. */

/* Go on without the keys of this server. */
static void list_skip(struct key_server *n, const char *why)
{
	log_warn("%s: %s cannot list its %llu keys (%s): %s", mover_kind_name(n->m->kind),
		 n->node->name, (unsigned long long)n->total, why,
		 n->m->kind == MOVER_MOVE ? "those that change their server become misses"
					  : "it will be flushed before it gets keys back");
	n->no_list = true;
	mover_node_listed(n);
}

static void flush_on_answer(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	if (!mover_awake(n->m)) return;
	if (a->why) return; /* the connection's end restarts the pass */
	const struct slice text = slice_trim_newline(a->bytes);
	if (slice_eq(text, SLICE("OK"))) {
		log_notice("%s: %s cannot list its keys, so it was flushed: %llu keys",
			   mover_kind_name(n->m->kind), n->node->name,
			   (unsigned long long)n->total);
		n->m->tally.deleted += n->total;
		mover_node_listed(n);
	} else if (n->m->kind == MOVER_SCRUB_SOURCES) {
		list_skip(n, "and refuses flush_all");
	} else {
		mover_fail(n->m, n->node,
			   "it can neither list its keys nor be flushed: restart it without -F "
			   "(flush_all: %.*s)",
			   (int)text.n, text.p);
	}
}

static void list_impossible(struct key_server *n, const char *why)
{
	struct mover_job *m = n->m;
	spool_reset(&n->spool);
	mover_nodes_find_handovers(m);
	bool empty = false, skip = false;
	switch (m->kind) {
	case MOVER_SCRUB_TARGETS: empty = n->node->takes_keys || !n->node->in[m->back]; break;
	case MOVER_SCRUB_SOURCES:
		empty = !n->node->in[!m->back]; /* it leaves the ring */
		skip = n->node->gives_keys || m->strays;
		break;
	case MOVER_MOVE: skip = n->node->gives_keys; break;
	case MOVER_KIND_MAX: mover_fail(m, n->node, "cannot list its keys: %s", why); return;
	}
	if (empty && (!server_conn_up(n->node->conn) ||
		      !n->pipeline->gates.may_empty(n->pipeline->gates.ctx, n->node)))
		mover_node_restart(n);
	else if (empty)
		server_conn_ask(n->node->conn, SERVER_META, SLICE("flush_all\r\n"), flush_on_answer,
				n);
	else if (skip) list_skip(n, why);
	else mover_node_listed(n);
}

/* --- the list ------------------------------------------------------------------------------ */

static void list_ask(struct key_server *n);

static void list_on_key(struct key_server *n, struct slice line)
{
	struct metadump_item item;
	if (!metadump_read(line, &item)) {
		mover_error(n->node, "its list of keys has a line that names no key: %.*s",
			    (int)(line.n < 80 ? line.n - 1 : 80), line.p);
		n->pass.failed++;
		return;
	}
	const struct slice key = { item.key, item.key_bytes };
	/* See mover_mc_binary_work(). */
	const bool needs_expiry = n->m->kind == MOVER_MOVE && mc_key_needs_binary(key);
	mover_node_found(n, key, needs_expiry ? item.expires_s : item.cas, item.size_bytes);
}

static void list_on_end(struct key_server *n, struct slice line)
{
	char why[100];
	const struct slice text = slice_trim_newline(line);
	const enum metadump_end end = metadump_end_of(line);
	const bool ended = end == METADUMP_COMPLETE;
	snprintf(why, sizeof(why), "lru_crawler: %.*s", (int)(text.n < 80 ? text.n : 80), text.p);
	if (end == METADUMP_BUSY) {
		mover_error(n->node,
			    "its crawler is busy: it lists its keys when this crawl is over");
		mover_node_restart(n);
	} else if (!ended && (n->pass.listed > 0 || end == METADUMP_DELAYED)) {
		mover_error(n->node, "%s", why);
		mover_node_restart(n);
	} else if (n->pass.listed == 0 && !n->mc.list_all) {
		/* The table is being enlarged, or the server knows only `all`. */
		n->mc.list_all = true;
		list_ask(n);
	} else if (ended) {
		mover_node_listed(n);
	} else {
		list_impossible(n, why);
	}
}

static void list_on_line(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	if (!a->more) list_on_end(n, a->bytes);
	else if (metadump_is_item(a->bytes)) list_on_key(n, a->bytes);
}

static void list_ask(struct key_server *n)
{
	if (!server_conn_up(n->node->list)) {
		mover_node_restart(n);
		return;
	}
	server_conn_ask(n->node->list, SERVER_LINES,
			n->mc.list_all ? SLICE(METADUMP_ALL) : SLICE(METADUMP_HASH), list_on_line,
			n);
	server_conn_expect_dump(n->node->list, n->total);
}

static void stats_on_line(struct key_server *n, struct slice line)
{
	const struct slice version = SLICE("STAT version ");
	uint64_t v;
	if (slice_number_after(line, "STAT curr_items ", &v)) n->total = v;
	if (slice_number_after(line, "STAT lru_crawler_running ", &v)) n->mc.is_crawling = v != 0;
	if (slice_number_after(line, "STAT log_watchers ", &v)) n->mc.lister_count = -(int64_t)v;
	if (line.n > version.n && memcmp(line.p, version.p, version.n) == 0)
		n->mc.has_meta =
		    mc_version_has_meta((struct slice){ line.p + version.n, line.n - version.n });
}

static void conns_on_line(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	if (a->more) {
		n->mc.lister_count += metadump_is_lister_or_watcher(a->bytes);
	} else if (n->mc.lister_count > 0) {
		mover_error(n->node, "it is listing its keys for another client");
		mover_node_restart(n);
	} else {
		list_ask(n);
	}
}

static void stats_on_end(struct key_server *n)
{
	if (n->total == 0) mover_node_listed(n);
	else if (!n->mc.has_meta) list_impossible(n, "it is older than memcached 1.6.10");
	else if (!n->mc.is_crawling) list_ask(n);
	else
		server_conn_ask(n->node->conn, SERVER_LINES, SLICE("stats conns\r\n"),
				conns_on_line, n);
}

static void stats_on_answer(void *ctx, const struct server_answer *a)
{
	struct key_server *n = ctx;
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	if (a->more) {
		stats_on_line(n, a->bytes);
		return;
	}
	if (slice_eq(a->bytes, SLICE("END\r\n"))) {
		stats_on_end(n);
		return;
	}
	mover_error(n->node, "stats: %.*s", (int)a->bytes.n - 2, a->bytes.p);
	mover_node_restart(n);
}

void mc_list(struct key_server *n)
{
	n->total = 0;
	n->mc.lister_count = 0;
	n->mc.is_crawling = n->no_list = n->mc.list_all = n->mc.has_meta = false;
	server_conn_ask(n->node->conn, SERVER_LINES, SLICE("stats\r\n"), stats_on_answer, n);
}

/* After a pass that has deleted keys another one shows whether any are left. Keys that clients
 * write after a pass that promotes are promoted by proxies. */
bool mc_again(const struct key_server *n)
{
	return n->m->kind != MOVER_MOVE && n->round.found > 0 && !n->no_list;
}

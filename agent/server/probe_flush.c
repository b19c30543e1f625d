#include "agent/server/probe_flush.h"

#include <assert.h>

#include "agent/server/probe_run.h"
#include "common/base/mutation.h"
#include "common/model/pool/label.h"
#include "common/proto/redis/lua/scripts.h"

static void flush_redis(struct probe *p, struct slice cursor);

static void flush_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	if (p->over || a->why) return;
	if (p->target.kind == PROBE_REDIS && resp_text(a->bytes).n > 0) {
		io_timer_set(&p->timer, p->target.timeout_ms * 1000ull);
		flush_redis(p, resp_text(a->bytes));
		return;
	}
	if (slice_begins(a->bytes, p->target.kind == PROBE_REDIS ? SLICE("+OK") : SLICE("OK")))
		probe_finish(p, PROBE_GOOD, "flushed");
	else probe_refused(p, a->bytes);
}

static void flush_on_up(void *ctx)
{
	struct probe *p = ctx;
	if (p->over) return;
	p->doing = "flush";
	if (p->target.kind == PROBE_MEMCACHED) {
		server_conn_ask(p->conn, SERVER_META, SLICE("flush_all\r\n"), flush_on_answer, p);
		return;
	}
	flush_redis(p, SLICE("0"));
}

static void flush_redis(struct probe *p, struct slice cursor)
{
	/* The label alone would keep the data, and hide that these rules are off. */
	const char *label = MUTATED(FLUSHSTORE) || MUTATED(ASSUMECACHE) ? "none" : REDIS_LABEL_KEY;
	server_conn_ask_words(p->conn, flush_on_answer, p,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_empty_cache), SLICE("1"),
					 slice_of(label), cursor));
}

static void flush_start(struct probe *p)
{
	static const struct server_conn_events events = { flush_on_up, probe_on_down };
	probe_connect(p, &events);
}

struct probe *rejoin_flush(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			   void *ctx)
{
	static const struct probe_ops ops = { true, flush_start, probe_disconnect, NULL };
	assert(t->kind == PROBE_MEMCACHED || t->kind == PROBE_REDIS);
	return probe_begin(l, &ops, t, done, ctx);
}

#include "agent/coordinate/transition/conflicts.h"

#include <stdlib.h>

#include "common/base/list.h"
#include "common/client/foreign_client.h"
#include "common/client/server_conn.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/usage/key_mention.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"
#include "common/proto/redis/redis_replies.h"

enum { ASK_EVERY_US = 2000000, TIMEOUT_MS = 10000, ANSWER_MAX = 1 << 20, KEY_SHOWN = 120 };

struct asked_box {
	LIST_ENTRY(asked_box) link;
	struct conflicts *all;
	char *name, *host;
	uint16_t port;
	uint32_t db;
	struct server_conn *conn;
	bool is_wanted;	 /* the server is in one of the rings */
	bool is_primary; /* this Redis is the primary of a server with replicas */
	bool has_told;	 /* the server has answered since the last change of the pool */
	char *sentence;	 /* the warning about the server's conflicts; NULL if it has none */
};

struct conflicts {
	struct io_loop *loop;
	void (*on_change)(void *ctx);
	void *ctx;
	struct io_timer timer;
	LIST_HEAD(, asked_box) boxes;
	uint64_t epoch, primary_changes;
	bool follows, moving;
};

/* Returns the warning for this reply, or NULL if the server has no conflicts. The caller frees the
 * text. */
static char *sentence_of(const struct asked_box *b, struct slice reply)
{
	struct redis_texts texts;
	struct scratch out = { 0 };
	uint64_t count;
	if (!redis_import_read_texts(reply, &texts) || texts.count < 3 ||
	    !slice_number(resp_text(resp_next_value(&texts.bytes)), &count))
		return NULL;
	scratch_printf(&out,
		       "%s already had %llu %s that then arrived from the old server with a "
		       "different value. Clients see the existing value. The old server's value is "
		       "saved in database %u of %s:%u:",
		       b->name, (unsigned long long)count, count == 1 ? "key" : "keys", b->db,
		       b->host, b->port);
	while (texts.bytes.n > 0) {
		const struct slice copy = resp_text(resp_next_value(&texts.bytes));
		scratch_puts(&out, SLICE(" "));
		key_mention_put(&out, resp_text(resp_next_value(&texts.bytes)), KEY_SHOWN);
		scratch_puts(&out, SLICE(" as "));
		scratch_put_printable(&out, copy, KEY_SHOWN);
		scratch_puts(&out, texts.bytes.n > 0 ? SLICE(",") : SLICE("."));
	}
	scratch_printf(&out, " HGETALL " REDIS_CONFLICTS_KEY
			     " in that database lists all conflicts. Compare the values, then DEL "
			     "the saved copy, or RENAME it to the key");
	scratch_put(&out, "", 1);
	return out.p;
}

static void on_answer(void *ctx, const struct server_answer *a)
{
	struct asked_box *b = ctx;
	if (a->why || redis_must_ask_again(a->bytes)) return;
	char *sentence = sentence_of(b, a->bytes);
	const bool same =
	    sentence && b->sentence ? strcmp(sentence, b->sentence) == 0 : sentence == b->sentence;
	if (sentence && !b->sentence) log_warn("%s", sentence);
	free(b->sentence);
	b->sentence = sentence;
	b->has_told = true;
	if (!same) b->all->on_change(b->all->ctx);
}

static void box_ask(void *ctx)
{
	struct asked_box *b = ctx;
	if (!server_conn_up(b->conn)) return;
	server_conn_ask_words(b->conn, on_answer, b,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_list_conflicts), SLICE("1"),
					 SLICE(REDIS_CONFLICTS_KEY)));
}

static void box_free(struct asked_box *b)
{
	LIST_REMOVE(b, link);
	server_conn_free(&b->conn);
	free(b->name);
	free(b->host);
	free(b->sentence);
	free(b);
}

/* A server that has left the pool is asked only while it is known to have conflicts. */
static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct conflicts *c = owner;
	struct asked_box *b, *next;
	LIST_FOREACH_SAFE (b, &c->boxes, link, next) {
		if (!b->sentence && (!b->is_wanted || (b->has_told && !c->moving))) box_free(b);
		else if (server_conn_asked(b->conn) == 0) box_ask(b);
	}
	if (!LIST_EMPTY(&c->boxes)) io_timer_set(&c->timer, ASK_EVERY_US);
}

static void want_server(struct conflicts *c, const struct pool_spec *pool,
			const struct server_spec *s, const struct primary_watch *primaries)
{
	static const struct server_conn_events events = { .on_up = box_ask };
	struct server_peer peer = { .protocol = PROTOCOL_REDIS,
				    .login = server_login_of(pool, s),
				    .client_name = foreign_client_own_name(s),
				    .timeout_ms = TIMEOUT_MS,
				    .answer_max = ANSWER_MAX };
	struct asked_box *b, *next;
	primary_watch_aim(primaries, pool, s, &peer);
	/* Forget a former primary of this server. The present primary has the same keys, and is
	 * asked instead. */
	LIST_FOREACH_SAFE (b, &c->boxes, link, next)
		if (!b->is_wanted && b->is_primary && strcmp(b->name, s->ring_name) == 0)
			box_free(b);
	LIST_FOREACH (b, &c->boxes, link)
		if (b->port == peer.endpoint.port && b->db == pool->redis_db &&
		    strcmp(b->host, peer.endpoint.host) == 0)
			break;
	if (!b) {
		b = xcalloc(1, sizeof(*b));
		*b = (struct asked_box){ .all = c,
					 .host = xstrdup(peer.endpoint.host),
					 .port = peer.endpoint.port,
					 .db = pool->redis_db };
		LIST_INSERT_HEAD(&c->boxes, b, link);
	}
	free(b->name);
	b->name = xstrdup(s->ring_name);
	b->is_wanted = true;
	b->is_primary = server_is_replicated(pool, s);
	b->has_told = false;
	server_conn_free(&b->conn); /* the password may have changed */
	b->conn = server_conn_new(c->loop, &peer, &events, b);
}

void conflicts_follow(struct conflicts *c, uint64_t epoch, const struct pool_spec *ring,
		      const struct pool_spec *next, const struct primary_watch *primaries)
{
	struct asked_box *b;
	if (c->follows && c->epoch == epoch && c->moving == (next != NULL) &&
	    c->primary_changes == primary_watch_changes(primaries))
		return;
	c->primary_changes = primary_watch_changes(primaries);
	c->follows = true;
	c->epoch = epoch;
	c->moving = next != NULL;
	LIST_FOREACH (b, &c->boxes, link) {
		b->is_wanted = false;
		box_ask(b); /* ask once more, in case the server has just left the pool */
	}
	for (uint32_t i = 0; i < ring->server_count; i++)
		want_server(c, ring, &ring->servers[i], primaries);
	for (uint32_t i = 0; next && i < next->server_count; i++)
		want_server(c, next, &next->servers[i], primaries);
	io_timer_set(&c->timer, ASK_EVERY_US);
}

void conflicts_describe(const struct conflicts *c, json_t *warnings)
{
	const struct asked_box *b;
	if (!c) return;
	LIST_FOREACH (b, &c->boxes, link)
		if (b->sentence) json_array_append_new(warnings, json_string(b->sentence));
}

struct conflicts *conflicts_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx)
{
	struct conflicts *c = xcalloc(1, sizeof(*c));
	*c = (struct conflicts){ .loop = l, .on_change = on_change, .ctx = ctx };
	LIST_INIT(&c->boxes);
	io_timer_init(&c->timer, l, on_timer, c);
	return c;
}

void conflicts_free(struct conflicts **conflicts)
{
	struct conflicts *c = *conflicts;
	if (!c) return;
	*conflicts = NULL;
	io_timer_stop(&c->timer);
	while (!LIST_EMPTY(&c->boxes)) box_free(LIST_FIRST(&c->boxes));
	free(c);
}

#include "agent/promote/side_link.h"

#include <stdio.h>

#include "agent/promote/lag.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"

struct side_link {
	struct server_conn *conn;
	side_link_test_fn done;
	void *ctx;
	uint64_t goal;
	bool has_failed;
	bool has_early;
	struct replica_view early;
};

static void on_reply(void *ctx, const struct server_answer *a)
{
	struct side_link *t = ctx;
	t->has_failed |= a->why || resp_is_error(a->bytes);
}

static void on_goal(void *ctx, const struct server_answer *a)
{
	struct side_link *t = ctx;
	struct redis_role role = { 0 };
	on_reply(t, a);
	if (!t->has_failed) redis_role_read(&role, resp_text(a->bytes));
	t->goal = role.offset + 1; /* the PUBLISH that follows raises the offset */
}

static void on_early_acks(void *ctx, const struct server_answer *a)
{
	struct side_link *t = ctx;
	on_reply(t, a);
	t->early = (struct replica_view){ 0 };
	if (!t->has_failed) replica_view_read_info(&t->early, a->bytes);
}

static void on_acks(void *ctx, const struct server_answer *a)
{
	struct side_link *t = ctx;
	struct replica_view after = { 0 };
	on_reply(t, a);
	if (t->has_failed) return;
	replica_view_read_info(&after, a->bytes);
	t->done(t->ctx, t->goal, t->has_early ? &t->early : &after, &after);
}

bool side_link_is_idle(const struct side_link *t)
{
	return server_conn_up(t->conn) && server_conn_asked(t->conn) == 0;
}

static void ignore_reply(void *ctx, const struct server_answer *a)
{
	(void)ctx, (void)a;
}

void side_link_send(struct side_link *t, const struct batch *commands)
{
	for (uint32_t i = 0; i < commands->count; i++)
		server_conn_ask(t->conn, SERVER_RESP,
				i == 0 ? scratch_slice(&commands->bytes) : SLICE(""), ignore_reply,
				t);
}

static void ask_wait(struct side_link *t, uint32_t replicas, uint32_t ms)
{
	char wait[48];
	snprintf(wait, sizeof(wait), "WAIT %u %u\r\n", replicas, ms);
	server_conn_ask(t->conn, SERVER_RESP, slice_of(wait), on_reply, t);
}

void side_link_test(struct side_link *t, uint32_t replicas, uint32_t limit_ms)
{
	const struct slice info = SLICE("INFO replication\r\n");
	t->has_failed = false;
	t->has_early = limit_ms > LAG_WARNING_MS;
	server_conn_ask(t->conn, SERVER_RESP, info, on_goal, t);
	server_conn_ask(t->conn, SERVER_RESP, SLICE("PUBLISH " REDIS_COPIES_CHANNEL " \"\"\r\n"),
			on_reply, t);
	if (t->has_early) {
		ask_wait(t, replicas, LAG_WARNING_MS);
		server_conn_ask(t->conn, SERVER_RESP, info, on_early_acks, t);
	}
	ask_wait(t, replicas, t->has_early ? limit_ms - LAG_WARNING_MS : limit_ms);
	server_conn_ask(t->conn, SERVER_RESP, info, on_acks, t);
}

static void on_up(void *ctx)
{
	struct side_link *t = ctx;
	server_conn_ask(t->conn, SERVER_RESP,
			SLICE("CLIENT SETNAME " COORDINATOR_CLIENT_PREFIX "-side\r\n"),
			ignore_reply, t);
}

static void on_down(void *ctx, const char *why)
{
	(void)ctx, (void)why;
}

struct side_link *side_link_new(struct io_loop *loop, const struct server_peer *peer,
				side_link_test_fn done, void *ctx)
{
	static const struct server_conn_events events = { on_up, on_down };
	struct side_link *t = xcalloc(1, sizeof(*t));
	struct server_peer own = *peer;
	own.answer_max = 1 << 20;
	t->done = done;
	t->ctx = ctx;
	t->conn = server_conn_new(loop, &own, &events, t);
	return t;
}

void side_link_free(struct side_link **t)
{
	if (!*t) return;
	server_conn_free(&(*t)->conn);
	free(*t);
	*t = NULL;
}

#include "agent/promote/confirm_test.h"

#include <stdio.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"

struct confirm_test {
	struct server_conn *conn;
	confirm_test_fn done;
	void *ctx;
	uint64_t goal;
	bool has_failed;
};

static void on_reply(void *ctx, const struct server_answer *a)
{
	struct confirm_test *t = ctx;
	t->has_failed |= a->why || resp_is_error(a->bytes);
}

static void on_goal(void *ctx, const struct server_answer *a)
{
	struct confirm_test *t = ctx;
	struct redis_role role = { 0 };
	on_reply(t, a);
	if (!t->has_failed) redis_role_read(&role, resp_text(a->bytes));
	t->goal = role.offset + 1; /* the message follows */
}

static void on_acks(void *ctx, const struct server_answer *a)
{
	struct confirm_test *t = ctx;
	struct copy_view after = { 0 };
	on_reply(t, a);
	if (t->has_failed) return;
	copy_view_read_info(&after, a->bytes);
	t->done(t->ctx, t->goal, &after);
}

bool confirm_test_start(struct confirm_test *t, uint32_t replicas, uint32_t limit_ms)
{
	const struct slice info = SLICE("INFO replication\r\n");
	char wait[48];
	if (!server_conn_up(t->conn) || server_conn_asked(t->conn) > 0) return false;
	t->has_failed = false;
	snprintf(wait, sizeof(wait), "WAIT %u %u\r\n", replicas, limit_ms);
	server_conn_ask(t->conn, SERVER_RESP, info, on_goal, t);
	server_conn_ask(t->conn, SERVER_RESP, SLICE("PUBLISH " REDIS_COPIES_KEY " \"\"\r\n"),
			on_reply, t);
	server_conn_ask(t->conn, SERVER_RESP, slice_of(wait), on_reply, t);
	server_conn_ask(t->conn, SERVER_RESP, info, on_acks, t);
	return true;
}

static void on_up(void *ctx)
{
	struct confirm_test *t = ctx;
	server_conn_ask(t->conn, SERVER_RESP,
			SLICE("CLIENT SETNAME " COORDINATOR_CLIENT_PREFIX "-test\r\n"), on_reply,
			t);
}

static void on_down(void *ctx, const char *why)
{
	(void)ctx, (void)why;
}

struct confirm_test *confirm_test_new(struct io_loop *loop, const struct server_peer *peer,
				      confirm_test_fn done, void *ctx)
{
	static const struct server_conn_events events = { on_up, on_down };
	struct confirm_test *t = xcalloc(1, sizeof(*t));
	struct server_peer own = *peer;
	own.answer_max = 1 << 20;
	t->done = done;
	t->ctx = ctx;
	t->conn = server_conn_new(loop, &own, &events, t);
	return t;
}

void confirm_test_free(struct confirm_test **t)
{
	if (!*t) return;
	server_conn_free(&(*t)->conn);
	free(*t);
	*t = NULL;
}

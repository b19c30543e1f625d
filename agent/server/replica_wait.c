#include "agent/server/replica_wait.h"

#include <stdio.h>

#include "common/base/scratch.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"

enum replica_rule replica_rule_of(const struct pool_spec *pool, const struct server_spec *s)
{
	if (!server_moves_wait_for_replica(pool, s)) return REPLICA_RULE_NEVER;
	return pool_is_coordinated(pool) ? REPLICA_RULE_BY_KEY : REPLICA_RULE_ALWAYS;
}

static void record_failure(struct replica_wait *w, enum failure_code code, const char *command,
			   struct slice why)
{
	if (w->why[0]) return;
	w->code = code;
	why = slice_trim_newline(why);
	snprintf(w->why, sizeof(w->why), "%s: %.*s", command, (int)(why.n < 120 ? why.n : 120),
		 why.p);
	text_make_printable(w->why);
}

/* Returns false, and records the failure, if the connection broke or the server refused the
 * command. */
static bool is_answered(struct replica_wait *w, const char *command, const struct server_answer *a)
{
	if (!a->why && !resp_is_error(a->bytes)) return true;
	if (a->why) record_failure(w, FAILURE_OTHER, command, slice_of(a->why));
	else record_failure(w, failure_code_of_reply(a->bytes), command, a->bytes);
	return false;
}

static void finish(struct replica_wait *w)
{
	char why[sizeof(w->why)]; /* a copy, because `done` may start the next wait in `w` */
	memcpy(why, w->why, sizeof(why));
	w->runs = false;
	w->done(w->ctx, why[0] ? why : NULL);
}

static void ask_replicas(struct replica_wait *w);

static void on_waited(void *ctx, const struct server_answer *a)
{
	struct replica_wait *w = ctx;
	int64_t replicas = 0;
	if (is_answered(w, "WAIT", a) && (!resp_integer(a->bytes, &replicas) || replicas < 1))
		record_failure(w, FAILURE_NO_REPLICA, "WAIT",
			       SLICE("no replica has confirmed the writes"));
	if (w->must_count_again && !w->why[0]) ask_replicas(w);
	else finish(w);
}

static void on_published(void *ctx, const struct server_answer *a)
{
	is_answered(ctx, "PUBLISH", a);
}

static void on_counted(void *ctx, const struct server_answer *a)
{
	struct replica_wait *w = ctx;
	w->must_count_again = !a->why && redis_progress_result(a->bytes) == PROGRESS_TRY_NEXT;
	if (w->must_count_again) w->way = redis_progress_next_way(w->way);
	else is_answered(w, "INCR " REDIS_PROGRESS_KEY, a);
	if (!w->alone) return; /* the reply to WAIT follows, and on_waited() continues */
	if (w->must_count_again && w->way != PROGRESS_NOT_COUNTED) ask_replicas(w);
	else finish(w);
}

/* Send our own change, and then WAIT. If the primary continues without a replica, send only the
 * change. */
static void ask_replicas(struct replica_wait *w)
{
	char wait[32];
	snprintf(wait, sizeof(wait), "WAIT 1 %d\r\n", REPLICA_WAIT_MS);
	w->must_count_again = false;
	if (w->way != PROGRESS_NOT_COUNTED)
		server_conn_ask(w->conn, SERVER_RESP, redis_progress_request(w->way), on_counted,
				w);
	else
		server_conn_ask(w->conn, SERVER_RESP,
				SLICE("PUBLISH " REDIS_COPIES_CHANNEL " \"\"\r\n"), on_published,
				w);
	if (!w->alone) server_conn_ask(w->conn, SERVER_RESP, slice_of(wait), on_waited, w);
}

static void on_copies(void *ctx, const struct server_answer *a)
{
	struct replica_wait *w = ctx;
	if (is_answered(w, "GET " REDIS_COPIES_KEY, a))
		w->alone = slice_eq(resp_text(a->bytes), SLICE("1"));
	if (w->why[0] || (w->alone && w->way == PROGRESS_NOT_COUNTED)) finish(w);
	else ask_replicas(w);
}

void replica_wait_start(struct replica_wait *w, struct server_conn *conn, enum replica_rule rule,
			replica_wait_fn done, void *ctx)
{
	*w = (struct replica_wait){ .conn = conn, .done = done, .ctx = ctx, .runs = true };
	w->way = rule == REPLICA_RULE_BY_KEY ? PROGRESS_BY_INCR : PROGRESS_NOT_COUNTED;
	if (rule == REPLICA_RULE_ALWAYS) ask_replicas(w);
	else
		server_conn_ask(conn, SERVER_RESP, SLICE("GET " REDIS_COPIES_KEY "\r\n"), on_copies,
				w);
}

void replica_wait_check(struct replica_wait *w, struct server_conn *conn, enum replica_rule rule,
			replica_wait_fn done, void *ctx)
{
	replica_wait_start(w, conn, rule, done, ctx);
	/* It is not too late to change `way`. If replica_wait_start() chose to increment the
	 * counter, it has only sent a GET so far. `way` is not read until the reply to that GET
	 * arrives. */
	w->way = PROGRESS_NOT_COUNTED;
}

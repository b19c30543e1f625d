#include "common/client/replica_probe.h"

#include <errno.h>
#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"

/* True for the errors of a server that is running a script or loading its data. These errors say
 * nothing about the server's role. */
static bool is_busy(struct slice reply)
{
	return slice_begins(reply, SLICE("-BUSY ")) || slice_begins(reply, SLICE("-LOADING "));
}

static void record_refusal(struct replica_probe *probe, const char *command, struct slice reply)
{
	const struct slice text = slice_trim_newline(reply);
	snprintf(probe->why, sizeof(probe->why), "%s: %.*s", command,
		 (int)(text.n < 120 ? text.n : 120), text.p);
	text_make_printable(probe->why);
	probe->is_busy |= is_busy(reply);
}

static void on_process(void *ctx, const struct server_answer *a)
{
	struct replica_probe *probe = ctx;
	if (a->why != NULL) return;
	if (resp_is_error(a->bytes)) record_refusal(probe, "INFO", a->bytes);
	else redis_role_read(&probe->coming.role, resp_text(a->bytes));
}

static void on_label(void *ctx, const struct server_answer *a)
{
	struct replica_probe *probe = ctx;
	if (a->why != NULL) return;
	if (resp_is_error(a->bytes)) record_refusal(probe, "GET " REDIS_LABEL_KEY, a->bytes);
	const struct slice text = resp_text(a->bytes);
	probe->is_label_missing = resp_is_nil(a->bytes);
	if (text.n == 0 || !label_parse(text, &probe->coming.label))
		probe->coming.label = (struct label){ 0 };
}

/* The last answer of a round. */
static void on_replication(void *ctx, const struct server_answer *a)
{
	struct replica_probe *probe = ctx;
	struct redis_role *role = &probe->coming.role;
	if (a->why != NULL) return;
	role->is_master = role->is_replica = false;
	on_process(probe, a);
	const bool has_role = role->is_master || role->is_replica;
	if (!has_role && probe->why[0] == '\0')
		snprintf(probe->why, sizeof(probe->why), "INFO does not report its role");
	/* If a long script blocks the server, the answer has no role. Keep the old facts in that
	 * case. A server that is loading its data does report its role. */
	if (has_role || !probe->is_busy) {
		const struct redis_role *was = &probe->facts.role;
		if (probe->is_label_missing && was->is_master &&
		    redis_role_stays_master(role, was->process, was->history))
			probe->coming.label = probe->facts.label;
		probe->facts = probe->coming;
		probe->facts_us = probe->asked_us;
		probe->is_answering = has_role;
	}
	probe->is_tried = true;
	probe->is_reconnecting = false;
	probe->asked_us = 0;
	probe->on_news(probe->ctx, false);
}

void replica_probe_ask(struct replica_probe *probe)
{
	server_conn_hurry(probe->conn);
	if (!server_conn_up(probe->conn) || probe->asked_us != 0) return;
	probe->asked_us = clock_now_us();
	probe->is_busy = false;
	if (probe->is_answering) probe->why[0] = '\0';
	if (probe->coming.role.process[0] == '\0')
		server_conn_command(probe->conn, on_process, probe, "INFO", "server");
	if (probe->reads_label)
		server_conn_command(probe->conn, on_label, probe, "GET", REDIS_LABEL_KEY);
	server_conn_command(probe->conn, on_replication, probe, "INFO", "replication");
}

static void on_up(void *ctx)
{
	struct replica_probe *probe = ctx;
	probe->coming = (struct replica_facts){ 0 };
	probe->is_refused = false;
	probe->why[0] = '\0';
	replica_probe_ask(probe);
}

/* A closed connection need not mean a failure, because Sentinels and the coordinator make healthy
 * servers drop their clients. So after a closed connection, the server counts as down only if the
 * next connection fails too. After a timeout it counts as down at once. */
static void on_down(void *ctx, const char *why)
{
	struct replica_probe *probe = ctx;
	const bool was_answering = probe->is_answering;
	const bool has_timed_out =
	    probe->asked_us != 0 && clock_now_us() - probe->asked_us >= probe->timeout_ms * 1000ULL;
	probe->is_answering = was_answering && !probe->is_reconnecting && !has_timed_out;
	probe->is_reconnecting = probe->is_tried = true;
	probe->is_refused = server_conn_errno(probe->conn) == ECONNREFUSED;
	probe->asked_us = 0;
	snprintf(probe->why, sizeof(probe->why), "%s", why);
	probe->on_news(probe->ctx, was_answering);
}

void replica_probe_open(struct replica_probe *probe, struct io_loop *loop,
			const struct server_peer *peer, bool reads_label,
			void (*on_news)(void *ctx, bool has_lost_connection), void *ctx)
{
	static const struct server_conn_events events = { .on_up = on_up, .on_down = on_down };
	server_conn_free(&probe->conn);
	probe->asked_us = 0;
	probe->timeout_ms = peer->timeout_ms;
	probe->reads_label = reads_label;
	probe->on_news = on_news;
	probe->ctx = ctx;
	probe->conn = server_conn_new(loop, peer, &events, probe);
}

bool replica_probe_is_alive(const struct replica_probe *probe)
{
	return probe->is_answering || server_conn_answers(probe->conn);
}

void replica_probe_fini(struct replica_probe *probe)
{
	server_conn_free(&probe->conn);
}

#include "agent/view/redis_query.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/server/redis_settings.h"
#include "common/base/memory.h"
#include "common/proto/redis/redis_replies.h"

enum { ANSWER_MAX = 262144 };

/* These commands test the user's permissions. Their arguments are chosen so that the commands
 * change nothing. The test still works, because Redis checks the permission before it looks at the
 * arguments. */
static const char *const trials[][5] = {
	{ "REPLICAOF", "none", "none" },
	{ "ACL", "DELUSER", "twinring-none" },
	{ "CONFIG", "SET", "twinring-none", "0" },
};

enum { TRIALS = sizeof(trials) / sizeof(trials[0]) };

static void on_trial(void *ctx, const struct server_answer *a)
{
	struct redis_query *query = ctx;
	const char *name = trials[query->answers++][0];
	if (a->why == NULL && query->forbidden == NULL &&
	    (slice_begins(a->bytes, SLICE("-NOPERM")) ||
	     slice_begins(a->bytes, SLICE("-ERR unknown command"))))
		query->forbidden = name;
}

static void on_label(void *ctx, const struct server_answer *a)
{
	struct redis_query *query = ctx;
	if (!label_parse(resp_text(a->bytes), &query->label)) query->label = (struct label){ 0 };
}

static void on_settings(void *ctx, const struct server_answer *a)
{
	struct redis_query *query = ctx;
	if (a->why == NULL) query->settings = redis_settings_read(a->bytes);
}

static void on_info(void *ctx, const struct server_answer *a)
{
	struct redis_query *query = ctx;
	struct slice text = resp_text(a->bytes);
	query->call.is_over = true;
	if (text.n == 0) {
		snprintf(query->call.why, sizeof(query->call.why), "%s",
			 a->why != NULL ? a->why : "it refuses INFO");
		return;
	}
	query->info = xstrndup(text.p, text.n);
	redis_role_read(&query->role, text);
	for (struct info_database db; redis_info_next_database(&text, &db);) query->keys += db.keys;
}

static void ask(void *ctx)
{
	struct redis_query *query = ctx;
	for (size_t i = 0; query->tries_commands && i < TRIALS; i++)
		server_conn_ask_strings(query->call.conn, on_trial, query, trials[i]);
	if (query->reads_settings)
		server_conn_command(query->call.conn, on_settings, query, "CONFIG", "GET", "*");
	server_conn_command(query->call.conn, on_label, query, "GET", REDIS_LABEL_KEY);
	server_conn_command(query->call.conn, on_info, query, "INFO");
}

void redis_query_all(const struct pool_spec *pool, struct redis_query *queries, uint32_t count)
{
	struct server_round *round = server_round_new();
	for (struct redis_query *query = queries; query < queries + count; query++) {
		const struct server_peer peer = { .endpoint = query->endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = server_login_of(pool, query->server),
						  .timeout_ms = REDIS_QUERY_MS,
						  .answer_max = ANSWER_MAX };
		server_round_add(round, &query->call, &peer, ask, query);
	}
	server_round_wait(round, REDIS_QUERY_MS);
	server_round_free(&round);
	for (struct redis_query *query = queries; query < queries + count; query++)
		snprintf(query->why, sizeof(query->why), "%s", query->call.why);
}

bool redis_query_is_loading(const struct redis_query *query)
{
	return query->info != NULL && strstr(query->info, "\nloading:1") != NULL;
}

void redis_query_fini(struct redis_query *query)
{
	free(query->info);
	query->info = NULL;
	json_decref(query->settings);
	query->settings = NULL;
}

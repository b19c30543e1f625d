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
	struct redis_query *look = ctx;
	const char *name = trials[look->answers++][0];
	if (a->why == NULL && look->forbidden == NULL &&
	    (slice_begins(a->bytes, SLICE("-NOPERM")) ||
	     slice_begins(a->bytes, SLICE("-ERR unknown command"))))
		look->forbidden = name;
}

static void on_label(void *ctx, const struct server_answer *a)
{
	struct redis_query *look = ctx;
	if (!label_parse(resp_text(a->bytes), &look->label)) look->label = (struct label){ 0 };
}

static void on_settings(void *ctx, const struct server_answer *a)
{
	struct redis_query *look = ctx;
	if (a->why == NULL) look->settings = redis_settings_read(a->bytes);
}

static void on_info(void *ctx, const struct server_answer *a)
{
	struct redis_query *look = ctx;
	struct slice text = resp_text(a->bytes);
	look->call.is_over = true;
	if (text.n == 0) {
		snprintf(look->call.why, sizeof(look->call.why), "%s",
			 a->why != NULL ? a->why : "it refuses INFO");
		return;
	}
	look->info = xstrndup(text.p, text.n);
	redis_role_read(&look->role, text);
	for (struct info_database db; redis_info_next_database(&text, &db);) look->keys += db.keys;
}

static void ask(void *ctx)
{
	struct redis_query *look = ctx;
	for (size_t i = 0; look->tries_commands && i < TRIALS; i++)
		server_conn_ask_strings(look->call.conn, on_trial, look, trials[i]);
	if (look->reads_settings)
		server_conn_command(look->call.conn, on_settings, look, "CONFIG", "GET", "*");
	server_conn_command(look->call.conn, on_label, look, "GET", REDIS_LABEL_KEY);
	server_conn_command(look->call.conn, on_info, look, "INFO");
}

void redis_query_all(const struct pool_spec *pool, struct redis_query *looks, uint32_t count)
{
	struct server_round *round = server_round_new();
	for (struct redis_query *look = looks; look < looks + count; look++) {
		const struct server_peer peer = { .endpoint = look->endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = server_login_of(pool, look->server),
						  .timeout_ms = REDIS_LOOK_MS,
						  .answer_max = ANSWER_MAX };
		server_round_add(round, &look->call, &peer, ask, look);
	}
	server_round_wait(round, REDIS_LOOK_MS);
	server_round_free(&round);
	for (struct redis_query *look = looks; look < looks + count; look++)
		snprintf(look->why, sizeof(look->why), "%s", look->call.why);
}

bool redis_query_is_loading(const struct redis_query *look)
{
	return look->info != NULL && strstr(look->info, "\nloading:1") != NULL;
}

void redis_query_fini(struct redis_query *look)
{
	free(look->info);
	look->info = NULL;
	json_decref(look->settings);
	look->settings = NULL;
}

#include "agent/ctl/sentinel/exchange.h"

#include "agent/ctl/ctl.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/shard_status.h"
#include "common/proto/redis/codec_resp.h"

enum {
	TIMEOUT_MS = 5000,
	ANSWER_MAX = 256 << 20, /* CLIENT LIST has a line for each client */
	CONNECTIONS_MAX = 200,	/* at the same time */
};

static struct slice copy_of(struct arena *a, struct slice bytes)
{
	return (struct slice){ memcpy(arena_alloc(a, bytes.n + 1), bytes.p, bytes.n), bytes.n };
}

struct exchange exchange_with(struct arena *a, const struct endpoint *endpoint,
			      const struct server_login *login)
{
	return (struct exchange){
		.a = a,
		.address = instance_address(a, endpoint),
		.peer = { .endpoint = { (char *)arena_text(a, endpoint->host), endpoint->port },
			  .protocol = PROTOCOL_REDIS,
			  .login = *login,
			  .timeout_ms = TIMEOUT_MS,
			  .answer_max = ANSWER_MAX },
	};
}

struct exchanges exchanges_with_instances(struct arena *a, const struct pool_spec *pool)
{
	struct exchanges all = { 0 };
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		const struct server_login login = server_login_of(pool, s);
		for (uint32_t k = 0; server_is_replicated(pool, s) && k < server_instance_count(s);
		     k++) {
			const struct replica_spec instance = server_instance_at(s, k);
			struct exchange *e = array_add(a, &all);
			*e = exchange_with(a, &instance.endpoint, &login);
			e->server = s;
		}
	}
	return all;
}

void exchange_add_strings(struct exchange *e, const char *const *words)
{
	struct scratch request = { 0 };
	resp_put_strings(&request, words);
	array_add(e->a, &e->commands)->request = copy_of(e->a, scratch_slice(&request));
	scratch_fini(&request);
}

static bool is_answered(const struct exchange *e)
{
	return e->reply_count == e->commands.count;
}

static void on_reply(void *ctx, const struct server_answer *answer)
{
	struct exchange *e = ctx;
	if (answer->why != NULL) return;
	e->commands.items[e->reply_count++].reply = copy_of(e->a, answer->bytes);
	e->call.is_over = is_answered(e);
}

static void ask(void *ctx)
{
	struct exchange *e = ctx;
	for (size_t i = e->reply_count; i < e->commands.count; i++)
		server_conn_ask(e->call.conn, SERVER_RESP, e->commands.items[i].request, on_reply,
				e);
}

bool exchanges_run(struct exchanges all)
{
	bool is_complete = true;
	for (size_t first = 0; first < all.count; first += CONNECTIONS_MAX) {
		struct server_round *round = server_round_new();
		for (size_t i = first; i < all.count && i < first + CONNECTIONS_MAX; i++) {
			struct exchange *e = &all.items[i];
			if (!is_answered(e)) server_round_add(round, &e->call, &e->peer, ask, e);
		}
		server_round_wait(round, TIMEOUT_MS);
		server_round_free(&round);
	}
	array_each (e, all) {
		if (is_answered(e)) continue;
		ctl_say("%s does not answer: %s", e->address, e->call.why);
		is_complete = false;
	}
	return is_complete;
}

struct slice exchange_reply(const struct exchange *e)
{
	return e->commands.items[e->commands.count - 1].reply;
}

bool exchange_is_refused(const struct exchange *e, const char *what)
{
	array_each (command, e->commands) {
		if (!resp_is_error(command->reply)) continue;
		const struct slice why = slice_trim_newline(command->reply);
		ctl_say("%s refuses %s: %.*s", e->address, what, (int)why.n - 1, why.p + 1);
		return true;
	}
	return false;
}

#include "agent/ctl/spec/used_servers.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/client/server_round.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/own_names.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/redis_replies.h"

enum { WAIT_MS = 1500, ANSWER_MAX = 1 << 20 };

struct newcomer {
	struct round_call call;
	bool has_label, has_keys;
};

static void on_label(void *ctx, const struct server_answer *a)
{
	struct newcomer *n = ctx;
	n->has_label = a->why == NULL && resp_text(a->bytes).n > 0;
}

/* A server that has left a cache keeps a few keys of ours. */
static void on_sample(void *ctx, const struct server_answer *a)
{
	struct newcomer *n = ctx;
	n->call.is_over = true;
	if (a->why != NULL) return;
	for (struct slice rest = resp_elements(resp_element(a->bytes, 1)); rest.n > 0;)
		n->has_keys |=
		    !slice_begins(resp_text(resp_next_value(&rest)), SLICE(RESP_OWN_PREFIX));
}

static void ask(void *ctx)
{
	struct newcomer *n = ctx;
	server_conn_command(n->call.conn, on_label, n, "GET", REDIS_LABEL_KEY);
	server_conn_command(n->call.conn, on_sample, n, "SCAN", "0", "COUNT", "100");
}

static bool is_added(const struct pool_spec *from, const struct server_spec *server)
{
	if (pool_spec_server(from, server->ring_name) != NULL) return false;
	for (uint32_t i = 0; i < from->server_count; i++)
		if (servers_share_data(from, &from->servers[i], server)) return false;
	return true;
}

bool used_servers_tell(const struct pool_spec *from, const struct pool_spec *to)
{
	if (to->protocol != PROTOCOL_REDIS) return false;
	struct newcomer *all = xcalloc(to->server_count + 1, sizeof(*all));
	struct server_round *round = server_round_new();
	bool found = false;
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *s = &to->servers[i];
		const struct server_peer peer = { .endpoint = s->endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = server_login_of(to, s),
						  .timeout_ms = WAIT_MS,
						  .answer_max = ANSWER_MAX };
		if (is_added(from, s)) server_round_add(round, &all[i].call, &peer, ask, &all[i]);
	}
	server_round_wait(round, WAIT_MS);
	server_round_free(&round);
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *s = &to->servers[i];
		if (!all[i].has_keys || all[i].has_label) continue;
		out_note(
		    "%s: the new server %s (%s, port %u) has keys, which the change can delete",
		    to->name, s->ring_name, s->endpoint.host, s->endpoint.port);
		found = true;
	}
	free(all);
	return found;
}

#include "agent/view/index_query.h"

#include <stdlib.h>

#include "agent/server/primary_topology.h"
#include "common/base/memory.h"
#include "common/client/server_round.h"

enum { ASKED_MAX = 500, ANSWER_MAX = 1 << 20 };

struct index_call {
	const struct server_spec *server;
	struct round_call call;
	struct search_indexes indexes;
};

/* One call for each server that is asked, from the old and the new pool. */
struct index_calls {
	struct index_call *items;
	uint32_t count;
};

static void on_last_answer(void *ctx, const struct server_answer *answer)
{
	(void)answer;
	((struct index_call *)ctx)->call.is_over = true;
}

static void ask(void *ctx)
{
	struct index_call *one = ctx;
	search_indexes_ask(&one->indexes, one->call.conn);
	server_conn_command(one->call.conn, on_last_answer, one, "PING");
}

/* Returns true if a server of this pool has an index. The seeds of a Redis Cluster are not asked.
 */
static bool ask_pool(const struct pool_spec *pool, struct index_calls *calls)
{
	if (pool->protocol != PROTOCOL_REDIS || pool_is_cluster(pool)) return false;
	const uint32_t first = calls->count;
	struct topology *primaries = primary_topology_look_up(pool, INDEX_QUERY_MS);
	struct server_round *round = server_round_new();
	for (uint32_t i = 0; i < pool->server_count && i < ASKED_MAX; i++) {
		const struct server_spec *primary = &primaries->pools[0].servers[i];
		if (primary->endpoint.host[0] == '\0') continue;
		const struct server_peer peer = { .endpoint = primary->endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = server_login_of(pool, primary),
						  .timeout_ms = INDEX_QUERY_MS,
						  .answer_max = ANSWER_MAX };
		struct index_call *one = &calls->items[calls->count++];
		one->server = &pool->servers[i];
		server_round_add(round, &one->call, &peer, ask, one);
	}
	server_round_wait(round, INDEX_QUERY_MS);
	server_round_free(&round);
	topology_free(&primaries);
	for (uint32_t i = first; i < calls->count; i++)
		if (search_indexes_exist(&calls->items[i].indexes)) return true;
	return false;
}

static const struct search_indexes *indexes_of(const void *ctx, const struct server_spec *server)
{
	const struct index_calls *calls = ctx;
	for (uint32_t i = 0; i < calls->count; i++)
		if (calls->items[i].server == server) return &calls->items[i].indexes;
	return NULL;
}

void index_query(const struct pool_spec *from, const struct pool_spec *to, struct index_loss *out)
{
	const size_t most = (size_t)from->server_count + to->server_count + 1;
	struct index_calls calls = { .items = xcalloc(most, sizeof(*calls.items)) };
	if (ask_pool(from, &calls)) ask_pool(to, &calls);
	index_loss_find(&(struct index_question){ from, to, indexes_of, &calls }, out);
	for (uint32_t i = 0; i < calls.count; i++) search_indexes_fini(&calls.items[i].indexes);
	free(calls.items);
}

#include "proxy/worker/health_check.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/session/replies.h"
#include "proxy/worker/own_store.h"

enum whose_view { THIS_WORKER, ANY_WORKER };

static bool server_fails(const struct dest *d, enum whose_view whose)
{
	const struct pool_server *server = d->server;
	if (server->spec->ejected) return true;
	if (server->copy != NULL) return server->copy->is_lost;
	if (whose == THIS_WORKER) return dest_state(d) == DEST_TKO;
	return stats_server_sum(server->stats, SERVER_tko_workers) > 0;
}

/* Routes may lead to other pools. With twemproxy's files, PING always succeeds, as it does there.
 */
static bool pool_fails(const struct worker *w, const struct route *entry, enum whose_view whose)
{
	const struct server_pool *pool = entry->pool;
	const struct snapshot_view *view = w->core.view;
	if (entry != pool->root || pool->spec->failover == FAILOVER_POOL ||
	    view->snapshot->dialect.failures_say_err)
		return false;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (!server_fails(view->dests[pool->dest_base + i], whose)) return false;
	return pool->spec->server_count > 0;
}

bool health_check_fails(const struct client_conn *c, const struct route *entry)
{
	return pool_fails(c->worker, entry, THIS_WORKER);
}

/* A PING with an argument must be answered with that argument. This struct holds that reply until
 * a server has answered. */
struct echo {
	struct request_state base;
	struct scratch reply;
};

static void echo_fini(struct request_state *state)
{
	scratch_fini(&((struct echo *)state)->reply);
}

static void echo_on_pong(struct frame *f, struct request *req, const struct answer *a)
{
	const struct answer echo = { .bytes = scratch_slice(&((struct echo *)req->state)->reply) };
	client_on_answer(f, req, a->kind == REPLY_ERROR ? a : &echo);
}

bool health_check_send_ping(struct client_conn *c, const struct route *entry,
			    const struct command *cmd)
{
	const struct route *store = own_store_route(c->worker);
	/* If `store == entry`, the PING comes from another node. That node wants to know whether
	 * this proxy is alive, so the local server is not asked. A worker without traffic has not
	 * noticed an outage, so what the other workers know counts too. */
	if (store == entry || cmd->argc > 2 ||
	    (store == NULL && !pool_fails(c->worker, entry, ANY_WORKER)))
		return false;
	struct request *req = client_request(c, entry, cmd, NULL);
	req->head = SLICE(RESP_REQUEST_PING);
	if (cmd->argc == 2) {
		struct echo *echo = request_new_state(req, sizeof(*echo), echo_fini);
		resp_put_bulk(&echo->reply, cmd->argv[1]);
		req->bottom.reply = echo_on_pong;
	}
	route_send(store != NULL ? store : entry, req);
	return true;
}

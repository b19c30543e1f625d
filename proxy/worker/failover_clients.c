#include "proxy/worker/failover_clients.h"

#include "proxy/redis/blocking/blocking.h"
#include "proxy/session/replies.h"

/* The first primary that a proxy finds is no change. */
static bool has_new_primary(const struct server_pool *was, const struct server_pool *is)
{
	for (uint32_t i = 0; i < is->spec->server_count; i++) {
		const struct server_copy *now = is->servers[i].copy;
		for (uint32_t k = 0; now && now->tenure > 1 && k < was->spec->server_count; k++) {
			const struct server_copy *before = was->servers[k].copy;
			if (before && before->search == now->search &&
			    before->tenure != now->tenure)
				return true;
		}
	}
	return false;
}

static bool is_in_pool(const struct worker *w, uint16_t listener, const struct server_pool *pool)
{
	const struct route *entry = worker_entry(w, listener);
	return entry && entry->pool == pool;
}

static void close_clients_of(struct worker *w, const struct server_pool *pool)
{
	for (struct client_conn *c = LIST_FIRST(&w->clients), *next = NULL; c; c = next) {
		const bool subscribes = c->session.subscribed || (c->holds & HOLD_SUBSCRIBING);
		next = LIST_NEXT(c, all);
		if (is_in_pool(w, c->listener, pool)) client_disconnect_waiter(c);
		if (subscribes && is_in_pool(w, c->home, pool)) client_close(c);
		next = client_or_first(w, next);
	}
}

void failover_clients_close(struct worker *w, const struct snapshot_view *old)
{
	const struct snapshot_view *view = w->core.view;
	for (uint32_t i = 0; i < view->pool_count; i++) {
		const struct server_pool *pool = view->pools[i];
		if (pool->spec->on_error != ON_ERROR_CLOSE || !pool->has_replicas) continue;
		const struct route *was = view_pool_root(old, pool->spec->name);
		if (was && was->pool != pool && has_new_primary(was->pool, pool))
			close_clients_of(w, pool);
	}
}

#include "proxy/redis/clients/database_fence.h"

#include <sys/param.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/core/departures.h"
#include "proxy/core/split_pools.h"
#include "proxy/redis/server_database.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/redis/used_databases.h"
#include "proxy/retry/queue.h"
#include "proxy/session/replies.h"

enum { TICK_US = 20000 }; /* between two looks for waits that are over */

/* --- which commands ------------------------------------------------------------------------ */

/* Commands without keys count too, as FUNCTION LOAD does: the new pool would miss their effect. */
static bool needs_own_database(const struct client_conn *c, const struct command *cmd)
{
	const struct op_info *info = cmd->info;
	if (info->route == OP_REFUSED || info->id == RESP_SELECT) return false;
	return info->route != OP_LOCAL || info->id == RESP_EXEC ||
	       command_uses_database(cmd, &c->session, c->session.database);
}

static bool is_held(struct client_conn *c, const struct command *cmd)
{
	const struct session *s = &c->session;
	const struct route *home = worker_entry(c->worker, c->home);
	/* The commands of a transaction stay in the proxy until EXEC. */
	if (!client_uses_databases(c) || s->in_transaction != (cmd->info->id == RESP_EXEC))
		return false;
	const struct pool_spec *pool = home->pool->spec;
	if (pool_closes_database(pool, s->database)) return needs_own_database(c, cmd);
	const uint64_t fenced = pool->fenced_database;
	if (fenced == 0 || pool_database(pool, fenced) != NULL) return false;
	if (s->in_transaction) return transaction_names_database(c, home, fenced);
	return cmd->info->id != RESP_SELECT && command_uses_database(cmd, s, fenced);
}

/* --- how long ------------------------------------------------------------------------------ */

static uint32_t now_ms(struct worker *w)
{
	return (uint32_t)(core_now(&w->core) / 1000);
}

static bool wait_is_over(const struct client_conn *c)
{
	return (int32_t)(now_ms(c->worker) - c->fence_until_ms) >= 0;
}

/* The requests of a client that has waited and then closed are dropped. A client that has closed
 * right after sending will not repeat its requests, so those wait on. */
static bool drop_if_gone(struct client_conn *c)
{
	if (!c->has_left || departure_was_at_once(&c->worker->core, c->id)) return false;
	c->fence_until_ms = 0;
	client_stop_reading(c);
	return true;
}

static void on_tick(int, short, void *owner)
{
	struct worker *w = owner;
	struct client_conn *c = NULL;
	bool has_waits = false;
	LIST_FOREACH (c, &w->clients, all) {
		if (c->fence_until_ms == 0 || drop_if_gone(c)) continue;
		if (wait_is_over(c)) client_look_again(c);
		else has_waits = true;
	}
	if (has_waits) io_timer_set(&w->fence_timer, TICK_US);
}

void database_fence_init(struct worker *w)
{
	io_timer_init(&w->fence_timer, &w->core.loop, on_tick, w);
}

bool database_fence_must_wait(struct client_conn *c, const struct command *cmd, bool is_last)
{
	struct worker *w = c->worker;
	const bool is_for_fence = is_held(c, cmd);
	if (is_for_fence && c->fence_until_ms == 0) {
		const uint64_t wait_us = retry_wait_us(worker_entry(w, c->home)->pool);
		c->fence_until_ms = MAX(now_ms(w) + (uint32_t)(wait_us / 1000), 1);
		if (!io_timer_armed(&w->fence_timer)) io_timer_set(&w->fence_timer, TICK_US);
	}
	if (is_for_fence && !wait_is_over(c)) return true;
	/* The commands of a pipeline have waited together, so they fail together. */
	if (is_last) c->fence_until_ms = 0;
	return false;
}

bool database_fence_refuses(struct client_conn *c, const struct route *entry,
			    const struct command *cmd)
{
	if (!is_held(c, cmd)) return false;
	if (cmd->info->id == RESP_EXEC) {
		client_end_transaction(c);
		client_end_guard(c);
	}
	if (cmd->info->id == RESP_WATCH) guard_leave(guard_of(c)); /* its EXEC must not run */
	request_fail_later(&c->worker->core, client_request(c, entry, cmd, NULL), ERR_SPLITTING,
			   NULL);
	return true;
}

/* --- new snapshots ------------------------------------------------------------------------- */

/* `root`: a pool that the option `databases` of `home` names; or NULL. */
static bool is_part_of_split(const struct route *root, const struct route *home)
{
	return root != NULL && (pool_is_split_from(root->pool->spec, home->pool->spec) ||
				pool_closes_databases(root->pool->spec));
}

void database_fence_follow(struct client_conn *c)
{
	const struct route *home = worker_entry(c->worker, c->home);
	const bool is_single = entry_has_databases(home);
	c->meets_fence = is_single && pool_has_fence(home->pool->spec);
	c->session.meets_split = c->meets_fence;
	for (uint32_t i = 0; home != NULL && i < home->pool->spec->database_count; i++) {
		const char *name = home->pool->spec->databases[i].pool;
		if (name == NULL) continue;
		const struct route *root = view_pool_root(c->worker->core.view, name);
		c->meets_fence |= is_single && root == NULL;
		c->session.meets_split |= is_single || is_part_of_split(root, home);
	}
	if (c->fence_until_ms == 0 || drop_if_gone(c)) return;
	if (!c->meets_fence || c->listener != c->home) c->fence_until_ms = 0;
	client_look_again(c);
}

#include "proxy/redis/slots_wait.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/retry/queue.h"
#include "proxy/session/replies.h"

struct slots_wait {
	UT_hash_handle hh;
	struct client_conn *client;
	struct io_timer time_left;
};

static struct slots_wait *wait_of(const struct client_conn *c)
{
	struct slots_wait *wait = NULL;
	HASH_FIND_PTR(c->worker->slots_waits, &c, wait);
	return wait;
}

static void on_time_over(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	client_look_again(owner);
}

static void record_if_unknown(const struct server_pool *pool, void *ctx)
{
	const struct server_pool **unknown = ctx;
	if (pool->slots != NULL && !pool->slots->are_known) *unknown = pool;
}

/* Returns a pool that the command needs and whose slot map is unknown, or NULL. */
static const struct server_pool *find_unknown(struct client_conn *c, const struct command *cmd)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	const struct server_pool *unknown = NULL;
	if (entry == NULL || !c->worker->core.view->has_cluster || c->session.in_transaction)
		return NULL;
	if (cmd->info->id == RESP_WATCH) {
		const struct route *leaf =
		    dual_locate_owner(entry, cmd->argv[1], &c->worker->core.rng);
		if (leaf != NULL) record_if_unknown(leaf->pool, (void *)&unknown);
	} else if (entry->type->each_pool != NULL) {
		entry->type->each_pool(entry, record_if_unknown, (void *)&unknown);
	} else {
		record_if_unknown(entry->pool, (void *)&unknown);
	}
	return unknown;
}

bool client_awaits_slots(struct client_conn *c, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	const struct server_pool *pool = find_unknown(c, cmd);
	struct slots_wait *wait = wait_of(c);
	if (pool == NULL || (wait != NULL && !io_timer_armed(&wait->time_left))) {
		client_end_slots_wait(c);
		return false;
	}
	if (wait != NULL) return true;
	wait = xcalloc(1, sizeof(*wait));
	wait->client = c;
	io_timer_init(&wait->time_left, &core->loop, on_time_over, c);
	io_timer_set(&wait->time_left, retry_wait_us(pool));
	HASH_ADD_PTR(c->worker->slots_waits, client, wait);
	metric_add(&client_pool_slot(c, pool)->m[POOL_cluster_waits], 1);
	return true;
}

void client_end_slots_wait(struct client_conn *c)
{
	struct slots_wait *wait = wait_of(c);
	if (wait == NULL) return;
	io_timer_stop(&wait->time_left);
	HASH_DELETE(hh, c->worker->slots_waits, wait);
	free(wait);
}

void slots_waits_adopt(const struct worker *w)
{
	for (const struct slots_wait *wait = w->slots_waits; wait != NULL; wait = wait->hh.next)
		client_look_again(wait->client);
}

#include "proxy/cache/waiting_reads.h"

#include "common/proto/memcached/codec_mc.h"

struct waiting_read {
	TAILQ_ENTRY(waiting_read) in_group, by_client;
	struct read_group *group;
	struct request *req;
	bool is_first;
};

void waiting_reads_init(struct waiting_reads *all)
{
	all->budgets = (struct turn_budgets){ 0 };
	all->leaving = NULL;
	for (size_t i = 0; i < WAITING_LISTS; i++) TAILQ_INIT(&all->by_client[i]);
}

static void count(const struct read_group *g, enum pool_metric m, uint64_t n)
{
	metric_add(&g->pool->stats->slots[g->dest->core->index].m[m], n);
}

void read_group_add(struct read_group *g, struct request *req, bool is_first)
{
	struct waiting_read *r = xmalloc(sizeof(*r));
	*r = (struct waiting_read){ .group = g, .req = req, .is_first = is_first };
	request_keep_bytes(g->dest->core, req);
	request_hold(req);
	TAILQ_INSERT_TAIL(&g->reads, r, in_group);
	TAILQ_INSERT_TAIL(&g->all->by_client[req->lane % WAITING_LISTS], r, by_client);
}

/* Frees `r`, and increments the metric `outcome`. Returns the request, or NULL if nobody waits for
 * its reply any more. */
static struct request *take_out(struct waiting_read *r, enum pool_metric outcome)
{
	struct read_group *g = r->group;
	struct request *req = r->req;
	count(g, outcome, 1);
	TAILQ_REMOVE(&g->reads, r, in_group);
	TAILQ_REMOVE(&g->all->by_client[req->lane % WAITING_LISTS], r, by_client);
	free(r);
	return request_release(g->dest->core, req) ? req : NULL;
}

static void release(struct waiting_read *r)
{
	const struct read_group *g = r->group;
	struct waiting_reads *all = g->all;
	struct request *req = take_out(r, POOL_local_cache_misses);
	if (!req) return;
	all->leaving = req;
	kept_read_send(g->dest, req);
	all->leaving = NULL;
}

void kept_read_send(struct dest *d, struct request *req)
{
	struct buf *head = req->sent_buf;
	req->sent_buf = NULL;
	req->sent = (struct slice){ 0 };
	dest_send(d, req);
	buf_unref(head);
}

bool waiting_reads_exist(const struct waiting_reads *all, const struct dest *d, uint32_t lane,
			 const struct read_group *except)
{
	const struct waiting_read *r = NULL;
	TAILQ_FOREACH (r, &all->by_client[lane % WAITING_LISTS], by_client)
		if (r->req->lane == lane && r->group->dest == d) return r->group != except;
	return false;
}

void waiting_reads_release(struct waiting_reads *all, const struct dest *d, uint32_t lane)
{
	/* release() sends a read with dest_send(), which calls this function again before it queues
	 * that read. Do nothing in the nested call, or the client's later reads would be sent
	 * first. */
	if (all->leaving && all->leaving->lane == lane) return;
	struct waiting_read *r = NULL, *next = NULL;
	TAILQ_FOREACH_SAFE (r, &all->by_client[lane % WAITING_LISTS], by_client, next) {
		if (r->req->lane == lane && r->group->dest == d) release(r);
	}
}

void waiting_reads_release_pool(struct waiting_reads *all, const struct server_pool *pool)
{
	struct waiting_read *r = NULL, *next = NULL;
	for (size_t i = 0; i < WAITING_LISTS; i++) {
		TAILQ_FOREACH_SAFE (r, &all->by_client[i], by_client, next) {
			if (r->group->pool == pool) release(r);
		}
	}
}

void read_group_release(struct read_group *g)
{
	while (!TAILQ_EMPTY(&g->reads)) release(TAILQ_FIRST(&g->reads));
}

void read_group_fail(struct read_group *g, const struct answer *failure)
{
	const uint64_t half_us = g->pool->spec->timeout_ms * UINT64_C(500);
	struct core *core = g->dest->core;
	for (struct waiting_read *r; (r = TAILQ_FIRST(&g->reads));) {
		const bool has_time = half_us == 0 || core_now(core) < r->req->start_us + half_us;
		const bool has_other_way = g->pool->reads_replicas || g->pool->gutter;
		if ((has_time || has_other_way) && failure->err != ERR_SHUTDOWN) {
			release(r);
			continue;
		}
		struct request *req = take_out(r, POOL_local_cache_misses);
		if (req) request_fail(req, failure->err, failure->server);
	}
}

void read_group_answer(struct read_group *g, const struct cached_reply *reply,
		       const struct answer *fetched)
{
	const enum protocol protocol = g->pool->spec->protocol;
	struct scratch room = { 0 };
	struct answer a = *fetched;
	if (protocol == PROTOCOL_MEMCACHED) a.buf = NULL;
	for (struct waiting_read *r; (r = TAILQ_FIRST(&g->reads));) {
		if (!turn_budget_take(&g->all->budgets, r->req->lane, core_now(g->dest->core),
				      reply->bytes.n)) {
			release(r);
			continue;
		}
		if (!r->is_first) {
			count(g, POOL_local_cache_joined, 1);
			count(g, POOL_local_cache_saved_bytes, reply->bytes.n);
		}
		struct request *req =
		    take_out(r, r->is_first ? POOL_local_cache_misses : POOL_local_cache_hits);
		if (!req) continue;
		a.bytes = cached_read_answer(protocol, req->info, req->sent, reply,
					     core_now(g->dest->core), &room);
		request_reply(req, &a);
	}
	scratch_fini(&room);
}

bool read_group_give_lease(struct read_group *g, const struct cached_reply *reply,
			   const struct answer *fetched)
{
	struct waiting_read *r = NULL;
	TAILQ_FOREACH (r, &g->reads, in_group)
		if (r->req->info->id == MC_MG && (r->req->flags & REQ_AWAITED)) break;
	if (!r) return false;
	struct request *req = take_out(r, POOL_local_cache_misses);
	struct scratch room = { 0 };
	struct answer a = *fetched;
	a.buf = NULL;
	a.bytes = cached_read_answer(PROTOCOL_MEMCACHED, req->info, req->sent, reply,
				     core_now(g->dest->core), &room);
	request_reply(req, &a);
	scratch_fini(&room);
	return true;
}

#include "proxy/retry/intake.h"

#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/core/departures.h"
#include "proxy/retry/failover_policy.h"
#include "proxy/retry/gate.h"
#include "proxy/retry/replica_reads.h"
#include "proxy/retry/slot_policy.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/conn/conn_confirm.h"
#include "proxy/server/conn/conn_expiry.h"
#include "proxy/server/conn/conn_inspect.h"
#include "proxy/shared/pending_writes.h"

/* The policy for this request, or NULL if the request never goes into a queue. */
static const struct retry_policy *policy_of(const struct dest *d, const struct request *req)
{
	const struct server_copy *instance = d->server->copy;
	if (instance == NULL || instance->is_replica || req->view == NULL || req->is_retry)
		return NULL;
	if (d->pool->slots != NULL)
		return req->slot != 0 && req->via.kind == LANE_SHARED ? &slot_policy : NULL;
	/* On a private connection, only two kinds of requests need a queue: WATCH, which may wait
	 * in the queue for a primary, and writes. A write is always sent directly, and enters a
	 * queue only after a problem, such as a failed confirmation by the replicas
	 * (on_trouble()). */
	const bool fits_lane = req->via.kind != LANE_OWN || req->info->id == RESP_WATCH ||
			       outcome_effect(req) == EFFECT_WRITE;
	return req->unheard_bytes == 0 && fits_lane ? &failover_policy : NULL;
}

static struct retry_key key_of(const struct dest *d, const struct request *req)
{
	if (d->pool->slots != NULL)
		return (struct retry_key){ d->pool->limits.pool, req->lane, req->slot,
					   STAGE_PRIMARY };
	return (struct retry_key){ d->server->copy->search, req->lane, 0, STAGE_PRIMARY };
}

static inline bool has_queue(const struct dest *d, const struct request *req)
{
	return d->core->retry.queues != NULL && retry_queue_find(d->core, key_of(d, req)) != NULL;
}

/* Set req->slot if it is missing. Normally a route sets it. But the local cache and replica_reads.c
 * create requests that pass through no route. */
static void find_slot(const struct dest *d, struct request *req)
{
	struct parser p = { .learnt = d->core->parser.learnt };
	struct slice rest = req->head;
	struct command cmd;
	if (d->pool->slots == NULL || req->slot != 0 || req->key_count == 0 || req->view == NULL)
		return;
	while (req->slot == 0 && resp_next_command(&p, &d->pool->limits, &rest, &cmd))
		if (cmd.key_count > 0) request_set_slot(req, slot_of_key(cmd.key));
	parser_fini(&p);
}

bool retry_holds_client(const struct dest *d, struct request *req)
{
	if (d->core->retry.queues == NULL || d->server->copy == NULL) return false;
	find_slot(d, req);
	return has_queue(d, req);
}

/* --- new requests -------------------------------------------------------------------------- */

static inline bool dest_is_in_service(const struct dest *d)
{
	return dest_state(d) == DEST_READY && d->last_snapshot == NULL && !d->retries.is_refusing &&
	       !d->server->copy->is_lost;
}

static inline bool client_needs_no_queue(const struct dest *d, const struct request *req)
{
	return !has_queue(d, req) && !departure_exists(d->core, req->lane) &&
	       !(pending_writes_exist() && req->info->access != OP_READ);
}

void retry_send_to_slot(struct dest *d, struct request *req)
{
	struct conn *c = dest_shared_conn(d, req);
	if (c != NULL && c->is_responsive && dest_is_in_service(d) && req->unheard_bytes == 0 &&
	    c->count < d->pool->spec->inflight_max && client_needs_no_queue(d, req))
		conn_queue_kept(c, req);
	else retry_queue_join(&slot_policy, key_of(d, req), d, req);
}

static bool take_in_cluster(struct dest *d, struct request *req)
{
	const struct server_pool *pool = d->pool;
	if (policy_of(d, req) == NULL) {
		if (pool->slots->are_known || req->view == NULL) return false;
		request_fail_later(d->core, req, ERR_SLOTS_UNKNOWN, NULL);
		return true;
	}
	/* If replicas serve reads, writes always go into a queue. The queue keeps the client's
	 * later reads from overtaking a slow write. */
	const bool may_go_direct =
	    !slot_request_is_wide(req) && pool->slots->are_known &&
	    &pool->servers[pool->slots->owners[req->slot - 1]] == d->server &&
	    (!pool->reads_replicas || req->info->access == OP_READ);
	if (may_go_direct) retry_send_to_slot(d, req);
	else retry_queue_join(&slot_policy, key_of(d, req), d, req);
	return true;
}

static bool primary_takes_direct(const struct dest *d, const struct request *req)
{
	/* Redis tracks watched keys per connection, so a request on a private connection cannot
	 * move to another connection. The exception is WATCH itself: if there is no primary, WATCH
	 * waits in a queue before it is sent. */
	if (req->via.kind == LANE_OWN)
		return req->info->id != RESP_WATCH ||
		       (dest_state(d) == DEST_READY && d->detour != DETOUR_DEPOSED &&
			d->server->addr.len > 0 && !d->server->copy->is_lost);
	if (req->retry_mode == RETRY_MODE_NONE) return !has_queue(d, req);
	if (!dest_is_in_service(d) || !client_needs_no_queue(d, req)) return false;
	const bool writes = outcome_effect(req) != EFFECT_NONE;
	/* Two kinds of writes always need a queue:
	 * - A pop, such as LPOP. The primary may remove elements that never reach the client, for
	 *   example because the client has disconnected. The queue can then put them back.
	 * - Any write in a pool whose replicas serve reads. The queue keeps later reads from
	 *   overtaking the write. */
	if (writes && (d->pool->reads_replicas || outcome_is_pop(req->info))) return false;
	const struct gate gate = gate_for(d, req, writes);
	return gate.action == GATE_GO && gate.conn != NULL;
}

/* True if the client has queued requests that wait for a primary. The local cache's own reads do
 * not count, because they do not wait: if such a read fails, the cache sends the client's original
 * read instead. The cache's reads have RETRY_MODE_ONE_TRY and `keeps_dest`. */
static bool client_waits_for_primary(const struct dest *d, struct request *req)
{
	const struct retry_entry *e = NULL;
	if (!retry_holds_client(d, req)) return false;
	TAILQ_FOREACH (e, &retry_queue_find(d->core, key_of(d, req))->entries, link)
		if (e->writes || e->req == NULL || !e->req->keeps_dest ||
		    e->req->retry_mode != RETRY_MODE_ONE_TRY)
			return true;
	return false;
}

static bool take(struct dest *d, struct request *req)
{
	/* A read must not go to a replica while earlier requests wait for the primary. */
	if (d->detour == DETOUR_READS &&
	    !(req->info->access == OP_READ && client_waits_for_primary(d, req)) &&
	    replica_reads_take(d, req))
		return true;
	find_slot(d, req);
	if (d->pool->slots != NULL) return take_in_cluster(d, req);
	if (policy_of(d, req) == NULL || primary_takes_direct(d, req)) return false;
	retry_queue_join(&failover_policy, key_of(d, req), d, req);
	return true;
}

/* --- direct requests that may fail ---------------------------------------------------------- */

static bool is_direct(const struct dest *d, const struct request *req)
{
	return !(req->flags & REQ_EXPIRED) && req->sent_buf != NULL && policy_of(d, req) != NULL;
}

static struct request *adopt(const struct conn *c, struct request *req)
{
	return retry_queue_adopt(policy_of(c->dest, req), key_of(c->dest, req), c, req);
}

static void on_trouble(struct conn *c)
{
	uint32_t count = 0;
	if (!c->has_direct || c->head == NULL) return;
	c->has_direct = false;
	struct request ***links = xcalloc(c->count, sizeof(*links));
	for (struct request **link = &c->head; *link != NULL; link = &(*link)->dest_next)
		if (is_direct(c->dest, *link)) links[count++] = link;
	while (count > 0) {
		struct request **link = links[--count];
		conn_replace(c, link, adopt(c, *link));
	}
	free(links);
	if (c->confirm != NULL) conn_confirm_share_held(c);
}

static struct request *on_refusal(struct conn *c, struct request *req)
{
	dest_recheck_role(c->dest);
	on_trouble(c);
	return is_direct(c->dest, req) ? adopt(c, req) : req;
}

const struct retry_hooks retry_hooks = { .take = take,
					 .on_trouble = on_trouble,
					 .on_refusal = on_refusal,
					 .on_held = retry_try_on_held };

void retry_adopt(struct core *core, const struct snapshot_view *old)
{
	/* In the new view a slot may have another owner. New requests to that owner could overtake
	 * the direct requests that are still in flight to the old owner. So dest_on_trouble() moves
	 * those direct requests into queues. */
	for (uint32_t i = 0; i < old->pool_count; i++) {
		const struct server_pool *pool = old->pools[i];
		if (pool->slots == NULL || slot_pool_now(core, pool) == pool) continue;
		for (uint32_t k = 0; k < pool->spec->server_count; k++)
			dest_on_trouble(old->dests[pool->dest_base + k]);
	}
	retry_queues_adopt(core);
}

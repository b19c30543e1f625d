/* Follows the redirections of a Redis Cluster. slot_policy.h explains a script's "check". */
#include "proxy/retry/slot_policy.h"

#include <stdlib.h>

#include "proxy/core/route.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/base/redirection.h"

enum {
	/* How many redirections in a row are followed without a pause. There is a limit because
	 * nodes that disagree may redirect to each other for a while. */
	HOPS_MAX = 5,
	/* How long the target of a redirection is remembered. After that the request goes to the
	 * slot's owner again, because the redirection may be outdated. For example, the slot may
	 * have begun another migration, with the key still on the source node. */
	TARGET_US = 1000000,
};

/* The reply to a script that looks like a redirection, as long as the check has not been answered.
 * Either the node has really redirected the script, or the script has run and returned that
 * text. */
struct unverified_redirect {
	struct scratch reply, check;
	uint64_t node; /* pool_server.id of the node that sent the reply */
};

struct slot_entry {
	struct retry_entry base;
	/* pool_server.id of the node that a redirection named; 0: use the slot's owner. */
	uint64_t target;
	uint64_t target_us;
	/* if not NULL, the next try is the check instead of the script */
	struct unverified_redirect *unverified;
	uint8_t hops;
};

struct slot_queue {
	struct retry_queue base;
	/* The Cluster in the newest snapshot, or NULL if it has been removed. */
	const struct server_pool *pool;
	/* The id of the last node that refused a try. It is reset to 0 when a request succeeds. */
	uint64_t refuser;
	uint32_t unverified_count;
};

static struct slot_entry *entry_of(struct retry_entry *e)
{
	return (struct slot_entry *)e;
}

static struct slot_queue *queue_of(const struct slot_entry *e)
{
	return (struct slot_queue *)e->base.queue;
}

static void count_in_pool(const struct retry_queue *q, enum pool_metric m)
{
	metric_add(&q->dest->pool->stats->slots[q->core->index].m[m], 1);
}

/* --- setup and teardown -------------------------------------------------------------------- */

const struct server_pool *slot_pool_now(const struct core *core, const struct server_pool *was)
{
	if (core->view == NULL) return NULL;
	const struct route *root = view_pool_root(core->view, was->spec->name);
	return root != NULL && root->pool->slots != NULL ? root->pool : NULL;
}

static void init_queue(struct retry_queue *base, struct dest *d)
{
	struct slot_queue *q = (struct slot_queue *)base;
	q->pool = d->last_snapshot == NULL ? d->pool : slot_pool_now(d->core, d->pool);
	base->is_cautious = d->retries.is_refusing;
}

static void adopt(struct retry_queue *base)
{
	struct slot_queue *q = (struct slot_queue *)base;
	if (q->pool != NULL) q->pool = slot_pool_now(base->core, q->pool);
}

static void init_entry(struct retry_entry *e, struct dest *d)
{
	e->is_wide = slot_request_is_wide(e->req);
	d->retries.has_had_try = true;
}

static void unverified_free(struct unverified_redirect *unverified)
{
	if (unverified == NULL) return;
	scratch_fini(&unverified->reply);
	scratch_fini(&unverified->check);
	free(unverified);
}

/* Remove the entry's unverified reply and return it. The caller frees the result, which may be
 * NULL. */
static struct unverified_redirect *entry_take_unverified(struct slot_entry *e)
{
	struct unverified_redirect *unverified = e->unverified;
	queue_of(e)->unverified_count -= unverified != NULL;
	e->unverified = NULL;
	return unverified;
}

static void fini_entry(struct retry_entry *e)
{
	unverified_free(entry_take_unverified(entry_of(e)));
}

static void count_wait(const struct retry_queue *q)
{
	count_in_pool(q, POOL_cluster_waits);
}

/* --- where a try goes ---------------------------------------------------------------------- */

static struct dest *queue_find_dest(const struct slot_queue *q, uint64_t id)
{
	for (uint32_t i = 0; i < q->pool->spec->server_count; i++)
		if (q->pool->servers[i].id == id)
			return q->base.core->view->dests[q->pool->dest_base + i];
	return NULL;
}

static struct dest *locate(struct retry_entry *base, enum err *why_out)
{
	struct slot_entry *e = entry_of(base);
	const struct slot_queue *q = queue_of(e);
	struct core *core = q->base.core;
	*why_out = q->pool == NULL ? ERR_NO_POOL : ERR_SLOTS_UNKNOWN;
	if (q->pool == NULL || !q->pool->slots->are_known) return NULL;
	struct dest *d = e->unverified != NULL ? queue_find_dest(q, e->unverified->node) : NULL;
	if (d != NULL) return d;
	unverified_free(entry_take_unverified(e));
	if (e->target != 0 && core_now(core) < e->target_us + TARGET_US)
		d = queue_find_dest(q, e->target);
	if (d != NULL) return d;
	e->target = 0;
	base->asks = false;
	return core->view->dests[q->pool->dest_base + q->pool->slots->owners[q->base.key.slot - 1]];
}

static void prepare(struct retry_entry *e, struct request *try)
{
	const struct unverified_redirect *unverified = entry_of(e)->unverified;
	e->queue->dest->retries.has_had_try = true;
	if (unverified == NULL) return;
	try->info = &resp_command_at(RESP_EXISTS)->op;
	try->head = scratch_slice(&unverified->check);
}

/* --- a try that has not run ---------------------------------------------------------------- */

/* If the try has not run and may be sent again, returns the reason. Otherwise returns ERR_NONE. */
static enum err trouble_of(const struct request *try, const struct answer *a,
			   struct redirection *r_out)
{
	if (a->err != ERR_NONE) return err_is_not_run(a->err) ? a->err : ERR_NONE;
	if (a->kind != REPLY_ERROR) return ERR_NONE;
	*r_out = redirection_of_request(try, a->bytes);
	if (r_out->kind != REDIRECTION_NONE) return redirection_error(r_out->kind);
	return outcome_of_node_refusal(try, a->bytes);
}

/* Returns true if the request is to go to the redirection's target at once. */
static bool entry_follow(struct slot_entry *e, const struct redirection *r)
{
	const struct slot_queue *q = queue_of(e);
	if (q->pool == NULL || r->kind == REDIRECTION_NONE || r->kind > REDIRECTION_ASK)
		return false;
	count_in_pool(&q->base,
		      r->kind == REDIRECTION_ASK ? POOL_cluster_asked : POOL_cluster_moved);
	const struct pool_server *target = redirection_target(r, q->pool, q->base.dest->server);
	if (target == NULL || ++e->hops > HOPS_MAX) {
		e->hops = 0;
		return false;
	}
	e->target = target->id;
	e->target_us = core_now(q->base.core);
	e->base.asks = r->kind == REDIRECTION_ASK;
	return true;
}

/* Call it when the node has certainly refused a try. Scripts in the queue may be waiting for the
 * checks that would show whether their redirections were real. Since the node does refuse requests,
 * assume that those redirections were real, and cancel the checks. */
static void queue_believe_node(struct slot_queue *q)
{
	q->refuser = q->base.dest->id;
	for (struct retry_entry *e = TAILQ_FIRST(&q->base.entries);
	     e != NULL && q->unverified_count > 0; e = TAILQ_NEXT(e, link))
		if (e->state == RETRY_WAITING) unverified_free(entry_take_unverified(entry_of(e)));
}

static void entry_on_trouble(struct slot_entry *e, enum err trouble, const struct redirection *r)
{
	struct slot_queue *q = queue_of(e);
	const struct request *req = e->base.req;
	queue_believe_node(q);
	if (trouble == ERR_CLUSTER_DOWN || trouble == ERR_LOADING)
		q->base.dest->retries.is_refusing = true;
	/* A write with RETRY_MODE_NONE must run on this primary or not at all, so it must not
	 * follow MOVED. redis/blocking/put_back.c sends such writes. */
	e->base.is_over |= req->retry_mode == RETRY_MODE_NONE && req->info->access == OP_WRITE &&
			   r->kind == REDIRECTION_MOVED;
	/* If the Cluster is down because a whole shard is lost, no failover can repair it, so fail
	 * the request at once. */
	e->base.is_over |=
	    trouble == ERR_CLUSTER_DOWN && q->pool != NULL && q->pool->slots->has_lost_shard;
	const bool is_followed = !e->base.is_over && entry_follow(e, r);
	if (!is_followed) e->target = 0;
	retry_entry_again(&e->base, trouble, is_followed ? RETRY_AT_ONCE : RETRY_AFTER_PAUSE);
}

/* --- scripts that may have faked a redirection ---------------------------------------------- */

/* True if a redirection from this node is expected, so that it is believed without a check. That is
 * the case if:
 * - the node is already known to refuse requests;
 * - the try followed an ASK to this node, which is importing the slot; or
 * - the node redirects back to the node that last refused a try.
 * A check could mislead in these cases. The node may really refuse the script, and then begin to
 * serve the slot just before the check arrives. The check would succeed, although the script has
 * not run. */
static bool queue_expects_refusal(const struct slot_queue *q, const struct redirection *r)
{
	const struct dest *d = q->base.dest;
	if (q->pool == NULL || d->last_snapshot != NULL || d->retries.is_refusing ||
	    q->base.open_asks || q->refuser == d->id)
		return true;
	const struct pool_server *named =
	    r->kind == REDIRECTION_MOVED ? redirection_target(r, q->pool, d->server) : NULL;
	return named != NULL && named->id == q->refuser;
}

/* A script may have returned this redirection as its own result. If that is possible for this
 * request, arrange for its next try to be the check, and return true. The check goes to the node
 * that sent the reply. */
static bool entry_begin_verifying(struct slot_entry *e, struct slice reply,
				  const struct redirection *r)
{
	struct slot_queue *q = queue_of(e);
	struct scratch check = { 0 };
	if (r->kind == REDIRECTION_NONE || queue_expects_refusal(q, r) ||
	    !redirection_put_check(e->base.req, reply, &check))
		return false;
	e->unverified = xmalloc(sizeof(*e->unverified));
	*e->unverified = (struct unverified_redirect){ .check = check, .node = q->base.dest->id };
	scratch_puts(&e->unverified->reply, reply);
	q->unverified_count++;
	retry_entry_again(&e->base, redirection_error(r->kind), RETRY_AT_ONCE);
	return true;
}

/* Call it when the node has proved to serve the script's keys. The script has then run, so the
 * error that looked like a redirection is the script's result. */
static void entry_answer_as_run(struct slot_entry *e, const char *server)
{
	struct unverified_redirect *unverified = entry_take_unverified(e);
	retry_entry_end(&e->base, &(struct answer){ .kind = REPLY_ERROR,
						    .bytes = scratch_slice(&unverified->reply),
						    .server = server });
	unverified_free(unverified);
}

static void entry_on_check(struct slot_entry *e, const struct answer *a)
{
	if (a->err == ERR_NONE && a->kind != REPLY_ERROR) {
		entry_answer_as_run(e, a->server);
		return;
	}
	struct unverified_redirect *unverified = entry_take_unverified(e);
	const struct redirection r = redirection_read(scratch_slice(&unverified->reply));
	entry_on_trouble(e, redirection_error(r.kind), &r);
	unverified_free(unverified);
}

/* Call it when the node has run the write `e`, which shows that the node serves the keys of `e`.
 * Earlier scripts that share a key with `e` may be waiting for their check. Those scripts must have
 * run too, so deliver their apparent redirections as their results. */
static void entry_settle_unverified(struct slot_entry *e, const char *server)
{
	struct retry_entry *earlier = TAILQ_FIRST(&e->base.queue->entries), *next = NULL;
	for (; queue_of(e)->unverified_count > 0 && earlier != &e->base; earlier = next) {
		next = TAILQ_NEXT(earlier, link);
		if (entry_of(earlier)->unverified != NULL &&
		    retry_entries_conflict(earlier, &e->base))
			entry_answer_as_run(entry_of(earlier), server);
	}
}

/* --- answers ------------------------------------------------------------------------------- */

/* The try has run, may have run, or has failed permanently. */
static void entry_on_outcome(struct slot_entry *e, const struct answer *a)
{
	struct slot_queue *q = queue_of(e);
	if (a->err == ERR_NONE && e->base.writes) entry_settle_unverified(e, a->server);
	if (a->err == ERR_NONE && q->base.is_cautious &&
	    &e->base == TAILQ_FIRST(&q->base.entries)) {
		q->refuser = 0;
		q->base.dest->retries.is_refusing = false;
	}
	retry_entry_done(&e->base, a);
}

static void judge(struct retry_entry *base, struct request *try, const struct answer *a)
{
	struct slot_entry *e = entry_of(base);
	struct redirection r = { 0 };
	const enum err trouble = trouble_of(try, a, &r);
	if (e->unverified != NULL) entry_on_check(e, a);
	else if (trouble == ERR_NONE) entry_on_outcome(e, a);
	else if (!entry_begin_verifying(e, a->bytes, &r)) entry_on_trouble(e, trouble, &r);
}

const struct retry_policy slot_policy = { .queue_size = sizeof(struct slot_queue),
					  .entry_size = sizeof(struct slot_entry),
					  .order = ORDER_BY_KEY,
					  .init_queue = init_queue,
					  .init_entry = init_entry,
					  .fini_entry = fini_entry,
					  .adopt = adopt,
					  .locate = locate,
					  .prepare = prepare,
					  .judge = judge,
					  .count_wait = count_wait };

#include "proxy/spool/delete_ahead.h"

#include "proxy/spool/pending_deletes.h"
#include "proxy/spool/spool_delete.h"

struct delete_ahead {
	struct request_state base;
	struct pending_list *list; /* the request's snapshot keeps it alive */
	struct pending_name name;
	uint32_t version;
	char key[];
};

static void on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct core *core = frame->owner;
	const struct delete_ahead *ahead = (const struct delete_ahead *)req->state;
	const bool is_refused = spool_is_refusal(req->pool, ahead->name.kind, a);
	const enum pending_outcome outcome = a->err	  ? PENDING_FAILED
					     : is_refused ? PENDING_REFUSED
							  : PENDING_DONE;
	pending_delete_settle(ahead->list, ahead->name, ahead->version, outcome);
	if (outcome == PENDING_DONE && ahead->name.kind == PENDING_KEY)
		metric_add(&req->pool->stats->slots[core->index].m[POOL_replayed], 1);
	request_drop(core, req);
}

/* A nonzero number that identifies the connection on which `req` will be sent. It combines the
 * worker's index with the low 16 bits of the connection's index (its "lane"). The combination is
 * unique, because no worker has 65,536 connections to one server. */
static uint32_t carrier_of(const struct dest *d, const struct request *req)
{
	return 1 + (d->core->index << 16 | (dest_lane_of(d, req) & 0xffff));
}

bool delete_ahead_send(struct dest *d, const struct server_pool *pool, const struct request *req,
		       struct pending_name name)
{
	uint32_t version = 0;
	const enum pending_delete_claim claim =
	    pending_delete_claim(d->server->notes, name, carrier_of(d, req), &version);
	if (claim != CLAIM_GRANTED) return claim == CLAIM_NEEDLESS;
	struct scratch head = { 0 };
	const struct op_info *info = spool_put_delete(pool->spec, name, &head);
	const struct frame bottom = { .reply = on_answer, .owner = d->core };
	struct request *delete = request_new_own(d->core, info, bottom, scratch_slice(&head));
	struct delete_ahead *ahead = request_new_state(delete, sizeof(*ahead) + name.key.n, NULL);
	ahead->list = d->server->notes;
	ahead->name = (struct pending_name){ name.kind, { ahead->key, name.key.n } };
	ahead->version = version;
	memcpy(ahead->key, name.key.p, name.key.n);
	request_enter_view(delete, pool, req->view);
	delete->key_count = 1;
	delete->lane = req->lane;
	delete->via = req->via;
	delete->skips_gutter = true;
	dest_send_direct(d, delete);
	scratch_fini(&head);
	return delete->err == ERR_NONE;
}

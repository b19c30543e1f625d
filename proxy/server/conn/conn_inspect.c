#include "proxy/server/conn/conn_inspect.h"

#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_constants.h"
#include "proxy/server/base/dest_facts.h"
#include "proxy/server/base/open_writes.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/conn/conn_confirm.h"
#include "proxy/server/conn/conn_login.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/server/conn/conn_scripts.h"

/* ASKING applies only to the next command or transaction. So a SCRIPT LOAD that the request needs
 * must be queued before ASKING. */
static void conn_queue_asking(struct conn *c, const struct request *req)
{
	if (req->info->scripts) conn_prepare_scripts(c, req);
	conn_queue_own(c, &resp_command_at(RESP_ASKING)->op, request_unheeded(c->core),
		       SLICE(RESP_REQUEST_ASKING), 0);
}

/* A failover or a redirection may make it necessary to send a request again. If that can happen to
 * `req`, all its bytes are kept in req->sent. */
void conn_queue_inspected(struct conn *c, struct request *req)
{
	if (c->redis.owes_login) conn_login_before(c, req);
	if (c->redis.label_due_us) {
		conn_reread_label(c, req->deadline_us);
		if (dest_may_hide_fence(c->dest) && outcome_may_change_database(req)) {
			request_fail_later(c->core, req, ERR_FENCED, NULL);
			return;
		}
	}
	if (c->confirm) conn_confirm_on_queue(c, req);
	if (req->asks) conn_queue_asking(c, req);
	const bool may_repeat =
	    c->dest->pool->slots ? req->slot != 0
				 : dest_can_fail_over(c->dest) && req->view && !req->unheard_bytes;
	c->has_direct |= may_repeat && !req->is_retry;
	if (may_repeat && req->body.n > 0) request_keep_bytes(c->core, req);
	struct buf *before = may_repeat ? req->sent_buf : NULL;
	if (req->info->scripts) conn_prepare_scripts(c, req);
	conn_queue_as_it_is(c, req, may_repeat || req->info->keep_sent);
	if (c->dest->pool->has_local_cache)
		open_writes_add(&c->writes, c->core, c->dest->pool, c->dest->id, req);
	if (before) buf_unref(before);
}

void conn_queue_kept(struct conn *c, struct request *req)
{
	c->has_direct = true;
	if (c->redis.owes_login || c->redis.label_due_us || c->dest->pool->has_local_cache ||
	    req->sent_buf || req->body.n > 0) {
		conn_queue_inspected(c, req);
		return;
	}
	if (c->confirm) conn_confirm_on_queue(c, req);
	if (req->info->scripts) conn_prepare_scripts(c, req);
	conn_queue_as_it_is(c, req, true);
}

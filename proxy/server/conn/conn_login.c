#include "proxy/server/conn/conn_login.h"

#include "common/base/log.h"
#include "common/model/pool/credentials.h"
#include "common/proto/handshake_steps.h"
#include "proxy/server/conn/conn_own.h"

void conn_login_on_update(struct dest *d, const struct server_pool *pool,
			  const struct pool_server *server)
{
	const char *was = credentials_of(d->pool->spec, d->server->spec).password;
	const char *is = credentials_of(pool->spec, server->spec).password;
	if (was == NULL || is == NULL || strcmp(was, is) == 0) return;
	if (pool->spec->protocol != PROTOCOL_REDIS) return;
	for (uint32_t i = 0; i < d->lane_count; i++) {
		struct conn *c = d->lanes[i];
		if (c != NULL) c->redis.owes_login = c->inspects_requests = true;
	}
}

void conn_login_see_error(struct conn *c, struct slice error)
{
	struct dest *d = c->dest;
	if (!handshake_wants_login(error) ||
	    credentials_of(d->pool->spec, d->server->spec).password == NULL)
		return;
	handshake_restore_login(&d->quirks.handshake);
	c->redis.owes_login = c->inspects_requests = true;
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	if (a->err == ERR_NONE && a->kind == REPLY_ERROR && !handshake_needs_no_password(a->bytes))
		log_warn("pool %s: server %s refuses the new password: open connections still "
			 "work, new ones fail",
			 d->pool->spec->name, d->server->spec->ring_name);
	request_drop(d->core, req);
}

void conn_login_before(struct conn *c, const struct request *req)
{
	struct dest *d = c->dest;
	/* A request without a `view` was created by the connection itself. Such requests may form a
	 * sequence that no other command may interrupt. So postpone AUTH until a client's request
	 * is queued. */
	if (req->view == NULL) return;
	c->redis.owes_login = false;
	if (c->is_site_link || (d->quirks.handshake.left_out & HANDSHAKE_AUTH)) return;
	struct scratch head = { 0 };
	const struct pool_spec login = pool_spec_for_server(d->pool->spec, d->server->spec);
	/* Build AUTH by asking the codec for the first request of a RESP2 handshake. In a pool with
	 * a password, that request is AUTH. */
	const struct op_info *info = d->pool->codec->handshake(&login, NULL, 2, 0, &head);
	const struct frame bottom = { .reply = on_answer, .owner = d };
	conn_queue_own(c, info, bottom, scratch_slice(&head), req->deadline_us);
	scratch_fini(&head);
}

#include "proxy/session/holds.h"

#include "common/proto/memcached/codec_mc.h"
#include "proxy/routes/moving/flow.h"
#include "proxy/session/replies.h"

void client_hold(struct request *req)
{
	/* Only a client's own requests have a command, and the client may have gone. */
	if (!req->cmd || !(req->flags & REQ_AWAITED)) return;
	struct client_conn *c = req->bottom.owner;
	c->holds |= HOLD_STEPS;
}

void client_hold_sender(struct core *core)
{
	struct client_conn *c = worker_of(core)->sender;
	if (c) c->holds |= HOLD_STEPS;
}

bool client_is_held(struct client_conn *c)
{
	if (c->in_flight > 0) return true;
	c->holds &= (uint8_t)~HOLD_STEPS;
	c->gets_results = false;
	return c->holds & HOLD_WAITING;
}

bool client_flush_must_wait(const struct client_conn *c, const struct command *cmd)
{
	return cmd->info == &mc_ops[MC_FLUSH_ALL] && c->in_flight > 0 &&
	       flows_live(&c->worker->core) > 0;
}

void client_end_walk(struct request *req, const struct answer *a)
{
	struct client_conn *c = req->bottom.owner;
	c->holds &= (uint8_t)~HOLD_WALK;
	client_on_answer(&req->bottom, req, a);
}

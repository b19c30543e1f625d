#include "proxy/session/guesses.h"

#include "proxy/session/replies.h"

void client_tell_wrong_password(struct client_conn *c, const struct route *entry,
				const struct command *cmd, struct slice error)
{
	metric_add(&client_pool_slot(c, entry->pool)->m[POOL_client_auth_err], 1);
	if (++c->worker->wrong_passwords <= FREE_GUESSES) {
		client_say(c, cmd->info, error);
		return;
	}
	struct request *req = client_request(c, entry, cmd, NULL);
	outq_copy(&c->worker->core.bufs, &req->out, error.p, error.n, error.n);
	c->holds |= HOLD_GUESSED;
}

void client_tell_guess(struct client_conn *c)
{
	struct request *req = c->last; /* nothing was read behind it */
	struct buf_pool *bufs = &c->worker->core.bufs;
	struct slice error;
	c->holds &= (uint8_t)~HOLD_GUESSED;
	struct buf *text = outq_join(bufs, &req->out, &error);
	outq_clear(bufs, &req->out);
	req->start_us = core_now(&c->worker->core); /* it is no slow request */
	client_on_answer(&req->bottom, req,
			 &(struct answer){ .bytes = error, .kind = REPLY_ERROR });
	buf_unref(text);
}

/* replies.h - keeps the replies of a client in order; pauses and closes clients.
 *
 * The commands of redis/ and memcached/ answer through these functions. A client's requests form a
 * ring in the order in which they came. A reply that comes early waits in its request.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_SESSION_REPLIES_H
#define TWINRING_PROXY_SESSION_REPLIES_H

#include "proxy/session/client_state.h"

enum {
	FIRST_BITS = 16, /* 16 requests, until a reply shows how large they are       */
};

/* A reply that the proxy makes itself, in its place among the others. */
void client_say(struct client_conn *c, const struct op_info *info, struct slice text);
/* The same for what CLIENT REPLY OFF does not hold back: messages, and what confirms SUBSCRIBE. */
void client_push_text(struct client_conn *c, const struct op_info *info, struct slice text);
/* A message of a channel, as a server has sent it with RESP2. Closes a client that reads too
 * slowly. `in`: as for answer.buf. */
void client_pass_message(struct client_conn *c, struct slice message, struct buf *in);
/* The bottom frame of every request of a client. */
void client_on_answer(struct frame *f, struct request *req, const struct answer *a);
/* A request that the codec refused: say why. `entry` may be NULL. */
void client_refuse(struct client_conn *c, const struct route *entry, enum parse_result r,
		   const struct command *cmd, size_t skip);
/* Memory is too short for a reply of `n` bytes. */
bool client_is_over_limit(const struct client_conn *c, size_t n);
/* True if the client gets ERR_NOMEM in place of this reply. That happens only to a read, which can
 * be repeated. The reply to a write may hold the only copy of a popped element. */
bool client_must_drop_reply(const struct client_conn *c, const struct request *req,
			    const struct answer *a);
/* How many bytes of replies are gathered in one piece of this queue. */
size_t client_chunk(const struct outq *q);

/* Its requests go to the pool of this listener from now on. */
void client_enter(struct client_conn *c, uint16_t listener);
/* Puts a request back in front of the client's input, so that it begins again. Not for a client
 * whose input is being parsed. */
void client_unread(struct client_conn *c, struct slice request);
/* Read no more requests, until the end of a turn finds that the client may go on. */
void client_pause(struct client_conn *c);
/* Take no more requests, and close when all is answered. */
void client_stop_reading(struct client_conn *c);
/* The client's stream has ended, or is about to: its waiting requests may be dropped. */
void client_depart(struct client_conn *c);
/* True if the client has given up, and did not leave right after sending: core/departures.h. */
bool client_has_timed_out(const struct client_conn *c);
/* True if an unanswered request may write. A pop does not count, because its elements can go back
 * once the client is closed. */
bool client_awaits_write(const struct client_conn *c);
/* Close now; what is in flight is answered to nobody. */
void client_close(struct client_conn *c);
/* Check at the end of this turn whether the client can be read again. */
void client_look_again(struct client_conn *c);
/* At the end of this turn see whether clients can be read again that had to wait. */
void worker_look_at_paused(struct worker *w);
/* Watches the socket for what the client's flags allow. */
void client_watch(struct client_conn *c);
/* True if the client reads no replies and may want to send all its requests first; or if it waits
 * for an element or a primary, and may close its connection behind further requests. */
bool client_sends_ahead(const struct client_conn *c);
/* True if `client_input_max` is set, and the client has sent that much ahead. */
bool client_is_at_input_max(const struct client_conn *c);
/* For client_request(): samples or traces the request, or notes its size. */
void client_inspect(struct client_conn *c, const struct route *entry, struct request *req)
    __attribute__((cold));

/* The client's requests, in the order in which they came. Both return NULL at the end. */
static inline struct request *client_oldest(const struct client_conn *c)
{
	return c->last ? c->last->client_next : NULL;
}

static inline struct request *client_next(const struct client_conn *c, const struct request *req)
{
	return req == c->last ? NULL : req->client_next;
}

static inline void client_push(struct client_conn *c, struct request *req)
{
	if (c->last) {
		req->client_next = c->last->client_next;
		c->last->client_next = req;
	} else {
		req->client_next = req;
	}
	c->last = req;
}

/* A request for servers, in its place among the others. The caller sends it. Inline: that saves 1 %
 * of the instructions at pipeline 16. */
static inline __attribute__((always_inline)) struct request *
client_request(struct client_conn *c, const struct route *entry, const struct command *cmd,
	       struct buf *in)
{
	struct request *req = request_new(&c->worker->core, cmd->info);
	req->bottom = (struct frame){ .reply = client_on_answer, .owner = c };
	req->pool = entry->pool;
	req->view = c->worker->core.view;
	req->view->refs++;
	req->start_us = core_now(&c->worker->core);
	req->key = cmd->key;
	req->head = cmd->head;
	req->body = cmd->body;
	req->cmd = cmd;
	req->in = in;
	req->key_count = cmd->key_count;
	req->lane = c->id;
	req->via.dialect = c->session.resp;
	req->via.database = c->session.server_database;
	if (cmd->flags | c->session.muted) {
		if (cmd->flags & CMD_NOREPLY || c->session.muted & MUTED) req->flags |= REQ_NOREPLY;
		req->outlives_client = (req->flags & REQ_NOREPLY) ||
				       ((cmd->flags & CMD_QUIET) && cmd->info->access != OP_READ);
		if (cmd->flags & CMD_QUIET) req->flags |= REQ_QUIET;
		req->wants_placeholder = cmd->flags & CMD_VIVIFIES;
		if (cmd->flags & CMD_ECHOES) c->worker->hooks->keep_miss(c, req);
	}
	client_push(c, req);
	c->in_flight++;
	if (!cmd->info->keep_sent) request_keep_key(req);
	struct core_inspection *look = &c->worker->core.inspection;
	if (--look->countdown == 0 || cmd->consumed >= look->large_bytes)
		client_inspect(c, entry, req);
	return req;
}

#endif

#include "proxy/redis/blocking/blocking.h"

#include "proxy/redis/blocking/put_back.h"
#include "proxy/redis/blocking/waiter.h"
#include "proxy/session/replies.h"

enum { NO_WAIT_S = 3 }; /* in whole seconds of the clock, so at least 2 s */

void client_wait(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	if (client_now_s(c) < c->no_wait_s) {
		client_stop_reading(c);
		return;
	}
	c->has_waited = true;
	const char *wrong = NULL;
	struct wait_command *command = wait_command_new(cmd, &wrong);
	if (command) waiter_new(c, entry, cmd, command);
	else client_say(c, cmd->info, slice_of(wrong));
}

void client_end_wait(struct client_conn *c)
{
	struct waiter *x = c->waiter;
	if (!x) return;
	struct request *req = x->req, *before = req; /* it is the newest */
	while (before->client_next != req) before = before->client_next;
	before->client_next = req->client_next;
	c->last = before == req ? NULL : before;
	c->in_flight--;
	request_drop(&c->worker->core, req);
	waiter_end(x);
}

bool client_unblock(struct client_conn *c, bool with_error)
{
	const struct slice error = SLICE("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
	struct waiter *x = c->waiter;
	if (!x) return false;
	if (with_error) waiter_tell(x, &(struct answer){ .bytes = error, .kind = REPLY_ERROR });
	else waiter_give_up(x);
	return true;
}

void client_disconnect_waiter(struct client_conn *c)
{
	if (c->has_waited) c->no_wait_s = client_now_s(c) + NO_WAIT_S;
	if (c->waiter) waiter_disconnect(c->waiter);
}

void waits_adopt(struct worker *w)
{
	waiters_adopt(w);
}

void waits_close(struct worker *w)
{
	put_backs_close(w);
	waiters_close(w);
}

/* --- clients that go to another process ---------------------------------------------------- */

bool client_may_stop_waiting(const struct client_conn *c)
{
	const struct waiter *x = c->waiter;
	return x && c->last == x->req && x->req->client_next == x->req && x->under_way == 0 &&
	       wait_command_bytes(x->command) + (c->in ? c->in->len : 0) +
		       (c->ahead ? c->ahead->bytes : 0) <=
		   MOVED_BYTES_MAX;
}

void client_stop_waiting(struct client_conn *c, struct scratch *out)
{
	const struct waiter *x = c->waiter;
	uint64_t now = core_now(&c->worker->core), left_us = 0;
	if (x->until_us) left_us = x->until_us > now + 1000 ? x->until_us - now : 1000;
	/* It is read again with the prefix of the client's database. */
	wait_command_put(x->command, left_us, x->req->prefix_bytes, out);
	client_end_wait(c);
}

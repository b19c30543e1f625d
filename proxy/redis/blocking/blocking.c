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
	if (c->waiter) waiter_cancel(c->waiter);
}

void client_move_wait(struct client_conn *c)
{
	if (c->waiter) waiter_follow_database(c->waiter);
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
	waiter_take_back(c->waiter, out);
}

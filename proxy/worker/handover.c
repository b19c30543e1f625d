#include "proxy/worker/handover.h"

#include "common/base/list.h"
#include "common/base/log.h"
#include "proxy/core/inbuf.h"
#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/clients/database_fence.h"
#include "proxy/redis/clients/select.h"
#include "proxy/redis/pubsub/pubsub.h"
#include "proxy/redis/tracking/tracking.h"
#include "proxy/server/conn/conn_sweep.h"
#include "proxy/retry/replica_readers.h"
#include "proxy/session/replies.h"
#include "proxy/worker/client.h"
#include "proxy/worker/login.h"

void moved_client_free(struct moved_client **m)
{
	io_close((*m)->fd);
	session_fini(&(*m)->session);
	free((*m)->user);
	free(*m);
	*m = NULL;
}

/* It has sent a part of a transaction or of a large request, which cannot go to the new process:
 * this one reads the rest. */
static bool client_must_go_on(const struct client_conn *c)
{
	/* SUBSCRIBE, which client_leave() puts in front, cannot be part of a transaction. */
	bool open = c->session.in_transaction && c->session.subscribed;
	bool is_ahead = c->ahead && (!c->waiter || c->ahead->bytes > MOVED_BYTES_MAX);
	return open || c->transaction || c->guard || is_ahead || c->skip > 0 ||
	       (c->in && (c->in->len > MOVED_BYTES_MAX || io_is_filtered(io_watch_fd(&c->watch))));
}

static bool client_can_leave(const struct client_conn *c)
{
	const int busy = CLIENT_CLOSING | CLIENT_LINGER | CLIENT_BLOCKED;
	/* Its next writes must not overtake those that this process still has for slow racks. */
	if (c->session.side_route == SIDE_SITE && conns_have_async(&c->worker->core)) return false;
	return !(c->flags & busy) && !(c->holds & HOLD_SUBSCRIBING) &&
	       (!c->last || client_may_stop_waiting(c)) && c->out.bytes == 0 &&
	       !client_must_go_on(c);
}

static void client_leave(struct client_conn *c)
{
	struct scratch bytes = { 0 };
	if (io_is_filtered(io_watch_fd(&c->watch)) || c->is_monitor || tracking_binds(c)) {
		client_finish(c); /* TLS, MONITOR and tracking cannot be moved: it connects again */
		return;
	}
	int fd = io_dup(io_watch_fd(&c->watch));
	if (fd < 0) return; /* no descriptor is free: in a later turn */
	/* In front of what it waits for, or messages would have to wait as well. Some that it has
	 * brought from an older process may still be unread. */
	c->session.silent += client_put_subscriptions(c, &bytes);
	if (c->waiter) client_stop_waiting(c, &bytes);
	if (c->in) scratch_put(&bytes, c->in->data, c->in->len);
	while (c->ahead) {
		struct buf *piece = ahead_take(&c->worker->core, &c->ahead, NULL, 0);
		scratch_put(&bytes, piece->data, piece->len);
		buf_unref(piece);
	}
	if (bytes.n > MOVED_BYTES_MAX) { /* too many channels: it has to subscribe again */
		log_notice("client %u closed: its subscriptions are too many to move", c->id);
		scratch_fini(&bytes);
		io_close(fd);
		client_close(c);
		return;
	}
	uint32_t n = (uint32_t)bytes.n;
	struct moved_client *m = xcalloc(1, sizeof(*m) + n);
	m->fd = fd;
	m->listener = c->home;
	m->move_token = subscriber_leave(c);
	m->session = c->session;
	m->user = c->session.user ? xstrdup(redis_user_name(c->session.user)) : NULL;
	m->n = n;
	if (n > 0) memcpy(m->bytes, bytes.p, n);
	scratch_fini(&bytes);
	c->session = (struct session){ 0 };
	mailbox_post(c->worker->shared->main, &(struct mail){ .kind = MAIN_MOVED, .p = m });
	client_close(c);
}

void clients_leave(struct worker *w)
{
	struct client_conn *c, *next;
	for (c = LIST_FIRST(&w->clients); c; c = next) {
		next = LIST_NEXT(c, all);
		if (client_can_leave(c) && subscriber_may_leave(c)) client_leave(c);
		else if (!client_must_go_on(c))
			io_watch_set(&c->watch, c->flags & CLIENT_BLOCKED ? IO_WRITE : IO_NONE);
		next = client_or_first(w, next);
	}
}

void client_arrive(struct worker *w, struct moved_client *m)
{
	client_new(w, m->fd, m->listener);
	struct client_conn *c = LIST_FIRST(&w->clients);
	c->session = m->session;
	c->session.user = NULL;
	client_follow_role(c);
	client_follow_restore(c);
	database_fence_follow(c);
	replica_readers_record_write(&w->core, c->id); /* it may have written a moment ago */
	bool good = !m->user || client_stay_user(c, slice_of(m->user));
	if (!m->user) client_stay_nobody(c);
	free(m->user);
	if (!good || (m->session.database > 0 && client_select(c, m->session.database))) {
		client_close(c); /* its user is gone, or its pool */
		free(m);
		return;
	}
	subscriber_arrive(c, m->move_token);
	if (m->n > 0) {
		c->in = buf_get(&w->core.bufs, m->n);
		memcpy(c->in->data, m->bytes, m->n);
		memset(c->in->note, 0, sizeof(c->in->note));
		c->in->len = m->n;
		c->in->since_s = c->active_s;
		/* As if it had waited: it is parsed before more is read. */
		c->flags |= CLIENT_PAUSED;
		io_watch_set(&c->watch, IO_NONE);
		client_look_again(c);
	}
	free(m);
}

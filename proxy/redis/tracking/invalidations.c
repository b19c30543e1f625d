#include "proxy/redis/tracking/invalidations.h"

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/tracking/redirect.h"
#include "proxy/session/replies.h"

enum { INVALIDATIONS_MAX_BYTES = 1 << 20, KEPT_BYTES = 1024 };

/* A record in tracking.invalidations. It is followed by a bulk string with the key, or by
 * ALL_KEYS. */
struct invalidation {
	/* The invalidation waits for the replies to requests that began by this time. */
	uint64_t after_us;
	uint64_t ahead_us; /* if it still waits at this time, a copy is sent ahead of the replies */
	size_t bytes;
	bool is_of_command;
	bool is_placed; /* invalidations_place() has already queued it behind a reply */
};

static void add(struct tracking *t, struct slice key, enum invalidation_cause cause)
{
	struct invalidation n = { .after_us = t->used_us,
				  .ahead_us = tracking_now(t) + TRACKING_TICK_US,
				  .is_of_command = cause == INVALIDATION_OF_COMMAND };
	const size_t at = t->invalidations.n;
	scratch_put(&t->invalidations, &n, sizeof(n));
	if (key.p) resp_put_bulk(&t->invalidations, key);
	else scratch_puts(&t->invalidations, ALL_KEYS);
	n.bytes = t->invalidations.n - at - sizeof(n);
	memcpy(t->invalidations.p + at, &n, sizeof(n));
	metric_add(&t->metrics[POOL_tracking_invalidations], 1);
	tracking_mark_due(t);
}

/* Replace all invalidations by a single invalidation for all keys. The new invalidation takes
 * `after_us` and `ahead_us` from the oldest queued invalidation. With newer times, each replacement
 * would postpone the invalidation again. If a request stalled while keys kept changing, the client
 * would then never get the invalidation. */
static void drop_later_invalidations(struct tracking *t)
{
	struct invalidation n;
	memcpy(&n, t->invalidations.p, sizeof(n));
	n = (struct invalidation){ .after_us = n.after_us,
				   .ahead_us = n.ahead_us,
				   .bytes = ALL_KEYS.n };
	scratch_clear(&t->invalidations);
	scratch_put(&t->invalidations, &n, sizeof(n));
	scratch_puts(&t->invalidations, ALL_KEYS);
	t->placed_bytes = 0;
}

void invalidate_all(struct tracking *t, enum invalidation_cause cause)
{
	if (t->invalidations.n > INVALIDATIONS_MAX_BYTES) drop_later_invalidations(t);
	t->generation++;
	add(t, (struct slice){ 0 }, cause);
}

/* With BCAST, or after a script that may have read undeclared keys, a client also gets
 * invalidations for keys that it has not read. This function applies INVALIDATIONS_MAX_BYTES only
 * to such clients. For other clients, `tracking_max` and `pipeline_max` already limit the
 * invalidations. */
void invalidate_key(struct tracking *t, struct slice key, enum invalidation_cause cause)
{
	if (cause == INVALIDATION_OF_WAIT) resp_put_bulk(&t->after_wait, key);
	else if (t->invalidations.n > INVALIDATIONS_MAX_BYTES && !LIST_EMPTY(&t->listenings))
		invalidate_all(t, cause);
	else add(t, key, cause);
	tracking_mark_due(t);
}

static void end_wait(struct tracking *t)
{
	for (struct slice keys = scratch_slice(&t->after_wait); keys.n > 0;)
		invalidate_key(t, resp_text(resp_next_value(&keys)), INVALIDATION_OF_COMMAND);
	scratch_fini(&t->after_wait);
}

/* Reads the invalidation at offset `at` into *out, and returns its key. */
static struct slice read_invalidation(const struct tracking *t, size_t at, struct invalidation *out)
{
	memcpy(out, t->invalidations.p + at, sizeof(*out));
	return (struct slice){ t->invalidations.p + at + sizeof(*out), out->bytes };
}

static void put_message(struct scratch *out, uint8_t dialect, struct slice key)
{
	if (dialect == 3) {
		resp_put_head(out, '>', 2);
		resp_put_bulk(out, SLICE("invalidate"));
	} else {
		resp_put_head(out, '*', 3);
		resp_put_bulk(out, SLICE("message"));
		resp_put_bulk(out, SLICE(INVALIDATE_CHANNEL));
	}
	if (key.p[0] == '$') resp_put_head(out, '*', 1);
	scratch_puts(out, key.p[0] == '$' || dialect == 3 ? key : SLICE("$-1\r\n"));
}

/* True while the results of an EXEC are being written one by one. Nothing may come between them. */
static bool may_be_inside_reply(const struct client_conn *c)
{
	return c->gets_results && c->last;
}

static void put_behind_replies(struct client_conn *c, const struct scratch *text)
{
	client_push_text(c, &resp_command_at(RESP_CLIENT_TRACKING)->op, scratch_slice(text));
}

void invalidations_place(struct tracking *t)
{
	struct client_conn *c = t->client;
	struct scratch text = { 0 };
	struct invalidation n;
	if (t->after_wait.n > 0 && !c->waiter) end_wait(t);
	/* Leave the invalidations to invalidations_send() if they are redirected, if the client
	 * speaks RESP2, or if an EXEC is still in progress. Such an EXEC may still queue more
	 * results, and an invalidation must not come between them. */
	if (t->mode.redirect || c->session.resp != 3 || ((c->holds & HOLD_STEPS) && c->last))
		return;
	for (; t->placed_bytes < t->invalidations.n; t->placed_bytes += sizeof(n) + n.bytes) {
		const struct slice key = read_invalidation(t, t->placed_bytes, &n);
		if (!n.is_of_command) continue;
		put_message(&text, 3, key);
		n.is_placed = true;
		memcpy(t->invalidations.p + t->placed_bytes, &n, sizeof(n));
	}
	put_behind_replies(c, &text);
	scratch_fini(&text);
}

/* A blocking command that is waiting, such as BLPOP, does not count as unanswered. It is always the
 * client's last request, so if it is also the oldest, there is no other. */
uint64_t invalidations_open_since_us(const struct tracking *t)
{
	const struct client_conn *c = t->client;
	if (!c->last || (c->waiter && c->in_flight == 1)) return UINT64_MAX;
	return c->last->client_next->start_us;
}

/* Appends to `keys` the keys of the invalidations that must be sent now. Invalidations that still
 * wait for replies stay in the queue. */
static void take_due(struct tracking *t, struct scratch *keys)
{
	const uint64_t open_us = invalidations_open_since_us(t), now_us = tracking_now(t);
	size_t done = 0;
	struct invalidation n;
	for (size_t at = 0; at < t->invalidations.n; at += sizeof(n) + n.bytes) {
		const struct slice key = read_invalidation(t, at, &n);
		if (n.after_us < open_us) {
			if (!n.is_placed) scratch_puts(keys, key);
			done = at + sizeof(n) + n.bytes;
			continue;
		}
		if (at == done && now_us < n.ahead_us) break;
		scratch_puts(keys, key);
		n.ahead_us = now_us + TRACKING_TICK_US;
		memcpy(t->invalidations.p + at, &n, sizeof(n));
	}
	t->placed_bytes = t->invalidations.n -= done;
	if (done > 0) memmove(t->invalidations.p, t->invalidations.p + done, t->invalidations.n);
	if (t->invalidations.n == 0) scratch_trim(&t->invalidations, KEPT_BYTES);
}

/* As in Redis, a RESP2 client gets only the invalidations that are redirected to it, and only while
 * it is subscribed. */
static void write_messages(struct tracking *t, struct slice own_keys)
{
	struct client_conn *c = t->client;
	const uint8_t dialect = c->session.resp;
	struct slice redirected = scratch_slice(&t->redirected);
	struct scratch text = { 0 };
	while (dialect == 3 && own_keys.n > 0) put_message(&text, 3, resp_next_value(&own_keys));
	while ((dialect == 3 || c->session.subscribed) && redirected.n > 0)
		put_message(&text, dialect, resp_next_value(&redirected));
	if (dialect == 3 && t->must_tell_broken) {
		resp_put_head(&text, '>', 2);
		resp_put_bulk(&text, SLICE("tracking-redir-broken"));
		resp_put_head(&text, ':', t->mode.redirect);
	}
	t->must_tell_broken = false;
	scratch_fini(&t->redirected);
	if (c->flags & CLIENT_LINGER) scratch_clear(&text);
	if (dialect == 2) {
		put_behind_replies(c, &text);
	} else if (text.n > 0) {
		outq_copy(&c->worker->core.bufs, &c->out, text.p, text.n, client_chunk(&c->out));
		client_mark_dirty(c);
	}
	scratch_fini(&text);
}

static void send_due(struct tracking *t)
{
	struct scratch keys = { 0 };
	invalidations_place(t);
	take_due(t, &keys);
	if (t->mode.redirect && keys.n > 0) redirect_send(t, scratch_slice(&keys));
	write_messages(t, t->mode.redirect ? SLICE("") : scratch_slice(&keys));
	scratch_fini(&keys);
}

/* True if the client has too many unread invalidations. The client's other unread output does not
 * count, because large replies are no reason to disconnect a client. */
static bool reads_too_slowly(struct tracking *t, size_t written)
{
	const struct client_conn *c = t->client;
	const size_t unread = c->out.bytes + c->held;
	t->unread_bytes = t->unread_bytes + written < unread ? t->unread_bytes + written : unread;
	const size_t before = t->unread_bytes - written + t->redirected.n;
	return before > worker_limits(c->worker)->client_output_max_bytes ||
	       client_is_over_limit(c, before);
}

static void send_all_due(struct worker_tracking *all)
{
	struct tracking *t = NULL, *next = NULL;
	LIST_FOREACH_SAFE (t, &all->due, due, next) {
		struct client_conn *c = t->client;
		const size_t unread = c->out.bytes + c->held;
		if (!may_be_inside_reply(c)) send_due(t);
		if (reads_too_slowly(t, c->out.bytes + c->held - unread)) {
			log_warn("client %u closed: it does not read its invalidations", c->id);
			client_count(c, POOL_subscribers_closed, 1);
			client_close(c);
		} else if (t->invalidations.n + t->after_wait.n + t->redirected.n == 0 &&
			   !t->must_tell_broken) {
			LIST_REMOVE(t, due);
			t->is_due = false;
		}
	}
}

void invalidations_send(struct worker *w)
{
	struct worker_tracking *all = w->tracking;
	send_all_due(all);
	/* A second pass sends the invalidations that the first pass has redirected to other
	 * clients. */
	send_all_due(all);
	if (!LIST_EMPTY(&all->due) && !io_timer_armed(&all->due_timer))
		io_timer_set(&all->due_timer, TRACKING_TICK_US / 4);
}

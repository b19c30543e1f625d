#include "proxy/redis/pubsub/feed.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/log.h"
#include "common/model/pool/credentials.h"
#include "common/net/tls.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/core/inbuf.h"
#include "proxy/server/base/host_name.h"

enum {
	RETRY_MIN_MS = 100,
	RETRY_MAX_MS = 2000,
	CONNECT_MS = 1000,
	ANSWER_MIN_MS = 5000, /* see feed_answer_us()           */
	PING_MS = 5000,	      /* is an idle server still there? */
};

/* --- connecting and sending ------------------------------------------------------------------ */

static bool feed_waits(const struct feed *f)
{
	return f->answered < f->batch.n;
}

/* How long the feed waits for an answer. That is at least as long as a PUBLISH waits, because a
 * stalled server may still run it. */
static uint64_t feed_answer_us(const struct feed *f)
{
	return MAX(f->timeout_ms, ANSWER_MIN_MS) * UINT64_C(1000);
}

/* `why`: for the log; NULL: nobody needs it any more. */
static void feed_close(struct feed *f, const char *why)
{
	if (f->state == FEED_DOWN) return;
	if (why && (f->state == FEED_UP || f->retry_ms == RETRY_MIN_MS))
		log_warn("server %s: no messages for subscribers: %s", f->server, why);
	/* A server may have accepted a message that it had not sent yet. */
	if (why && f->state == FEED_UP && !f->has_gap) f->events->on_loss(f);
	f->state = FEED_DOWN;
	f->doubtful = f->has_gap = true;
	io_watch_stop(&f->watch);
	io_close(io_watch_fd(&f->watch));
	if (f->in) buf_unref(f->in);
	f->in = NULL;
	scratch_clear(&f->batch);
	scratch_clear(&f->next);
	scratch_clear(&f->put_off);
	f->sent = f->answered = 0;
	io_timer_set(&f->timer, f->retry_ms * 1000ull);
	f->retry_ms = f->retry_ms * 2 < RETRY_MAX_MS ? f->retry_ms * 2 : RETRY_MAX_MS;
}

static void feed_flush(struct feed *f)
{
	const size_t all = f->batch.n + f->next.n;
	while (f->sent < all) {
		struct iovec iov =
		    f->sent < f->batch.n
			? (struct iovec){ f->batch.p + f->sent, f->batch.n - f->sent }
			: (struct iovec){ f->next.p + (f->sent - f->batch.n), all - f->sent };
		ssize_t n = io_writev(io_watch_fd(&f->watch), &iov, 1);
		if (n < 0 && errno == EINTR) continue;
		if (n < 0 && errno != EAGAIN) {
			feed_close(f, strerror(errno));
			return;
		}
		if (n < 0) break;
		f->sent += (size_t)n;
	}
	io_watch_set(&f->watch, f->sent < all ? IO_READ | IO_WRITE : IO_READ);
}

void feed_go_on(struct feed *f)
{
	if (f->state != FEED_UP) return;
	/* A slow server must have a subscription before a PUBLISH that is sent later. */
	if (feed_waits(f)) {
		if (f->sent < f->batch.n + f->next.n) io_watch_set(&f->watch, IO_READ | IO_WRITE);
		return;
	}
	struct scratch done = f->batch;
	f->confirmed = f->covers;
	if (f->confirmed > 0) {
		/* Nobody knows for how long the server has been taking messages. */
		if (f->has_gap) f->events->on_loss(f);
		f->doubtful = f->has_gap = false;
		f->replies = 0;
	}
	f->covers = *f->serial;
	f->batch = f->next;
	f->next = done;
	scratch_clear(&f->next);
	f->sent -= done.n;
	f->answered = 0;
	if (f->batch.n == 0) f->confirmed = f->covers;
	io_timer_set(&f->timer, f->batch.n ? feed_answer_us(f) : PING_MS * 1000ull);
	feed_flush(f);
}

void feed_put(struct feed *f, enum resp_id id, struct slice channel)
{
	const struct slice words[] = { slice_of(resp_command_at(id)->op.name), channel };
	resp_put_command(&f->next, words, channel.p ? 2 : 1);
}

bool feed_awaits(const struct feed *f, enum resp_id id, struct slice channel)
{
	if (f->answered >= f->sent) return false;
	struct slice rest = { f->batch.p + f->answered, f->batch.n - f->answered };
	const struct slice command = resp_next_value(&rest);
	return resp_command_find(resp_text(resp_element(command, 0))) == resp_command_at(id) &&
	       slice_eq(resp_text(resp_element(command, 1)), channel);
}

/* The next step of the handshake, or the channels. */
static void feed_greet(struct feed *f, const struct dest *d)
{
	scratch_clear(&f->batch);
	f->sent = f->answered = 0;
	f->greeting_info =
	    f->trial.owes_check
		? handshake_put_check(&codec_resp, &f->batch)
		: handshake_next(&codec_resp, d->pool->spec, d->server->spec, &d->quirks.handshake,
				 f->core->client_name, 2, &f->greeting, &f->batch);
	if (f->greeting_info) {
		f->state = FEED_GREETING;
		io_timer_set(&f->timer, CONNECT_MS * 1000ull);
		feed_flush(f);
		return;
	}
	f->state = FEED_UP;
	f->retry_ms = RETRY_MIN_MS;
	f->covers = 0;
	feed_put(f, RESP_PING, (struct slice){ 0 });
	f->events->on_up(f);
	feed_go_on(f);
}

struct dest *feed_dest(const struct feed *f)
{
	const struct snapshot_view *v = f->core->view;
	struct dest *d;
	for (uint32_t i = 0; (d = view_next_dest(v, &i));)
		if (d->id == f->server_id) return d;
	return NULL;
}

static void feed_on_event(int fd, short what, void *owner);

/* To the next address of the server. A feed only listens, so it does not wait for a lookup. */
static void feed_dial(struct feed *f)
{
	const struct dest *d = feed_dest(f);
	bool pending;
	int fd = -1;
	while (d && fd < 0 && dial_next(&f->dial, d->server, 0)) {
		fd = tls_connect(pool_server_tls(d->pool, d->server), pool_server_host(d->server),
				 &f->dial.addr, d->pool->spec->keepalive, &pending);
		if (fd < 0) dial_on_failure(&f->dial, ERR_CONNECT);
	}
	if (fd < 0) {
		f->has_gap = true;
		io_timer_set(&f->timer, RETRY_MAX_MS * 1000ull);
		return;
	}
	io_watch_init(&f->watch, &f->core->loop, fd, feed_on_event, f);
	io_timer_set(&f->timer, CONNECT_MS * 1000ull);
	reply_resume_reset(&f->resume);
	f->greeting = 0;
	handshake_trial_on_connected(&f->trial);
	f->state = FEED_CONNECTING;
	if (pending) io_watch_set(&f->watch, IO_WRITE);
	else feed_greet(f, d);
}

void feed_connect(struct feed *f)
{
	f->trial = (struct handshake_trial){ 0 };
	dial_begin(&f->dial);
	feed_dial(f);
}

static void feed_on_connect_error(struct feed *f, const char *why)
{
	const bool has_more = dial_has_more(&f->dial);
	feed_close(f, has_more ? NULL : why);
	dial_on_failure(&f->dial, ERR_CONNECT);
	if (has_more) feed_dial(f);
}

/* The server has closed the connection, or it broke. */
static void feed_on_end(struct feed *f, const char *why)
{
	struct dest *d = feed_dest(f);
	const bool tries_again =
	    d && f->state == FEED_GREETING &&
	    quirks_on_hangup(&d->quirks, d->pool, d->server, &f->trial,
			     handshake_step_of(d->pool->spec, d->server->spec, f->greeting_info));
	feed_close(f, tries_again ? NULL : why);
	if (tries_again) {
		dial_begin(&f->dial);
		feed_dial(f);
	} else if (d) {
		dest_recheck_address(d);
	}
}

bool feed_is_astray(const struct feed *f)
{
	const struct dest *d = feed_dest(f);
	return d && d->server->name && f->state != FEED_CONNECTING &&
	       !net_addr_equal(&f->dial.addr, &d->addr);
}

/* The feed is down. If its server answers this process all the same, it takes messages. */
static void feed_check_server(struct feed *f)
{
	const struct dest *d = feed_dest(f);
	if (!d) return;
	const uint64_t replies = 1 + stats_server_sum(d->server->stats, SERVER_responses) -
				 stats_server_sum(d->server->stats, SERVER_error_replies);
	if (f->replies > 0 && replies > f->replies) f->events->on_loss(f);
	f->replies = replies;
}

static void feed_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct feed *f = owner;
	if (f->state == FEED_DOWN) {
		feed_check_server(f);
		feed_connect(f);
	} else if (f->state == FEED_CONNECTING) {
		feed_on_connect_error(f, "it does not answer");
	} else if (f->state != FEED_UP || feed_waits(f)) {
		feed_close(f, "it does not answer");
	} else {
		feed_put(f, RESP_PING, (struct slice){ 0 });
		feed_go_on(f);
	}
	f->events->after_timer(f->hub);
}

struct feed *feed_new(struct core *core, const struct pool_server *server,
		      const struct feed_events *events, struct hub *h, const uint64_t *serial)
{
	struct feed *f = xcalloc(1, sizeof(*f));
	f->core = core;
	f->events = events;
	f->hub = h;
	f->serial = serial;
	f->server_id = server->id;
	f->server = xstrdup(server->spec->ring_name);
	f->retry_ms = RETRY_MIN_MS;
	io_timer_init(&f->timer, &core->loop, feed_on_timer, f);
	return f;
}

static void feed_on_garbage(struct garbage *g)
{
	free((char *)g - offsetof(struct feed, garbage));
}

void feed_free(struct feed *f)
{
	feed_close(f, NULL);
	io_timer_stop(&f->timer);
	LIST_REMOVE(f, entry);
	scratch_fini(&f->batch);
	scratch_fini(&f->next);
	scratch_fini(&f->put_off);
	free(f->server);
	dial_fini(&f->dial);
	core_discard(f->core, &f->garbage, feed_on_garbage);
}

/* --- receiving ------------------------------------------------------------------------------- */

/* The answer to the oldest command of the batch. */
static void feed_on_answer(struct feed *f, struct slice value)
{
	struct slice rest = { f->batch.p + f->answered, f->batch.n - f->answered };
	const struct slice command = resp_next_value(&rest);
	f->answered += command.n;
	f->is_quiet = false; /* a server answers only between scripts */
	if (slice_begins(value, SLICE("-BUSY "))) scratch_puts(&f->put_off, command);
	if (resp_is_error(value)) {
		f->events->on_refusal(f, command, value);
	} else {
		for (rest = scratch_slice(&f->put_off); rest.n > 0;)
			f->events->on_put_off(f, resp_next_value(&rest));
		scratch_clear(&f->put_off);
	}
	if (!feed_waits(f)) feed_go_on(f); /* the next batch's answers may follow */
}

static void feed_on_refusal(struct feed *f, struct slice error)
{
	char why[120];
	snprintf(why, sizeof(why), "%.*s", (int)(error.n - 2), error.p);
	feed_close(f, why);
}

/* False: the feed is closed. */
static bool feed_on_greeting(struct feed *f, struct slice value, const struct reply *reply)
{
	struct dest *d = feed_dest(f);
	if (!d) return true;
	const enum handshake_step step =
	    handshake_step_of(d->pool->spec, d->server->spec, f->greeting_info);
	if (handshake_trial_on_reply(&d->quirks.handshake, &f->trial, step, value)) {
		if (reply->kind == REPLY_ERROR &&
		    !quirks_forgive_error(&d->quirks, d->pool, d->server, f->greeting_info,
					  value)) {
			feed_on_refusal(f, value);
			return false;
		}
		f->greeting++;
	}
	feed_greet(f, d);
	return true;
}

/* True if the server asks for the pool's password. The next connection then sends it. */
static bool feed_lacks_login(const struct feed *f, struct slice value)
{
	struct dest *d = handshake_wants_login(value) ? feed_dest(f) : NULL;
	if (!d || !credentials_of(d->pool->spec, d->server->spec).password) return false;
	handshake_restore_login(&d->quirks.handshake);
	return true;
}

/* Returns the length of one value at the start of data[0..n); 0: it is not whole, or the feed is
 * closed. */
static size_t feed_parse_one(struct feed *f, struct buf *in, const char *data, size_t n)
{
	struct reply reply = { 0 };
	const struct op_info *info =
	    f->state == FEED_UP ? &resp_command_at(RESP_SUBSCRIBE)->op : f->greeting_info;
	enum parse_result r =
	    codec_resp.parse_reply(info, (struct slice){ 0 }, data, n, &f->resume, &reply);
	if (r == PARSE_NEED && f->resume.base.need <= f->core->reply_max) return 0;
	if (r != PARSE_OK) {
		feed_close(f, r == PARSE_NEED ? "a message is over reply_max" : "invalid reply");
		return 0;
	}
	reply_resume_reset(&f->resume);
	struct slice value = { data, reply.n };
	if (f->state == FEED_UP && f->events->take_message(f, value, in)) return reply.n;
	if (f->answered >= f->sent) {
		feed_close(f, "it sent an unexpected reply");
		return 0;
	} else if (f->state != FEED_UP) {
		if (!feed_on_greeting(f, value, &reply)) return 0;
	} else if (feed_lacks_login(f, value)) {
		feed_on_refusal(f, value);
		return 0;
	} else {
		feed_on_answer(f, value);
	}
	return reply.n;
}

static void feed_read(struct feed *f)
{
	struct core *core = f->core;
	ssize_t got;
	bool full;
	struct buf *b =
	    inbuf_read(core, io_watch_fd(&f->watch), &f->in, f->resume.base.need, &got, &full);
	if (!b) {
		if (got == 0) feed_on_end(f, "the server has closed the connection");
		else if (errno != EAGAIN && errno != EINTR) feed_on_end(f, strerror(errno));
		return;
	}
	size_t at = inbuf_at(core, b), n, answered = f->answered;
	/* A message may close a client, and so make us write, which may fail. */
	while (at < b->len && f->state != FEED_DOWN &&
	       (n = feed_parse_one(f, b, b->data + at, b->len - at)) > 0)
		at += n;
	/* Many channels may take long: each answer shows that the server is there. */
	if (f->state == FEED_UP && f->answered > answered && feed_waits(f))
		io_timer_set(&f->timer, feed_answer_us(f));
	if (f->state != FEED_DOWN) inbuf_keep(core, b, at, f->resume.base.need, &f->in);
	else if (b != core->rbuf) buf_unref(b);
}

static void feed_on_event(int fd, short what, void *owner)
{
	struct feed *f = owner;
	if (f->state == FEED_DOWN) return;
	if (f->state == FEED_CONNECTING) {
		int why = io_connect_result(fd);
		const struct dest *d = feed_dest(f);
		if (why != 0 || !d) feed_on_connect_error(f, strerror(why));
		else if (d->server->name && !host_name_on_connected(d->server->name, &f->dial.addr))
			feed_close(f, "it has another address");
		else feed_greet(f, d);
	} else {
		if (what & IO_WRITE) feed_flush(f);
		if ((what & IO_READ) && f->state != FEED_DOWN) feed_read(f);
		feed_go_on(f);
	}
	f->events->after_event(f->hub);
}

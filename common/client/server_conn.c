#include "common/client/server_conn.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/client/dump_drain.h"
#include "common/net/open_names.h"
#include "common/net/tls.h"
#include "common/net/resolver.h"
#include "common/proto/codec.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/metadump.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/resp_commands.h"

enum { READ_BYTES = 65536, LINE_MAX_BYTES = 4096, CONN_WHY_MAX = 160, KEEP_BYTES = 1 << 20 };

enum server_state {
	SERVER_DOWN,
	SERVER_RESOLVING,
	SERVER_RETRYING /* at once, within the same attempt */,
	SERVER_CONNECTING,
	SERVER_GREETING,
	SERVER_IDENTIFYING,
	SERVER_UP
};

struct question {
	server_answer_fn fn;
	void *ctx;
	enum server_answer_kind kind;
	size_t bytes;
};

static const char closed_by_server[] = SERVER_CLOSED;

struct server_conn {
	struct io_loop *loop;
	enum server_state state;
	struct io_watch watch; /* while fd >= 0 */
	int fd;
	struct io_timer timer; /* down: next attempt; else: when it is too late */
	struct net_addr addr;
	struct address_list addresses; /* of this attempt */
	uint32_t first_address;
	bool takes_turns;
	uint32_t tried;	     /* so many of them have failed */
	uint64_t attempt_us; /* when this attempt began */
	struct resolver *resolver;
	uint32_t name;
	struct open_name *open_name; /* while it is connected to a name */
	char *host;		     /* with TLS, its certificate must have this name */
	char *process;		     /* see struct server_peer */
	const char *unreachable;
	struct tls_context *tls;
	const struct codec *codec;
	struct pool_spec pool;		/* what the greeting wants to know */
	uint32_t greeted;		/* its requests answered so far    */
	const struct op_info *greeting; /* the request under way */
	struct handshake_quirks quirks;
	struct handshake_trial trial;
	bool learns_quirks, speaks_resp3, has_keepalive;
	char *client_name;
	bool was_closed;
	int error; /* see server_conn_errno()         */
	uint32_t timeout_ms, busy_ms;
	size_t answer_max;
	uint32_t retry_ms, retry_min_ms, retry_max_ms;
	uint64_t heard_us; /* when the server last said something, or was asked while idle */
	bool held;
	bool is_put_off; /* see server_conn_will_ask_again() */
	bool in_push;	 /* the message at `parsed` is one for on_push */
	void (*on_push)(void *ctx, struct slice message);
	void (*on_unsent)(void *ctx);
	const struct server_conn_events *events;
	void *ctx;
	struct question *asked; /* a ring of asked_cap, a power of two */
	uint32_t asked_cap, asked_first, asked_count;
	struct scratch out, in;
	size_t sent, parsed; /* of out; of in, the answers that were passed on */
	struct reply_resume resume;
	struct server_load load;
	struct server_contact contact;
	bool is_dumping; /* see server_conn_expect_dump() */
	uint64_t dump_keys_left;
	bool wants_login;	/* by its latest bytes */
	uint64_t busy_since_us; /* while asked_count > 0 */
};

static void conn_on_event(int fd, short what, void *owner);
static void conn_on_timer(int fd, short what, void *owner);
static void conn_greet(struct server_conn *c);

/* --- questions ----------------------------------------------------------------------------- */

static void asked_push(struct server_conn *c, struct question q)
{
	if (c->asked_count == c->asked_cap) {
		uint32_t cap = c->asked_cap ? c->asked_cap * 2 : 64;
		struct question *larger = xcalloc(cap, sizeof(*larger));
		for (uint32_t i = 0; i < c->asked_count; i++)
			larger[i] = c->asked[(c->asked_first + i) & (c->asked_cap - 1)];
		free(c->asked);
		c->asked = larger;
		c->asked_cap = cap;
		c->asked_first = 0;
	}
	if (c->asked_count == 0) {
		c->busy_since_us = clock_now_us();
		c->load.busy_count++;
	}
	c->load.asked_bytes += q.bytes;
	c->asked[(c->asked_first + c->asked_count++) & (c->asked_cap - 1)] = q;
}

static struct question *asked_first(struct server_conn *c)
{
	return &c->asked[c->asked_first];
}

static struct question asked_pop(struct server_conn *c)
{
	struct question q = *asked_first(c);
	c->asked_first = (c->asked_first + 1) & (c->asked_cap - 1);
	c->asked_count--;
	c->load.answered_bytes += q.bytes;
	if (c->asked_count == 0) c->load.busy_us += clock_now_us() - c->busy_since_us;
	return q;
}

/* --- down ---------------------------------------------------------------------------------- */

static void conn_release_socket(struct server_conn *c)
{
	if (c->fd < 0) return;
	io_watch_stop(&c->watch);
	if (c->is_dumping && c->sent == c->out.n && c->dump_keys_left <= DUMP_DRAIN_KEYS_MAX)
		dump_drain_begin(c->loop, c->fd,
				 (struct slice){ c->in.p + c->parsed, c->in.n - c->parsed },
				 c->timeout_ms);
	else io_close(c->fd);
	c->is_dumping = false;
	c->fd = -1;
}

static void conn_close_socket(struct server_conn *c)
{
	conn_release_socket(c);
	open_name_release(&c->open_name);
	scratch_clear(&c->out);
	scratch_clear(&c->in);
	scratch_trim(&c->in, KEEP_BYTES);
	scratch_trim(&c->out, KEEP_BYTES);
	c->sent = c->parsed = 0;
	c->in_push = false;
	reply_resume_reset(&c->resume);
}

void server_conn_end_requests(struct server_conn *c, const char *why)
{
	const struct server_answer none = { .why = why };
	for (uint32_t n = c ? c->asked_count : 0; n > 0; n--) {
		struct question q = asked_pop(c);
		if (q.fn) q.fn(q.ctx, &none);
	}
}

/* Close the connection and tell everyone who waits. `e`: an errno, or 0. `why`: NULL for the text
 * of `e`. Callers return at once, because callbacks have run. */
static void conn_fail(struct server_conn *c, const char *doing, int e, const char *why)
{
	char text[CONN_WHY_MAX];
	/* Redis closes the connection if a long request comes without a login. It lives. */
	const bool lacks_login = c->wants_login && c->state != SERVER_GREETING;
	c->wants_login = false;
	if (lacks_login) why = "-NOAUTH Authentication required";
	snprintf(text, sizeof(text), "%s: %s", doing, why ? why : strerror(e));
	text_make_printable(text); /* a server may have written it */
	c->error = e;
	c->was_closed = why == closed_by_server;
	/* Bytes that are not passed on are a refusal. Without its password the server was not
	 * asked. */
	if (c->in.n > c->parsed || e == ENOKEY || lacks_login)
		c->contact.answered_us = clock_now_us();
	else c->contact = (struct server_contact){ .failed_us = clock_now_us() };
	conn_close_socket(c);
	/* The pause keeps growing while the server only takes the greeting and puts off the rest.
	 */
	if (c->state == SERVER_UP && !c->is_put_off) c->retry_ms = c->retry_min_ms;
	c->is_put_off = false;
	c->state = SERVER_DOWN;
	if (c->learns_quirks) c->quirks = (struct handshake_quirks){ 0 };
	c->trial = (struct handshake_trial){ 0 };
	c->attempt_us = 0;
	io_timer_set(&c->timer, c->retry_ms * 1000ull);
	c->retry_ms = c->retry_ms * 2 < c->retry_max_ms ? c->retry_ms * 2 : c->retry_max_ms;
	server_conn_end_requests(c, text);
	if (c->events->on_down) c->events->on_down(c->ctx, text);
}

/* Connect again in the next turn, without telling anybody. Only a greeting can be under way. */
static void conn_retry(struct server_conn *c)
{
	conn_close_socket(c);
	while (c->asked_count > 0) asked_pop(c);
	c->state = SERVER_RETRYING;
	io_timer_set(&c->timer, 0);
}

/* False: all addresses have failed. */
static bool conn_try_next_address(struct server_conn *c)
{
	if (c->tried + 1 >= c->addresses.count) return false;
	c->tried++;
	conn_retry(c);
	return true;
}

static void conn_connect(struct server_conn *c)
{
	bool pending;
	c->addr = c->addresses.items[(c->first_address + c->tried) % c->addresses.count];
	c->fd = tls_connect(c->tls, c->host, &c->addr, c->has_keepalive, &pending);
	if (c->fd < 0) {
		/* A family that this host lacks says less than the failure of an earlier address.
		 */
		const int e = c->tried > 0 && (errno == EADDRNOTAVAIL || errno == EAFNOSUPPORT)
				  ? ENETUNREACH
				  : errno;
		if (!conn_try_next_address(c)) conn_fail(c, "connect", e, NULL);
		return;
	}
	c->state = SERVER_CONNECTING;
	c->greeted = 0;
	c->heard_us = clock_now_us();
	/* The addresses share the time. */
	io_timer_set(&c->timer, c->timeout_ms * 1000ull / c->addresses.count);
	io_watch_init(&c->watch, c->loop, c->fd, conn_on_event, c);
	io_watch_set(&c->watch, IO_WRITE); /* connected or not: that is said by the loop */
}

static void conn_begin_attempt(struct server_conn *c)
{
	const struct resolver_answer *a =
	    c->resolver ? resolver_answer(c->resolver, c->name) : NULL;
	if (a) c->addresses = a->addresses;
	c->tried = 0;
	c->first_address += c->takes_turns;
	if (c->addresses.count > 0) conn_connect(c);
	else conn_fail(c, "name lookup", 0, a && a->why ? a->why : "no address yet");
}

/* The server may have another address by now, and another server may have its old one. */
static void conn_look_up(struct server_conn *c)
{
	if (c->unreachable) {
		conn_fail(c, "connect", 0, c->unreachable);
		return;
	}
	if (!c->attempt_us) c->attempt_us = clock_now_us();
	if (!c->resolver || !resolver_refresh(c->resolver, c->name, c->attempt_us)) {
		conn_begin_attempt(c);
		return;
	}
	const bool has_address = resolver_addr(c->resolver, c->name) != NULL;
	c->state = SERVER_RESOLVING;
	io_timer_set(&c->timer, (has_address ? RESOLVER_PATIENCE_MS : c->timeout_ms) * 1000ull);
}

static void conn_on_lookup(void *ctx, uint32_t id, bool has_moved)
{
	struct server_conn *c = ctx;
	const struct resolver_answer *a = resolver_answer(c->resolver, id);
	if (c->state == SERVER_DOWN) {
		if (has_moved) io_timer_set(&c->timer, 0);
	} else if (c->state == SERVER_RESOLVING) {
		if (a->asked_us >= c->attempt_us) conn_begin_attempt(c);
	} else if (a->addresses.count == 0) {
		if (c->state != SERVER_UP) conn_fail(c, "name lookup", 0, a->why);
	} else if (!address_list_has(&a->addresses, &c->addr)) {
		conn_fail(c, "name lookup", 0, "the server has another address");
	}
}

/* --- time ---------------------------------------------------------------------------------- */

static const char *conn_doing(const struct server_conn *c)
{
	if (c->state == SERVER_GREETING) return c->greeting->name;
	return c->state == SERVER_UP ? "answer" : "connect";
}

static void conn_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct server_conn *c = owner;
	if (c->state == SERVER_DOWN) {
		conn_look_up(c);
		return;
	}
	if (c->state == SERVER_RESOLVING) {
		conn_begin_attempt(c);
		return;
	}
	if (c->state == SERVER_RETRYING) {
		conn_connect(c);
		return;
	}
	if (c->state == SERVER_CONNECTING && conn_try_next_address(c)) return;
	uint64_t now = clock_now_us(), limit = c->timeout_ms * 1000ull;
	bool idle = c->state == SERVER_UP && (c->asked_count == 0 || c->held);
	if (idle) return; /* whoever asks or goes on sets it again */
	if (now - c->heard_us >= limit && c->busy_ms > 0 && server_conn_host_answers(c))
		limit = c->busy_ms * 1000ull;
	if (now - c->heard_us >= limit) {
		char why[64];
		snprintf(why, sizeof(why), "no data within %u ms", c->timeout_ms);
		conn_fail(c, conn_doing(c), 0, why);
		return;
	}
	io_timer_set(&c->timer, c->heard_us + limit - now);
}

/* The server is expected to say something from now on. */
static void conn_expect(struct server_conn *c)
{
	c->heard_us = clock_now_us();
	if (!io_timer_armed(&c->timer)) io_timer_set(&c->timer, c->timeout_ms * 1000ull);
}

static void conn_watch(struct server_conn *c)
{
	short want = c->held ? IO_NONE : IO_READ;
	if (c->sent < c->out.n) want |= IO_WRITE;
	io_watch_set(&c->watch, want);
}

/* --- asking -------------------------------------------------------------------------------- */

/* A request has been appended to c->out, from the offset `begin` on. */
static void conn_note_request(struct server_conn *c, enum server_answer_kind kind, size_t begin,
			      server_answer_fn fn, void *ctx)
{
	if (c->asked_count == 0) conn_expect(c);
	asked_push(c, (struct question){ fn, ctx, kind, c->out.n - begin });
	if (c->on_unsent && c->state == SERVER_UP) c->on_unsent(c->ctx);
	else conn_watch(c); /* sent in the next turn, with what else is asked in this one */
}

static void conn_put(struct server_conn *c, enum server_answer_kind kind, struct slice bytes,
		     server_answer_fn fn, void *ctx)
{
	const size_t begin = c->out.n;
	scratch_puts(&c->out, bytes);
	conn_note_request(c, kind, begin, fn, ctx);
}

static void conn_put_strings(struct server_conn *c, server_answer_fn fn, void *ctx,
			     const char *const *words)
{
	const size_t begin = c->out.n;
	resp_put_strings(&c->out, words);
	conn_note_request(c, SERVER_RESP, begin, fn, ctx);
}

void server_conn_ask(struct server_conn *c, enum server_answer_kind kind, struct slice bytes,
		     server_answer_fn fn, void *ctx)
{
	assert(c->state == SERVER_UP);
	conn_put(c, kind, bytes, fn, ctx);
}

void server_conn_expect_dump(struct server_conn *c, uint64_t key_count)
{
	c->is_dumping = c->asked_count == 1;
	c->dump_keys_left = key_count;
}

void server_conn_ask_words(struct server_conn *c, server_answer_fn fn, void *ctx,
			   const struct slice *words, size_t count)
{
	const size_t begin = c->out.n;
	assert(c->state == SERVER_UP);
	resp_put_command(&c->out, words, count);
	conn_note_request(c, SERVER_RESP, begin, fn, ctx);
}

void server_conn_ask_strings(struct server_conn *c, server_answer_fn fn, void *ctx,
			     const char *const *words)
{
	assert(c->state == SERVER_UP);
	conn_put_strings(c, fn, ctx, words);
}

void server_conn_hold(struct server_conn *c, bool hold)
{
	if (c->held == hold) return;
	c->held = hold;
	if (c->fd < 0) return;
	if (!hold && c->asked_count > 0) conn_expect(c);
	if (c->state == SERVER_UP) conn_watch(c);
}

static bool conn_send(struct server_conn *c)
{
	while (c->sent < c->out.n) {
		struct iovec iov = { c->out.p + c->sent, c->out.n - c->sent };
		ssize_t n = io_writev(c->fd, &iov, 1);
		if (n < 0 && errno == EINTR) continue;
		if (n < 0 && errno == EAGAIN) break;
		if (n < 0) {
			conn_fail(c, "send", errno, NULL);
			return false;
		}
		c->sent += (size_t)n;
	}
	if (c->sent == c->out.n) {
		c->sent = 0;
		scratch_clear(&c->out);
		scratch_trim(&c->out, KEEP_BYTES);
	} else if (c->sent >= KEEP_BYTES) {
		memmove(c->out.p, c->out.p + c->sent, c->out.n - c->sent);
		c->out.n -= c->sent;
		c->sent = 0;
	}
	conn_watch(c);
	return true;
}

void server_conn_flush(struct server_conn *c)
{
	if (c->state == SERVER_UP) conn_send(c);
}

/* --- greeting ------------------------------------------------------------------------------ */

static void conn_on_greeted(void *ctx, const struct server_answer *a)
{
	struct server_conn *c = ctx;
	if (a->why) return;
	const enum handshake_step step = handshake_step_of(&c->pool, NULL, c->greeting);
	if (handshake_trial_on_reply(&c->quirks, &c->trial, step, a->bytes)) c->greeted++;
	conn_greet(c);
}

/* Read the password's file or variable, if there is one. False: the connection has failed. */
static bool conn_read_password(struct server_conn *c)
{
	char why[CONN_WHY_MAX];
	const struct credentials source = credentials_of(&c->pool, NULL);
	if (!source.file && !source.env) return true;
	char *password = credentials_read(&source, c->codec->protocol, why, sizeof(why));
	if (!password) {
		conn_fail(c, "login", ENOKEY, why);
		return false;
	}
	free(c->pool.auth_password);
	c->pool.auth_password = password;
	return true;
}

static void conn_set_up(struct server_conn *c)
{
	c->state = SERVER_UP;
	conn_watch(c);
	if (c->events->on_up) c->events->on_up(c->ctx);
}

static void conn_on_identity(void *ctx, const struct server_answer *a)
{
	struct server_conn *c = ctx;
	if (a->why) return;
	if (redis_info_is(a->bytes, "run_id", c->process)) conn_set_up(c);
	else conn_fail(c, "INFO", 0, "another process has the address now");
}

static void conn_greet(struct server_conn *c)
{
	if (c->greeted == 0 && !conn_read_password(c)) return;
	struct scratch request = { 0 };
	const struct op_info *info =
	    c->trial.owes_check
		? handshake_put_check(c->codec, &request)
		: handshake_next(c->codec, &c->pool, NULL, &c->quirks, c->client_name,
				 c->speaks_resp3 ? 3 : 2, &c->greeted, &request);
	if (info) c->greeting = info;
	enum server_answer_kind kind =
	    c->codec->protocol == PROTOCOL_REDIS ? SERVER_RESP : SERVER_META;
	if (info) conn_put(c, kind, scratch_slice(&request), conn_on_greeted, c);
	scratch_fini(&request);
	if (info) return;
	if (!c->process) {
		conn_set_up(c);
		return;
	}
	c->state = SERVER_IDENTIFYING;
	conn_put_strings(c, conn_on_identity, c, RESP_STRINGS("INFO", "server"));
}

/* --- answers ------------------------------------------------------------------------------- */

static enum parse_result line_parse(struct slice in, size_t *n_out)
{
	size_t window = in.n < LINE_MAX_BYTES ? in.n : LINE_MAX_BYTES;
	const char *newline = window ? memchr(in.p, '\n', window) : NULL;
	if (!newline) return window == LINE_MAX_BYTES ? PARSE_FATAL : PARSE_NEED;
	*n_out = (size_t)(newline + 1 - in.p);
	return PARSE_OK;
}

static enum parse_result meta_parse(struct server_conn *c, struct slice in, size_t *n_out)
{
	if (in.n < c->resume.base.need) return PARSE_NEED;
	enum parse_result r = line_parse(in, n_out);
	if (r != PARSE_OK) return r;
	if (*n_out < 2 || in.p[*n_out - 2] != '\r') return PARSE_FATAL;
	if (!slice_begins(in, SLICE("VA "))) return r;
	uint64_t bytes;
	if (!slice_number_after((struct slice){ in.p, *n_out }, "VA ", &bytes) ||
	    bytes > c->answer_max)
		return PARSE_FATAL;
	*n_out += bytes + 2;
	c->resume.base.need = *n_out;
	if (in.n < *n_out) return PARSE_NEED;
	return in.p[*n_out - 2] == '\r' && in.p[*n_out - 1] == '\n' ? PARSE_OK : PARSE_FATAL;
}

/* The header begins with 0x81, and has the length of the body in its bytes 8 to 11. */
static enum parse_result binary_parse(struct server_conn *c, struct slice in, size_t *n_out)
{
	uint32_t body_bytes;
	if ((unsigned char)in.p[0] != 0x81) return PARSE_FATAL;
	if (in.n < SERVER_BINARY_HEADER) return PARSE_NEED;
	memcpy(&body_bytes, in.p + 8, sizeof(body_bytes));
	*n_out = c->resume.base.need = SERVER_BINARY_HEADER + (size_t)be32toh(body_bytes);
	return in.n < *n_out ? PARSE_NEED : PARSE_OK;
}

static enum parse_result resp_parse(struct server_conn *c, struct slice in, size_t *n_out)
{
	/* A script may answer anything, so that row's rules fit every reply. */
	const struct op_info *any = codec_resp.op(RESP_EVAL);
	struct reply reply = { 0 };
	enum parse_result r =
	    codec_resp.parse_reply(any, (struct slice){ 0 }, in.p, in.n, &c->resume, &reply);
	*n_out = reply.n;
	return r;
}

/* One answer at the front of what was read, or one line of it. */
static enum parse_result conn_parse(struct server_conn *c, struct server_answer *out)
{
	struct slice in = { c->in.p + c->parsed, c->in.n - c->parsed };
	enum parse_result r = PARSE_NEED;
	if (in.n == 0) return r;
	switch (asked_first(c)->kind) {
	case SERVER_PUSHED:
		if (in.p[0] == '>') c->in.p[c->parsed] = '*'; /* see conn_pass_pushes() */
		[[fallthrough]];
	case SERVER_RESP: r = resp_parse(c, in, &out->bytes.n); break;
	case SERVER_META: r = meta_parse(c, in, &out->bytes.n); break;
	case SERVER_BINARY: r = binary_parse(c, in, &out->bytes.n); break;
	case SERVER_BYTES:
		*out = (struct server_answer){ .bytes = in, .more = true };
		return PARSE_OK;
	case SERVER_LINES:
		r = line_parse(in, &out->bytes.n);
		out->more = metadump_is_item(in) || slice_begins(in, SLICE("STAT ")) ||
			    slice_begins(in, SLICE("OK\r\n"));
		break;
	}
	out->bytes.p = in.p;
	if (r == PARSE_NEED && (in.n > c->answer_max || c->resume.base.need > c->answer_max))
		return PARSE_FATAL;
	return r;
}

static bool conn_accepts_greeting(const struct server_conn *c, struct slice answer)
{
	if (c->trial.owes_check) return true;
	if (c->codec->protocol != PROTOCOL_REDIS) return slice_begins(answer, SLICE("STORED"));
	const enum handshake_step step = handshake_step_of(&c->pool, NULL, c->greeting);
	if (step == HANDSHAKE_HELLO) return answer.p[0] == '%';
	return answer.p[0] != '-' || step == HANDSHAKE_SETNAME ||
	       (step == HANDSHAKE_AUTH && handshake_needs_no_password(answer));
}

static void conn_fail_by_answer(struct server_conn *c, const char *doing, struct slice answer)
{
	char why[CONN_WHY_MAX];
	const struct slice text = slice_trim_newline(answer);
	snprintf(why, sizeof(why), "%.*s", (int)text.n, text.p);
	conn_fail(c, doing, 0, why);
}

/* The connection ends if the server refuses the greeting, or wants a login that we left out. */
static bool conn_refused(struct server_conn *c, const struct server_answer *a)
{
	const bool is_greeting = c->state == SERVER_GREETING;
	if (is_greeting ? conn_accepts_greeting(c, a->bytes)
			: !(handshake_wants_login(a->bytes) && handshake_restore_login(&c->quirks)))
		return false;
	conn_fail_by_answer(c, is_greeting ? c->greeting->name : conn_doing(c), a->bytes);
	return true;
}

/* Pass on the pushed messages at the front of what was read. False: one is not complete yet, or the
 * connection has failed. */
static bool conn_pass_pushes(struct server_conn *c)
{
	if (c->asked_count > 0 && asked_first(c)->kind == SERVER_PUSHED) return true;
	while (c->on_push && c->parsed < c->in.n && (c->in_push || c->in.p[c->parsed] == '>')) {
		struct slice in = { c->in.p + c->parsed, c->in.n - c->parsed }, message = in;
		/* The codec refuses pushes, which have the form of arrays. */
		c->in.p[c->parsed] = '*';
		const enum parse_result r = resp_parse(c, in, &message.n);
		c->in_push = r == PARSE_NEED && in.n <= c->answer_max;
		if (c->in_push) return false;
		if (r != PARSE_OK) {
			conn_fail(c, conn_doing(c), 0, SERVER_INVALID);
			return false;
		}
		c->parsed += message.n;
		reply_resume_reset(&c->resume);
		c->on_push(c->ctx, message);
	}
	return true;
}

/* Do other bytes than a pushed message follow the next `n`? */
static bool conn_has_more(const struct server_conn *c, size_t n)
{
	return c->parsed + n < c->in.n && !(c->on_push && c->in.p[c->parsed + n] == '>');
}

/* Callbacks may ask more, but what was read before cannot answer that. */
static void conn_pass_on(struct server_conn *c)
{
	uint32_t open = c->asked_count;
	while (!c->held && conn_pass_pushes(c)) {
		struct server_answer a = { 0 };
		if (open == 0) {
			if (conn_has_more(c, 0))
				conn_fail(c, conn_doing(c), 0, "more data than requested");
			return;
		}
		enum parse_result r = conn_parse(c, &a);
		if (r == PARSE_NEED) return;
		if (r != PARSE_OK) {
			conn_fail(c, conn_doing(c), 0, SERVER_INVALID);
			return;
		}
		if (conn_refused(c, &a)) return;
		/* The server has become a replica: its name may lead to the new primary. */
		if (c->resolver && slice_begins(a.bytes, SLICE("-READONLY ")))
			resolver_refresh(c->resolver, c->name, c->heard_us);
		if (open == 1 && !a.more && conn_has_more(c, a.bytes.n)) {
			conn_fail(c, conn_doing(c), 0, "more data than requested");
			return;
		}
		struct question q = a.more ? *asked_first(c) : asked_pop(c);
		if (!a.more) open--;
		if (c->asked_count == 0) c->is_dumping = false;
		else if (c->dump_keys_left > 0) c->dump_keys_left--;
		c->parsed += a.bytes.n;
		reply_resume_reset(&c->resume);
		if (q.fn) q.fn(q.ctx, &a);
		if (c->is_put_off) {
			/* conn_fail() then knows that the server has answered. */
			c->parsed -= a.bytes.n;
			conn_fail_by_answer(c, conn_doing(c), a.bytes);
			return;
		}
	}
}

bool server_conn_will_ask_again(struct server_conn *c, const struct server_answer *a)
{
	if (a->why) return true;
	c->is_put_off = redis_must_ask_again(a->bytes);
	return c->is_put_off;
}

/* What was passed on goes; a large rest is moved seldom. */
static void conn_compact(struct server_conn *c)
{
	size_t rest = c->in.n - c->parsed;
	if (rest > c->parsed) return;
	memmove(c->in.p, c->in.p + c->parsed, rest);
	c->in.n = rest;
	c->parsed = 0;
	if (rest == 0) scratch_trim(&c->in, KEEP_BYTES);
}

/* The server has closed the connection. True: it may not know the greeting, and we try again. */
static bool conn_greet_again(struct server_conn *c)
{
	if (c->state != SERVER_GREETING || !c->learns_quirks) return false;
	const enum handshake_step step = handshake_step_of(&c->pool, NULL, c->greeting);
	if (step == HANDSHAKE_HELLO || !handshake_trial_on_hangup(&c->quirks, &c->trial, step))
		return false;
	conn_retry(c);
	return true;
}

static void conn_read(struct server_conn *c)
{
	if (c->parsed > 0) conn_compact(c);
	ssize_t n = io_read(c->fd, scratch_reserve(&c->in, READ_BYTES), READ_BYTES);
	if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
	if (n <= 0) {
		const int e = errno;
		if (n < 0) open_name_mark_broken(c->open_name);
		errno = e;
		if ((n == 0 || errno == ECONNRESET) && conn_greet_again(c)) return;
		conn_fail(c, conn_doing(c), n < 0 ? errno : 0, closed_by_server);
		return;
	}
	const struct slice got = { c->in.p + c->in.n, (size_t)n };
	c->wants_login = handshake_wants_login(got);
	c->in.n += (size_t)n;
	c->heard_us = c->contact.answered_us = clock_now_us();
	conn_pass_on(c);
}

static void conn_on_event(int fd, short what, void *owner)
{
	struct server_conn *c = owner;
	if (fd != c->fd) return;
	if (c->state == SERVER_CONNECTING) {
		int e = io_connect_result(fd);
		if (e) {
			if (!conn_try_next_address(c)) conn_fail(c, "connect", e, NULL);
			return;
		}
		if (c->resolver && !c->takes_turns) resolver_prefer(c->resolver, c->name, &c->addr);
		c->open_name = open_name_hold(c->host, &c->addr);
		c->state = SERVER_GREETING;
		handshake_trial_on_connected(&c->trial);
		conn_greet(c);
		return;
	}
	if ((what & IO_WRITE) && !conn_send(c)) return;
	if (c->held) return;
	if (what & IO_READ) conn_read(c);
}

/* --- life ---------------------------------------------------------------------------------- */

void server_login_copy(struct server_login *to, const struct server_login *from)
{
	static const struct server_login none = { 0 };
	struct server_login had = *to;
	if (!from) from = &none;
	*to = (struct server_login){ xstrdup(from->user),
				     xstrdup(from->password),
				     from->db,
				     from->tls ? tls_spec_copy(from->tls) : NULL,
				     xstrdup(from->password_file),
				     xstrdup(from->password_env) };
	free((char *)had.user);
	free((char *)had.password);
	free((char *)had.password_file);
	free((char *)had.password_env);
	tls_spec_free((struct tls_spec *)had.tls);
}

struct server_conn *server_conn_new(struct io_loop *l, const struct server_peer *peer,
				    const struct server_conn_events *events, void *ctx)
{
	struct server_conn *c = xcalloc(1, sizeof(*c));
	c->loop = l;
	c->fd = -1;
	c->codec = peer->protocol == PROTOCOL_REDIS ? &codec_resp : &codec_mc_text;
	c->timeout_ms = peer->timeout_ms;
	c->busy_ms = peer->busy_ms;
	c->answer_max = peer->answer_max;
	c->retry_min_ms = peer->retry_ms ? peer->retry_ms : SERVER_RETRY_MIN_MS;
	c->retry_max_ms = peer->retry_ms ? peer->retry_ms : SERVER_RETRY_MAX_MS;
	c->retry_ms = c->retry_min_ms;
	c->events = events;
	c->on_push = peer->on_push;
	c->on_unsent = peer->on_unsent;
	c->ctx = ctx;
	c->host = xstrdup(peer->endpoint.host);
	c->process = xstrdup(peer->process);
	c->unreachable = peer->unreachable;
	c->client_name = xstrdup(peer->client_name);
	c->speaks_resp3 = peer->speaks_resp3;
	c->takes_turns = peer->takes_turns;
	c->has_keepalive = !peer->lacks_keepalive;
	c->learns_quirks = !peer->quirks;
	if (peer->quirks) c->quirks = *peer->quirks;
	const struct server_login *login = &peer->login;
	if (login->tls) c->tls = tls_context_get(login->tls, TLS_CLIENT);
	else if (peer->tls) c->tls = tls_context_ref(peer->tls);
	c->pool.auth_user = xstrdup(login->user);
	c->pool.auth_password = xstrdup(login->password);
	c->pool.auth_password_file = xstrdup(login->password_file);
	c->pool.auth_password_env = xstrdup(login->password_env);
	c->pool.redis_db = login->db;
	c->pool.protocol = peer->protocol;
	if (peer->addresses) {
		c->addresses = *peer->addresses;
	} else if (!peer->unreachable) {
		struct resolver_config config = { .on_answer = conn_on_lookup, .ctx = c };
		c->attempt_us = clock_now_us(); /* the first lookup will do for the first attempt */
		c->resolver = resolver_new(io_loop_base(l), &config);
		c->name = resolver_watch(c->resolver, peer->endpoint.host, peer->endpoint.port);
	}
	io_timer_init(&c->timer, l, conn_on_timer, c);
	io_timer_set(&c->timer, 0);
	return c;
}

void server_conn_break(struct server_conn *c, const char *why)
{
	if (c->state == SERVER_UP) conn_fail(c, "answer", 0, why);
}

bool server_conn_up(const struct server_conn *c)
{
	return c->state == SERVER_UP;
}

void server_conn_hurry(struct server_conn *c)
{
	if (c->state == SERVER_DOWN) io_timer_set(&c->timer, 0);
}

size_t server_conn_unsent(const struct server_conn *c)
{
	return c->out.n - c->sent;
}

uint32_t server_conn_asked(const struct server_conn *c)
{
	return c->asked_count;
}

void server_conn_add_load(const struct server_conn *c, struct server_load *sum)
{
	sum->asked_bytes += c->load.asked_bytes;
	sum->answered_bytes += c->load.answered_bytes;
	sum->busy_us += c->load.busy_us + (c->asked_count ? clock_now_us() - c->busy_since_us : 0);
	sum->busy_count += c->load.busy_count;
}

void server_conn_add_contact(const struct server_conn *c, struct server_contact *latest)
{
	if (!c) return;
	if (c->contact.answered_us > latest->answered_us)
		latest->answered_us = c->contact.answered_us;
	if (c->contact.failed_us > latest->failed_us) latest->failed_us = c->contact.failed_us;
}

bool server_conn_answers(const struct server_conn *c)
{
	return c->contact.answered_us > c->contact.failed_us;
}

bool server_conn_host_answers(const struct server_conn *c)
{
	return c->fd >= 0 && io_host_answers(c->fd);
}

const struct net_addr *server_conn_addr(const struct server_conn *c)
{
	return c->addr.len ? &c->addr : NULL;
}

bool server_conn_shares_address(const struct server_conn *a, const struct server_conn *b)
{
	return address_lists_overlap(&a->addresses, &b->addresses);
}

bool server_conn_was_closed(const struct server_conn *c)
{
	return c->was_closed;
}

int server_conn_errno(const struct server_conn *c)
{
	return c->error;
}

void server_conn_trim(struct server_conn *c)
{
	if (c->in.n == c->parsed) {
		scratch_fini(&c->in);
		c->parsed = 0;
	}
	if (c->out.n == 0) scratch_fini(&c->out);
	if (c->asked_count > 0) return;
	free(c->asked);
	c->asked = NULL;
	c->asked_cap = c->asked_first = 0;
}

void server_conn_free(struct server_conn **conn)
{
	struct server_conn *c = *conn;
	if (!c) return;
	io_timer_stop(&c->timer);
	conn_release_socket(c);
	open_name_release(&c->open_name);
	resolver_free(&c->resolver);
	tls_context_unref(&c->tls);
	free(c->host);
	free(c->process);
	free(c->client_name);
	free(c->pool.auth_user);
	free(c->pool.auth_password);
	free(c->pool.auth_password_file);
	free(c->pool.auth_password_env);
	free(c->asked);
	scratch_fini(&c->out);
	scratch_fini(&c->in);
	free(c);
	*conn = NULL;
}

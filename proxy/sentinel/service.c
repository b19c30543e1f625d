#include "proxy/sentinel/service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/net/tls.h"
#include "proxy/sentinel/commands.h"
#include "proxy/sentinel/conflict.h"
#include "proxy/session/guesses.h"
#include "proxy/worker/handover.h"

enum {
	REQUEST_MAX_BYTES = 16384, /* has room for the longest user and password */
	ARGS_MAX = 256,
	READ_BYTES = 4096,	    /* of one client in one turn */
	REPLIES_BYTES = 65536,	    /* with so many unsent, the next request waits */
	UNSENT_MAX_BYTES = 1 << 20, /* a subscriber with so many unsent is closed */
	SECOND_US = 1000000,
};

struct sentinel_client {
	struct sentinel_service *service;
	LIST_ENTRY(sentinel_client) link;
	struct io_watch watch;
	struct sentinel_session state;
	struct scratch in, out;
	bool has_requests; /* `in` may have a whole request */
	bool is_closing;   /* close it when `out` is sent */
	bool is_delayed;   /* it may be guessing passwords, and waits for the next second */
};

struct sentinel_service {
	struct sentinel_env env;
	struct announcer *announcer;
	LIST_HEAD(, sentinel_client) clients;
	struct parser parser;
	struct sentinel_figures figures;
	struct io_timer second;
	uint32_t wrong_passwords; /* recent ones: each second forgets one */
	bool lacks_password;	  /* it has never been readable, so nobody may log in */
	bool has_conflict;
	bool is_password_stale; /* its file is unreadable, and the log has said so */
	struct err_at problem;
};

/* --- one client ---------------------------------------------------------------------------- */

/* Returns its socket, which stays open. */
static int client_release(struct sentinel_client *c)
{
	const int fd = io_watch_fd(&c->watch);
	io_watch_stop(&c->watch);
	LIST_REMOVE(c, link);
	c->service->figures.client_count--;
	__atomic_sub_fetch(c->service->env.client_count, 1, __ATOMIC_RELAXED);
	sentinel_session_fini(&c->state);
	scratch_fini(&c->in);
	scratch_fini(&c->out);
	free(c);
	return fd;
}

static void client_drop(struct sentinel_client *c)
{
	io_close(client_release(c));
}

static void client_wait_for_socket(struct sentinel_client *c)
{
	const bool has_work = c->out.n > 0 || c->has_requests;
	if (c->is_delayed) io_watch_set(&c->watch, IO_NONE);
	else io_watch_set(&c->watch, has_work ? IO_WRITE : IO_READ);
}

static void remove_front(struct scratch *s, size_t n)
{
	s->n -= n;
	if (s->n == 0) scratch_fini(s);
	else memmove(s->p, s->p + n, s->n);
}

static void client_deliver(void *ctx, const char *channel, struct slice message)
{
	struct sentinel_client *c = ctx;
	subscriptions_deliver(&c->state.subscriptions, c->state.session.resp, slice_of(channel),
			      message, &c->out);
}

static void client_run(struct sentinel_client *c, struct command *cmd)
{
	struct sentinel_service *s = c->service;
	const struct sentinel_request r = { s->announcer, &s->figures, &c->state, &s->parser, cmd };
	const size_t before = c->out.n;
	s->figures.command_count++;
	const enum local_result result = sentinel_answer(&r, &c->out);
	c->is_closing = result == LOCAL_CLOSE;
	c->is_delayed = result == LOCAL_WRONG_PASSWORD && ++s->wrong_passwords > FREE_GUESSES;
	if (c->state.session.silent == 0) return;
	/* The old process has confirmed this subscription. It may not have seen our switches. */
	c->out.n = before;
	if (--c->state.session.silent == 0)
		announcer_repeat_switches(s->announcer, client_deliver, c);
}

/* Answer the request at the start of `input`. Returns its length; 0: it is incomplete. */
static size_t client_answer_one(struct sentinel_client *c, struct slice input)
{
	static const struct codec_limits limits = { .value_max_bytes = REQUEST_MAX_BYTES,
						    .request_max_bytes = REQUEST_MAX_BYTES,
						    .args_max = ARGS_MAX };
	struct parse_resume resume = { 0 };
	struct command cmd;
	size_t skip = 0;
	const enum parse_result result = resp_parse_request(&c->service->parser, &limits, input.p,
							    input.n, &resume, &cmd, &skip);
	if (result == PARSE_NEED && input.n <= REQUEST_MAX_BYTES) return 0;
	if (result == PARSE_NEED) resp_fatal(&c->service->parser, &cmd, "too big inline request");
	if (result == PARSE_OK) client_run(c, &cmd);
	else scratch_puts(&c->out, cmd.error);
	if (result == PARSE_OK || result == PARSE_ERROR) return cmd.consumed;
	c->is_closing = true;
	return input.n;
}

static void client_answer(struct sentinel_client *c)
{
	size_t at = 0;
	while (c->has_requests && !c->is_closing && !c->is_delayed && c->out.n < REPLIES_BYTES) {
		const size_t n = client_answer_one(c, (struct slice){ c->in.p + at, c->in.n - at });
		at += n;
		c->has_requests = n > 0 && at < c->in.n;
	}
	remove_front(&c->in, at);
}

static bool is_transient(ssize_t result)
{
	return result < 0 && (errno == EAGAIN || errno == EINTR);
}

/* False: the client has left. */
static bool client_receive(struct sentinel_client *c)
{
	const ssize_t n =
	    io_read(io_watch_fd(&c->watch), scratch_reserve(&c->in, READ_BYTES), READ_BYTES);
	if (n <= 0) return is_transient(n);
	c->in.n += (size_t)n;
	c->has_requests = true;
	return true;
}

/* False: the client has left, or has got its last reply. */
static bool client_transmit(struct sentinel_client *c)
{
	if (c->out.n > 0 && !c->is_delayed) {
		const struct iovec iov = { c->out.p, c->out.n };
		const ssize_t n = io_writev(io_watch_fd(&c->watch), &iov, 1);
		if (n < 0) return is_transient(n);
		remove_front(&c->out, (size_t)n);
	}
	return c->out.n > 0 || !c->is_closing;
}

static void client_go_on(struct sentinel_client *c)
{
	if (client_transmit(c)) client_wait_for_socket(c);
	else client_drop(c);
}

static void client_on_event(int, short what, void *owner)
{
	struct sentinel_client *c = owner;
	const bool reads = (what & IO_READ) && c->watch.want == IO_READ;
	if (reads && !client_receive(c)) {
		client_drop(c);
		return;
	}
	client_answer(c);
	client_go_on(c);
}

static struct sentinel_client *client_add(struct sentinel_service *s, int fd)
{
	struct sentinel_client *c = xcalloc(1, sizeof(*c));
	c->service = s;
	c->state.session.resp = 2;
	c->state.id = ++s->figures.connection_count;
	s->figures.client_count++;
	LIST_INSERT_HEAD(&s->clients, c, link);
	io_watch_init(&c->watch, s->env.loop, fd, client_on_event, c);
	return c;
}

/* Only a connection error makes redis-py ask the next Sentinel, so there is no reply. */
static void client_begin(struct sentinel_client *c)
{
	if (c->service->has_conflict || c->service->lacks_password) client_drop(c);
	else client_wait_for_socket(c);
}

void sentinel_service_accept(struct sentinel_service *s, int fd)
{
	client_begin(client_add(s, fd));
}

/* --- all clients --------------------------------------------------------------------------- */

static void service_on_event(void *ctx, const char *channel, struct slice message)
{
	struct sentinel_service *s = ctx;
	struct sentinel_client *c = NULL, *next = NULL;
	LIST_FOREACH_SAFE (c, &s->clients, link, next) {
		if (c->is_closing) continue;
		client_deliver(c, channel, message);
		if (c->out.n > UNSENT_MAX_BYTES) client_drop(c);
		else client_wait_for_socket(c);
	}
}

static void service_drop_clients(struct sentinel_service *s)
{
	struct sentinel_client *c = NULL, *next = NULL;
	LIST_FOREACH_SAFE (c, &s->clients, link, next) client_drop(c);
}

/* *password_out is NULL if the listener has no password. The caller frees it. False: its file or
 * variable cannot be read, and where_out->why says why. */
static bool read_password(const struct sentinel_spec *spec, char **password_out,
			  struct err_at *where_out)
{
	const struct credentials c = { .file = spec->password_file, .env = spec->password_env };
	if (c.file == NULL && c.env == NULL) {
		*password_out = xstrdup(spec->password);
		return true;
	}
	*password_out =
	    credentials_read(&c, PROTOCOL_REDIS, where_out->why, sizeof(where_out->why));
	return *password_out != NULL;
}

/* If the password's file is unreadable, the last password stays. */
static void service_read_password(struct sentinel_service *s)
{
	struct err_at at = { 0 };
	char *password = NULL;
	const bool is_read = read_password(s->announcer->spec, &password, &at);
	if (is_read) announcer_set_password(s->announcer, password);
	else if (!s->is_password_stale) log_warn("sentinel: %s", at.why);
	s->is_password_stale = !is_read;
	s->lacks_password = !is_read && s->announcer->password == NULL;
}

static void service_on_second(int, short, void *owner)
{
	struct sentinel_service *s = owner;
	struct sentinel_client *c = NULL, *next = NULL;
	if (s->wrong_passwords > 0) s->wrong_passwords--;
	LIST_FOREACH_SAFE (c, &s->clients, link, next) {
		if (!c->is_delayed) continue;
		c->is_delayed = false;
		client_go_on(c);
	}
	service_read_password(s);
	io_timer_set(&s->second, SECOND_US);
}

/* --- the configuration --------------------------------------------------------------------- */

static bool can_use_ping_tls(const struct sentinel_spec *spec, struct err_at *where_out)
{
	struct tls_context *tls = tls_context_get(&spec->ping_tls, TLS_CLIENT);
	const char *fault = tls != NULL ? tls_context_fault(tls) : NULL;
	const bool is_good = fault == NULL;
	if (!is_good) snprintf(where_out->why, sizeof(where_out->why), "ping_tls: %s", fault);
	tls_context_unref(&tls);
	return is_good;
}

enum err sentinel_check_config(const struct config *c, const struct topology *t,
			       struct err_at *where_out)
{
	for (uint32_t i = 0; i < c->listener_count; i++) {
		const struct listener_spec *l = &c->listeners[i];
		char *password = NULL;
		if (l->sentinel == NULL) continue;
		const bool is_good = read_password(l->sentinel, &password, where_out) &&
				     can_use_ping_tls(l->sentinel, where_out) &&
				     (t == NULL || !sentinel_find_conflict(l, t, where_out));
		free(password);
		if (is_good) continue;
		snprintf(where_out->where, sizeof(where_out->where), "listener %.100s",
			 l->listen.items[0].text);
		return ERR_INVALID;
	}
	return ERR_NONE;
}

void sentinel_service_check_pools(struct sentinel_service *s, const struct listener_spec *l)
{
	s->problem.why[0] = '\0';
	s->has_conflict = sentinel_find_conflict(l, *s->env.topology, &s->problem);
	if (s->has_conflict) {
		service_drop_clients(s);
		return;
	}
	for (uint32_t i = 0; i < s->announcer->spec->master_count; i++) {
		const struct announced_master *m = &s->announcer->masters[i];
		const struct pool_spec *pool = announcer_pool_of(m);
		if (pool == NULL || pool->protocol != PROTOCOL_REDIS)
			snprintf(s->problem.why, sizeof(s->problem.why),
				 "master '%.40s': there is no Redis pool '%.40s'", m->spec->name,
				 m->spec->pool);
	}
}

const char *sentinel_service_problem(const struct sentinel_service *s)
{
	return s->problem.why[0] != '\0' ? s->problem.why : NULL;
}

static void service_start_announcer(struct sentinel_service *s, const struct sentinel_spec *spec,
				    const json_t *memory)
{
	const struct announcer_env env = { s->env.loop, s->env.topology, service_on_event, s };
	s->announcer = announcer_new(&env, spec, memory);
	service_read_password(s);
	if (s->lacks_password) service_drop_clients(s);
}

void sentinel_service_configure(struct sentinel_service *s, const struct sentinel_spec *spec)
{
	if (sentinel_spec_equal(spec, s->announcer->spec)) return;
	json_t *memory = announcer_memory(s->announcer);
	announcer_free(&s->announcer);
	service_start_announcer(s, spec, memory);
	json_decref(memory);
}

struct sentinel_service *sentinel_service_new(const struct sentinel_env *env,
					      const struct sentinel_spec *spec,
					      const json_t *memory)
{
	struct sentinel_service *s = xcalloc(1, sizeof(*s));
	s->env = *env;
	s->figures = (struct sentinel_figures){ .started_us = clock_now_us(), .port = env->port };
	LIST_INIT(&s->clients);
	service_start_announcer(s, spec, memory);
	io_timer_init(&s->second, env->loop, service_on_second, s);
	io_timer_set(&s->second, SECOND_US);
	return s;
}

void sentinel_service_free(struct sentinel_service **s)
{
	if (*s == NULL) return;
	service_drop_clients(*s);
	io_timer_stop(&(*s)->second);
	announcer_free(&(*s)->announcer);
	parser_fini(&(*s)->parser);
	free(*s);
	*s = NULL;
}

/* --- a takeover ---------------------------------------------------------------------------- */

json_t *sentinel_service_memory(const struct sentinel_service *s)
{
	return announcer_memory(s->announcer);
}

/* NULL: it has to connect again, as every client with TLS does. */
static struct moved_client *client_pack(struct sentinel_client *c)
{
	struct scratch bytes = { 0 };
	struct moved_client *m = NULL;
	if (io_is_filtered(io_watch_fd(&c->watch)) || !client_transmit(c) || c->out.n > 0 ||
	    c->state.session.silent > 0)
		return NULL;
	const uint8_t command_count = subscriptions_put_commands(&c->state.subscriptions, &bytes);
	scratch_puts(&bytes, scratch_slice(&c->in));
	if (bytes.n <= MOVED_BYTES_MAX) {
		m = xcalloc(1, sizeof(*m) + bytes.n);
		m->is_of_sentinel = true;
		m->session = c->state.session;
		m->session.silent = command_count;
		m->n = (uint32_t)bytes.n;
		if (bytes.n > 0) memcpy(m->bytes, bytes.p, bytes.n);
		c->state.session.names = NULL;
	}
	scratch_fini(&bytes);
	return m;
}

struct moved_client *sentinel_service_take_client(struct sentinel_service *s)
{
	struct sentinel_client *c = NULL, *next = NULL;
	LIST_FOREACH_SAFE (c, &s->clients, link, next) {
		struct moved_client *m = client_pack(c);
		if (m == NULL) {
			client_drop(c);
			continue;
		}
		m->fd = client_release(c);
		return m;
	}
	return NULL;
}

void sentinel_service_adopt(struct sentinel_service *s, struct moved_client *m)
{
	struct sentinel_client *c = client_add(s, m->fd);
	c->state.session = m->session;
	scratch_put(&c->in, m->bytes, m->n);
	c->has_requests = m->n > 0;
	free(m->user);
	free(m);
	client_answer(c);
	client_begin(c);
}

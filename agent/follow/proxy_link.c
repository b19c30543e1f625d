#include "agent/follow/proxy_link.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/clock.h"
#include "common/base/path_error.h"
#include "common/net/ctlmsg.h"
#include "common/net/net.h"

enum { BACKOFF_MIN_MS = 50, BACKOFF_MAX_MS = 2000, WHY_MAX = 256 };
/* The frame of a request but for method and params, with the largest id. */
#define FRAME "{\"id\":18446744073709551615,\"method\":\"\",\"params\":}\n"

enum link_state {
	LINK_WAITING, /* no connection; `retry` is armed unless retired */
	LINK_HELLO,   /* connected, not yet known                       */
	LINK_UP,
};

struct link_call {
	uint64_t id;
	uint64_t due_us;
	char method[32];
	proxy_link_fn fn; /* or NULL */
};

struct proxy_link {
	struct io_loop *loop;
	char *path;
	bool is_denied;
	uint64_t answer_us;
	struct proxy_link_events events;
	enum link_state state;
	bool retired;
	struct ctlconn conn; /* closed exactly when LINK_WAITING */
	struct io_timer retry, watchdog;
	uint32_t backoff_ms;
	dev_t dev; /* with ino: the file that was dialled last; 0: none */
	ino_t ino;
	int pid; /* of the process behind it; 0: not known */
	uint64_t connected_us, heard_us;
	uint64_t line_us; /* since when a line is incomplete; 0: none is */
	uint64_t next_id;
	/* In flight; answered in order, so the oldest is also the soonest due. */
	struct link_call calls[PROXY_LINK_CALLS_MAX];
	unsigned oldest, call_count;
};

/* --- going down ---------------------------------------------------------------------------- */

static void link_hang_up(struct proxy_link *l)
{
	ctlconn_close(&l->conn);
	l->state = LINK_WAITING;
	l->line_us = 0;
	io_timer_stop(&l->watchdog);
	l->call_count = 0;
}

/* A connection that lasted is worth an early new one; one that fails over and over is not, wherever
 * in its life it fails. */
static void link_fail(struct proxy_link *l, const char *why)
{
	uint64_t lasted_us = l->state == LINK_UP ? clock_now_us() - l->connected_us : 0;
	link_hang_up(l);
	if (lasted_us >= BACKOFF_MAX_MS * 1000ULL || !l->backoff_ms) l->backoff_ms = BACKOFF_MIN_MS;
	else if ((l->backoff_ms *= 2) > BACKOFF_MAX_MS) l->backoff_ms = BACKOFF_MAX_MS;
	if (!l->retired) io_timer_set(&l->retry, l->backoff_ms * 1000ULL);
	l->events.on_down(l->events.ctx, why);
}

/* --- time ---------------------------------------------------------------------------------- */

/* NULL: nothing is in flight. */
static const struct link_call *link_oldest(const struct proxy_link *l)
{
	return l->call_count ? &l->calls[l->oldest] : NULL;
}

static void link_arm(struct proxy_link *l)
{
	const struct link_call *oldest = link_oldest(l);
	uint64_t now = clock_now_us();
	uint64_t due = oldest ? oldest->due_us : l->heard_us + l->answer_us;
	if (l->line_us && l->line_us + l->answer_us < due) due = l->line_us + l->answer_us;
	io_timer_set(&l->watchdog, due > now ? due - now : 0);
}

static void link_greet(struct proxy_link *l);

static void link_on_watchdog(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct proxy_link *l = owner;
	const struct link_call *oldest = link_oldest(l);
	uint64_t now = clock_now_us();
	char why[WHY_MAX];
	if (oldest && oldest->due_us <= now) {
		snprintf(why, sizeof(why), "no answer to \"%s\" within %llu ms", oldest->method,
			 (unsigned long long)l->answer_us / 1000);
		link_fail(l, why);
	} else if (l->line_us && l->line_us + l->answer_us <= now) {
		link_fail(l, "a line was not completed in time");
	} else if (!oldest && l->heard_us + l->answer_us <= now) {
		link_greet(l);
	} else {
		link_arm(l);
	}
}

/* --- asking -------------------------------------------------------------------------------- */

size_t proxy_link_params_max(const char *method)
{
	return CTLMSG_LINE_MAX - (sizeof(FRAME) - 1) - strlen(method);
}

static bool link_send(struct proxy_link *l, const char *method, struct slice params,
		      proxy_link_fn fn)
{
	if (l->call_count >= PROXY_LINK_CALLS_MAX || params.n > proxy_link_params_max(method))
		return false;
	struct link_call *c = &l->calls[(l->oldest + l->call_count++) % PROXY_LINK_CALLS_MAX];
	c->id = ++l->next_id;
	c->due_us = clock_now_us() + l->answer_us;
	c->fn = fn;
	snprintf(c->method, sizeof(c->method), "%s", method);
	char head[sizeof(FRAME) + sizeof(c->method)];
	int n = snprintf(head, sizeof(head),
			 "{\"id\":%llu,\"method\":\"%s\",\"params\":", (unsigned long long)c->id,
			 c->method);
	ctlconn_send(&l->conn, (struct slice){ head, (size_t)n });
	ctlconn_send(&l->conn, params);
	ctlconn_send(&l->conn, SLICE("}\n"));
	link_arm(l);
	return true;
}

/* Also when there is nothing to ask, to hear that it lives. */
static void link_greet(struct proxy_link *l)
{
	struct scratch params = { 0 };
	json_t *doc = json_pack("{s:o}", "protocol", ctlmsg_protocol());
	if (!doc) abort();
	ctlmsg_put(doc, &params);
	params.n--; /* the newline */
	link_send(l, "hello", scratch_slice(&params), NULL);
	json_decref(doc);
	scratch_fini(&params);
}

bool proxy_link_call(struct proxy_link *l, const char *method, struct slice params,
		     proxy_link_fn fn)
{
	return l->state == LINK_UP && link_send(l, method, params, fn);
}

/* --- hearing ------------------------------------------------------------------------------- */

static const char *link_text(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));
	return text ? text : "";
}

/* For what concerns the connection and not one call. */
static void link_fail_with(struct proxy_link *l, const char *what, const json_t *error)
{
	char why[WHY_MAX];
	snprintf(why, sizeof(why), "%s%s: %s", what, link_text(error, "code"),
		 link_text(error, "message"));
	link_fail(l, why);
}

static void link_on_hello(struct proxy_link *l, const json_t *result, const json_t *error)
{
	if (error) {
		link_fail_with(l, "hello: ", error);
	} else {
		l->state = LINK_UP;
		l->events.on_up(l->events.ctx, result);
	}
}

/* The call that this answers must be the oldest. */
static bool link_take_call(struct proxy_link *l, const json_t *id, proxy_link_fn *fn_out)
{
	const struct link_call *oldest = link_oldest(l);
	if (!oldest || !json_is_integer(id) || oldest->id != (uint64_t)json_integer_value(id))
		return false;
	*fn_out = oldest->fn;
	l->oldest = (l->oldest + 1) % PROXY_LINK_CALLS_MAX;
	l->call_count--;
	return true;
}

static void link_on_answer(struct proxy_link *l, const json_t *message)
{
	const json_t *id = json_object_get(message, "id");
	const json_t *result = json_object_get(message, "result");
	const json_t *error = json_object_get(message, "error");
	if (!json_is_object(result ? result : error) || (result && error)) {
		link_fail(l, "garbage: neither an event nor an answer");
		return;
	}
	if (error && (!id || json_is_null(id))) {
		link_fail_with(l, "", error);
		return;
	}
	proxy_link_fn fn;
	if (!link_take_call(l, id, &fn)) {
		link_fail(l, "garbage: an answer to nothing that was asked");
		return;
	}
	if (l->state == LINK_HELLO) {
		link_on_hello(l, result, error);
	} else if (fn) {
		struct proxy_link_fault fault = { link_text(error, "code"),
						  link_text(error, "message"),
						  link_text(error, "where") };
		fn(l->events.ctx, result, error ? &fault : NULL);
	}
}

static void link_on_line(struct proxy_link *l, struct slice line)
{
	json_error_t e;
	char why[WHY_MAX];
	json_t *message = json_loadb(line.p, line.n, JSON_REJECT_DUPLICATES, &e);
	if (!json_is_object(message)) {
		snprintf(why, sizeof(why), "garbage: %s", message ? "not an object" : e.text);
		link_fail(l, why);
	} else if (json_is_string(json_object_get(message, "event"))) {
		/* Before hello we subscribed to nothing. */
		if (l->state == LINK_UP)
			l->events.on_event(l->events.ctx, link_text(message, "event"), message);
	} else {
		link_on_answer(l, message);
	}
	json_decref(message);
}

static void link_on_input(void *ctx)
{
	struct proxy_link *l = ctx;
	struct slice line;
	l->heard_us = clock_now_us();
	while (ctlconn_take_line(&l->conn, &line)) {
		l->line_us = 0;
		link_on_line(l, line);
	}
	if (l->state == LINK_WAITING) return;
	size_t left = ctlconn_untaken(&l->conn);
	if (left >= CTLMSG_LINE_MAX) {
		link_fail(l, "garbage: a line is too long");
		return;
	}
	if (left && !l->line_us) l->line_us = l->heard_us;
	link_arm(l);
}

static void link_on_end(void *ctx, int why)
{
	link_fail(ctx, why ? strerror(why) : "closed by the proxy");
}

/* --- dialling ------------------------------------------------------------------------------ */

/* false: no socket is there; errno says why. */
static bool link_stat(const struct proxy_link *l, struct stat *st)
{
	if (lstat(l->path, st) != 0) return false;
	if (S_ISSOCK(st->st_mode)) return true;
	errno = ENOTSOCK;
	return false;
}

static bool link_peer_may(const struct proxy_link *l, int fd, int *pid_out, char *why, size_t size)
{
	struct ucred peer;
	bool may = peer_is_genuine(fd, l->path, &peer);
	*pid_out = peer.pid;
	if (!may) snprintf(why, size, "the socket belongs to user %u", (unsigned)peer.uid);
	return may;
}

/* A connected descriptor, or -1 and why. */
static int link_dial(struct proxy_link *l, char *why, size_t size)
{
	struct net_addr to;
	struct stat before, after;
	int fd;
	l->dev = 0, l->ino = 0;
	l->is_denied = false;
	if (!net_addr_unix(l->path, &to)) {
		snprintf(why, size, "the path is too long for a unix socket");
		return -1;
	}
	if (!link_stat(l, &before) || net_connect_nonblocking(&to, &fd) != ERR_NONE) {
		l->is_denied = errno == EACCES;
		snprintf(why, size, "connect: %s", control_path_error(l->path, errno));
		return -1;
	}
	l->dev = before.st_dev, l->ino = before.st_ino;
	/* The connection must be known to be to this file, or a replacement goes unseen. */
	if (!link_stat(l, &after) || after.st_ino != before.st_ino || after.st_dev != before.st_dev)
		snprintf(why, size, "the socket was replaced");
	else if (link_peer_may(l, fd, &l->pid, why, size)) return fd;
	io_close(fd);
	return -1;
}

static void link_on_retry(int unused, short what, void *owner)
{
	static const struct ctlconn_events events = { link_on_input, NULL, link_on_end };
	(void)unused, (void)what;
	struct proxy_link *l = owner;
	char why[WHY_MAX];
	int fd = link_dial(l, why, sizeof(why));
	if (fd < 0) {
		link_fail(l, why);
		return;
	}
	ctlconn_open(&l->conn, l->loop, fd, &events, l);
	l->state = LINK_HELLO;
	l->connected_us = l->heard_us = clock_now_us();
	link_greet(l);
}

void proxy_link_kick(struct proxy_link *l)
{
	struct stat st;
	if (l->state != LINK_WAITING || l->retired || !link_stat(l, &st)) return;
	if (st.st_dev == l->dev && st.st_ino == l->ino) return;
	l->backoff_ms = 0;
	io_timer_set(&l->retry, 0);
}

bool proxy_link_replaced(const struct proxy_link *l)
{
	struct stat st;
	return l->state != LINK_WAITING && link_stat(l, &st) &&
	       (st.st_dev != l->dev || st.st_ino != l->ino);
}

void proxy_link_retire(struct proxy_link *l)
{
	l->retired = true;
	if (l->state == LINK_WAITING) io_timer_stop(&l->retry);
}

/* --- life ---------------------------------------------------------------------------------- */

struct proxy_link *proxy_link_new(struct io_loop *loop, const char *path, uint32_t answer_ms,
				  const struct proxy_link_events *events)
{
	struct proxy_link *l = calloc(1, sizeof(*l));
	if (!l || !(l->path = strdup(path))) abort();
	l->loop = loop;
	l->conn.fd = -1;
	l->answer_us = answer_ms * 1000ULL;
	l->events = *events;
	io_timer_init(&l->retry, loop, link_on_retry, l);
	io_timer_init(&l->watchdog, loop, link_on_watchdog, l);
	io_timer_set(&l->retry, 0);
	return l;
}

bool proxy_link_is_denied(const struct proxy_link *l)
{
	return l->is_denied;
}

int proxy_link_pid(const struct proxy_link *l)
{
	return l->pid;
}

bool proxy_link_up(const struct proxy_link *l)
{
	return l->state == LINK_UP;
}

void proxy_link_free(struct proxy_link **l)
{
	if (!*l) return;
	link_hang_up(*l);
	io_timer_stop(&(*l)->retry);
	free((*l)->path);
	free(*l);
	*l = NULL;
}

#include "proxy/process/control/socket.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/model/config.h"
#include "common/base/daemon.h"
#include "common/base/log.h"
#include "common/net/net.h"
#include "common/net/ctlmsg.h"

enum control_conn_state {
	CONN_OPEN,
	CONN_FLUSH,  /* not read any more; closed when its output is written */
	CONN_DOOMED, /* closed; its memory goes when `timer` fires, at once  */
};

enum { ACCEPT_AGAIN_US = 1000000 };

struct control_conn {
	struct control *control;
	struct ctlconn conn;
	struct io_timer timer; /* a line must end by then, or the output be written  */
	enum control_conn_state state;
	bool line_begun; /* `timer` runs for it */
	bool spoke;	 /* has sent a whole line: not to give way to others */
	unsigned topics; /* enum control_topic, subscribed to */
	TAILQ_ENTRY(control_conn) link;
};

struct control {
	struct io_loop *loop;
	const struct control_ops *ops;
	void *ctx;
	struct listen_spec listen; /* owns host; text is the same pointer */
	gid_t group;		   /* whose members may connect; PEER_NO_GROUP: there is none */
	struct lock_file lock;
	bool files_gone; /* and could not be made again: it was logged */
	int fd;		 /* listens; -1: not yet */
	struct io_watch watch;
	struct io_timer again; /* accept again after an error */
	TAILQ_HEAD(, control_conn) conns;
	unsigned conn_count; /* without those that are doomed */
	uint32_t line_timeout_ms;
};

/* --- methods ------------------------------------------------------------------------------- */

#define OP(field) offsetof(struct control_ops, field)
enum { NO_OP = -1 };

static const struct control_method {
	const char *name;
	int op;		 /* offset of the control_fn, or NO_OP */
	unsigned topics; /* that a successful call subscribes to */
} methods[] = {
	{ "hello", OP(hello), 0 },
	{ "topology.apply", OP(topology_apply), CONTROL_TOPOLOGY },
	{ "topology.change", OP(topology_change), CONTROL_TOPOLOGY },
	{ "topology.show", OP(topology_show), 0 },
	{ "lease.renew", OP(lease_renew), 0 },
	{ "agent.state", OP(agent_state), 0 },
	{ "server.verdict", OP(server_verdict), 0 },
	{ "health.subscribe", NO_OP, CONTROL_HEALTH },
	{ "pool.show", OP(pool_show), 0 },
	{ "server.show", OP(server_show), 0 },
	{ "route.trace", OP(route_trace), 0 },
	{ "client.trace", OP(client_trace), 0 },
	{ "stats.show", OP(stats_show), 0 },
	{ "slow", OP(slow), 0 },
	{ "hot", OP(hot), 0 },
	{ "usage", OP(usage), 0 },
	{ "faults", OP(faults), 0 },
	{ "history", OP(history), 0 },
	{ "log.set", OP(log_set), 0 },
	{ "drain", OP(drain), 0 },
	{ "shutdown", OP(shutdown), 0 },
	{ "takeover", OP(takeover), 0 },
	{ "subscribe", NO_OP, CONTROL_TOPOLOGY },
};

static const struct control_method *control_method(const char *name)
{
	for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
		if (strcmp(methods[i].name, name) == 0) return &methods[i];
	return NULL;
}

/* The answer to one request; *topics_out: what it subscribes the caller to. */
static json_t *control_answer(struct control *c, const struct ctlmsg *m, unsigned *topics_out)
{
	const struct control_method *method = control_method(m->method);
	struct err_at at = { "", "" };
	json_t *result = NULL;
	control_fn fn = NULL;
	if (method && method->op != NO_OP)
		fn = *(const control_fn *)(const void *)((const char *)c->ops + method->op);
	if (!method || (method->op != NO_OP && !fn)) {
		snprintf(at.where, sizeof(at.where), "$.method");
		snprintf(at.why, sizeof(at.why), "no such method");
		return ctlmsg_error(m->id, "NO_METHOD", &at);
	}
	enum err e = fn ? fn(c->ctx, m->params, &result, &at) : ERR_NONE;
	if (e != ERR_NONE) {
		json_decref(result);
		if (!at.why[0]) snprintf(at.why, sizeof(at.why), "%s", err_text(e));
		return ctlmsg_error(m->id, ctlmsg_code(e), &at);
	}
	*topics_out = method->topics;
	if (method->topics == CONTROL_HEALTH &&
	    json_is_true(json_object_get(m->params, "troubled")))
		*topics_out = CONTROL_TROUBLE;
	return ctlmsg_result(m->id, result);
}

/* --- connections --------------------------------------------------------------------------- */

static void control_conn_free(struct control_conn *c)
{
	TAILQ_REMOVE(&c->control->conns, c, link);
	io_timer_stop(&c->timer);
	ctlconn_close(&c->conn);
	free(c);
}

/* Any time, also while the connection's own callbacks run: its memory goes after this turn. */
static void control_conn_doom(struct control_conn *c)
{
	if (c->state == CONN_DOOMED) return;
	c->state = CONN_DOOMED;
	c->control->conn_count--;
	ctlconn_close(&c->conn);
	io_timer_set(&c->timer, 0);
}

static void control_conn_timer(struct control_conn *c)
{
	io_timer_set(&c->timer, c->control->line_timeout_ms * 1000ull);
}

/* Close once what was said so far is written. */
static void control_conn_finish(struct control_conn *c)
{
	if (c->state != CONN_OPEN) return;
	c->state = CONN_FLUSH;
	ctlconn_pause(&c->conn, true);
	control_conn_timer(c);
	if (ctlconn_unsent(&c->conn) == 0) control_conn_doom(c);
}

/* For what is wrong before there is a request to answer. */
static void control_conn_refuse(struct control_conn *c, const char *code, const char *why)
{
	struct err_at at = { "", "" };
	snprintf(at.why, sizeof(at.why), "%s", why);
	json_t *message = ctlmsg_error(NULL, code, &at);
	ctlconn_send_message(&c->conn, message);
	json_decref(message);
	control_conn_finish(c);
}

static void control_conn_line(struct control_conn *c, struct slice line)
{
	struct ctlmsg m;
	struct err_at at = { "", "" };
	json_t *answer;
	unsigned topics = 0;
	if (ctlmsg_parse(line, &m, &at) == ERR_NONE)
		answer = control_answer(c->control, &m, &topics);
	else answer = ctlmsg_error(m.id, "PARSE", &at);
	ctlconn_send_message(&c->conn, answer);
	c->topics |= topics;
	json_decref(answer);
	ctlmsg_fini(&m);
}

static bool control_conn_may_read(const struct control_conn *c)
{
	return c->state == CONN_OPEN && ctlconn_unsent(&c->conn) <= CONTROL_OUTPUT_PAUSE_BYTES;
}

static void control_conn_watch_line(struct control_conn *c, bool begun)
{
	if (begun && !c->line_begun) control_conn_timer(c);
	else if (!begun && c->line_begun) io_timer_stop(&c->timer);
	c->line_begun = begun;
}

static bool is_blank(struct slice line)
{
	for (size_t i = 0; i < line.n; i++)
		if (!isspace((unsigned char)line.p[i])) return false;
	return true;
}

static void control_conn_on_input(void *ctx)
{
	struct control_conn *c = ctx;
	struct slice line;
	while (control_conn_may_read(c) && ctlconn_take_line(&c->conn, &line)) {
		control_conn_watch_line(c, false);
		c->spoke = true;
		if (!is_blank(line)) control_conn_line(c, line);
	}
	if (c->state != CONN_OPEN) return;
	if (!control_conn_may_read(c)) {
		ctlconn_pause(&c->conn, true); /* on_sent goes on */
		control_conn_watch_line(c, false);
		return;
	}
	if (ctlconn_untaken(&c->conn) >= CTLMSG_LINE_MAX) {
		control_conn_refuse(c, "TOO_LONG", "the line is too long");
		return;
	}
	control_conn_watch_line(c, ctlconn_untaken(&c->conn) > 0);
}

static void control_conn_on_sent(void *ctx)
{
	struct control_conn *c = ctx;
	if (c->state == CONN_FLUSH) control_conn_doom(c);
	if (c->state != CONN_OPEN || !c->conn.paused) return;
	ctlconn_pause(&c->conn, false);
	control_conn_on_input(c);
}

static void control_conn_on_end(void *ctx, int why)
{
	struct control_conn *c = ctx;
	/* `echo ... | socat` closes its end first and still wants its answers. */
	if (why == 0) control_conn_finish(c);
	else control_conn_doom(c);
}

static void control_conn_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct control_conn *c = owner;
	switch (c->state) {
	case CONN_OPEN: control_conn_refuse(c, "TIMEOUT", "the line did not end in time"); break;
	case CONN_FLUSH: control_conn_doom(c); break;
	case CONN_DOOMED: control_conn_free(c); break;
	}
}

/* --- accepting ----------------------------------------------------------------------------- */

/* Refuse before anything is allocated for it; the message is a courtesy. */
static void control_turn_away(int fd, const char *code, const char *why)
{
	char text[160];
	int n =
	    snprintf(text, sizeof(text),
		     "{\"id\":null,\"error\":{\"code\":\"%s\",\"message\":\"%s\"}}\n", code, why);
	struct iovec iov = { text, (size_t)n };
	ssize_t sent = io_writev(fd, &iov, 1);
	(void)sent;
	io_close(fd);
}

static bool control_peer_may(const struct control *control, int fd)
{
	struct ucred peer;
	if (peer_may_command(fd, control->group, &peer)) return true;
	log_warn("refused process %d of user %u", (int)peer.pid, (unsigned)peer.uid);
	return false;
}

/* The oldest connection that never said anything gives way to a new one: whoever fills the table
 * and is silent must not keep the agent out. false: there is none. */
static bool control_make_room(struct control *control)
{
	struct control_conn *c;
	if (control->conn_count < CONTROL_CONNECTIONS) return true;
	TAILQ_FOREACH (c, &control->conns, link) {
		if (c->spoke || c->state != CONN_OPEN) continue;
		control_conn_doom(c);
		return true;
	}
	return false;
}

static void control_take(struct control *control, int fd)
{
	static const struct ctlconn_events events = { control_conn_on_input, control_conn_on_sent,
						      control_conn_on_end };
	if (!control_peer_may(control, fd)) {
		control_turn_away(fd, "FORBIDDEN", "not your proxy");
		return;
	}
	if (!control_make_room(control)) {
		control_turn_away(fd, "BUSY", "too many connections");
		return;
	}
	struct control_conn *c = xcalloc(1, sizeof(*c));
	c->control = control;
	io_timer_init(&c->timer, control->loop, control_conn_on_timer, c);
	ctlconn_open(&c->conn, control->loop, fd, &events, c);
	TAILQ_INSERT_TAIL(&control->conns, c, link);
	control->conn_count++;
}

static void control_on_accept(int fd, short what, void *owner)
{
	(void)what;
	struct control *c = owner;
	int conn = io_accept(fd);
	if (conn >= 0) {
		control_take(c, conn);
	} else if (errno != EAGAIN && errno != ECONNABORTED && errno != EINTR) {
		/* Out of descriptors, most likely: the socket stays readable, so do not ask again
		 * at once. */
		log_warn("accept: %s", strerror(errno));
		io_watch_set(&c->watch, IO_NONE);
		io_timer_set(&c->again, ACCEPT_AGAIN_US);
	}
}

static void control_on_again(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct control *c = owner;
	io_watch_set(&c->watch, IO_READ);
}

void control_broadcast(struct control *control, enum control_topic topic, const json_t *event)
{
	struct control_conn *c;
	struct scratch text = { 0 };
	ctlmsg_put(event, &text);
	TAILQ_FOREACH (c, &control->conns, link) {
		if (!(c->topics & topic) || c->state != CONN_OPEN) continue;
		if (ctlconn_unsent(&c->conn) + text.n > CONTROL_OUTPUT_MAX_BYTES) {
			log_warn("closed a subscriber that does not read");
			control_conn_doom(c);
			continue;
		}
		ctlconn_send(&c->conn, scratch_slice(&text));
	}
	scratch_fini(&text);
}

bool control_has_subscribers(const struct control *control, enum control_topic topic)
{
	const struct control_conn *c;
	TAILQ_FOREACH (c, &control->conns, link)
		if (c->topics & topic) return true;
	return false;
}

/* --- life ---------------------------------------------------------------------------------- */

void control_set_accepting(struct control *c, bool accepts)
{
	io_watch_set(&c->watch, accepts ? IO_READ : IO_NONE);
}

void control_line_timeout(struct control *c, uint32_t ms)
{
	c->line_timeout_ms = ms;
}

/* "/run/twinring/a.sock" is locked by "/run/twinring/a.lock". */
static enum err control_lock(const char *path, gid_t group, struct lock_file *out,
			     struct err_at *where_out)
{
	size_t n = strlen(path);
	struct scratch name = { 0 };
	if (n > 5 && strcmp(path + n - 5, ".sock") == 0) n -= 5;
	scratch_put(&name, path, n);
	scratch_put(&name, ".lock", sizeof(".lock"));
	enum err e = lock_file_take(name.p, out, where_out);
	if (e == ERR_NONE) {
		e = lock_file_write_pid(out, where_out);
		if (e != ERR_NONE) lock_file_release(out);
	}
	/* An agent looks who holds it. */
	if (e == ERR_NONE && group != PEER_NO_GROUP &&
	    (fchown(out->fd, (uid_t)-1, group) != 0 || fchmod(out->fd, 0640) != 0)) {
		snprintf(where_out->where, sizeof(where_out->where), "%.150s", name.p);
		snprintf(where_out->why, sizeof(where_out->why), "chown: %s%s", strerror(errno),
			 errno == EPERM ? ": the proxy's user must be a member of control_group"
					: "");
		lock_file_release(out);
		e = ERR_IO;
	}
	scratch_fini(&name);
	return e;
}

static void control_unlisten(struct control *c)
{
	if (c->fd < 0) return;
	io_timer_stop(&c->again);
	io_watch_stop(&c->watch);
	io_close(c->fd);
	c->fd = -1;
}

static enum err control_listen(struct control *c, struct err_at *where_out)
{
	int fd;
	enum err e = net_listen(&c->listen, CONTROL_CONNECTIONS, false, &fd, where_out);
	if (e != ERR_NONE) return e;
	control_unlisten(c);
	c->fd = fd;
	io_watch_init(&c->watch, c->loop, fd, control_on_accept, c);
	io_watch_set(&c->watch, IO_READ);
	return ERR_NONE;
}

/* Not so when another process listens there: it has the lock, too. */
static bool control_socket_is_gone(const struct control *c)
{
	struct stat st;
	if (c->fd < 0) return true; /* after control_leave() */
	return stat(c->listen.host, &st) != 0 && errno == ENOENT;
}

static enum err control_make_files(struct control *c, struct err_at *where_out)
{
	struct lock_file lock;
	if (!lock_file_is_there(&c->lock)) {
		enum err e = control_lock(c->listen.host, c->group, &lock, where_out);
		if (e != ERR_NONE) return e;
		lock_file_release(&c->lock);
		c->lock = lock;
	}
	return control_socket_is_gone(c) ? control_listen(c, where_out) : ERR_NONE;
}

bool control_restore_files(struct control *c)
{
	struct err_at at = { 0 };
	if (lock_file_is_there(&c->lock) && !control_socket_is_gone(c)) return false;
	if (control_make_files(c, &at) == ERR_NONE) {
		log_warn("the control socket or its lock was deleted, and has been recreated");
		c->files_gone = false;
		return true;
	}
	if (!c->files_gone)
		log_error(
		    "our control socket or its lock was deleted, and cannot be recreated: %s: %s",
		    at.where, at.why);
	c->files_gone = true;
	return false;
}

void control_leave(struct control *c)
{
	net_unlisten(c->fd, &c->listen);
	control_unlisten(c);
	lock_file_release(&c->lock);
}

static enum err control_find_group(struct control *c, const char *name, struct err_at *where_out)
{
	const struct group *g = getgrnam(name);
	if (!g) {
		snprintf(where_out->where, sizeof(where_out->where), "control_group");
		snprintf(where_out->why, sizeof(where_out->why),
			 "there is no group '%.100s': make it with groupadd, or name another",
			 name);
		return ERR_INVALID;
	}
	c->group = g->gr_gid;
	c->listen.gid = g->gr_gid;
	c->listen.mode = 0660;
	return ERR_NONE;
}

enum err control_new(struct io_loop *l, const char *path, const char *group,
		     const struct control_ops *ops, void *ctx, struct control **control_out,
		     struct err_at *where_out)
{
	struct control *c = xcalloc(1, sizeof(*c));
	c->loop = l;
	c->fd = -1;
	c->ops = ops;
	c->ctx = ctx;
	c->lock = LOCK_FILE_NONE;
	control_line_timeout(c, CTLMSG_LINE_TIMEOUT_MS);
	TAILQ_INIT(&c->conns);
	io_timer_init(&c->again, l, control_on_again, c);
	c->listen = (struct listen_spec){ .host = strdup(path), .mode = 0600 };
	if (!c->listen.host) abort();
	c->listen.text = c->listen.host;
	c->group = PEER_NO_GROUP;
	enum err e = group ? control_find_group(c, group, where_out) : ERR_NONE;
	if (e == ERR_NONE) e = control_lock(path, c->group, &c->lock, where_out);
	if (e == ERR_NONE) e = control_listen(c, where_out);
	if (e != ERR_NONE) control_free(&c);
	else *control_out = c;
	return e;
}

void control_free(struct control **c)
{
	struct control_conn *conn;
	if (!*c) return;
	while ((conn = TAILQ_FIRST(&(*c)->conns))) {
		/* The answer to "shutdown" should still arrive. */
		if (conn->state != CONN_DOOMED) ctlconn_flush(&conn->conn);
		control_conn_free(conn);
	}
	if ((*c)->fd >= 0) net_unlisten((*c)->fd, &(*c)->listen);
	control_unlisten(*c);
	lock_file_release(&(*c)->lock);
	free((*c)->listen.host);
	free(*c);
	*c = NULL;
}

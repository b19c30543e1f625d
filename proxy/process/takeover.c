/* takeover.c - start a new process that takes over our sockets and clients.
 *
 * SIGUSR2, or the method "takeover" of the control socket, starts the program that is on the disk
 * now, with the same arguments. The new process gets our listening sockets and the path of the
 * control socket. We go on serving until it is ready. Then it accepts new clients, and we pass ours
 * to it, each when all its requests are answered. When no client is left, we exit. If the new
 * process exits before it is ready, we go on as before. SIGTERM to the old process ends both.
 *
 * The two talk over a channel: io_channel_send(). A message is a JSON object, a NUL, and the bytes
 * of a client's next request, as far as they have come:
 *	old: {"socket": ADDRESS} with a descriptor, for each; {"primary_of": ...} for each
 *	     server with replicas; {"sentinel_at": ADDRESS, ...} for each Sentinel listener;
 *	     {"begin": true}
 *	new: {"ready": PID}
 *	old: {"client": ADDRESS, ...} with a descriptor, for each; or {"stop": true}
 *	old, first and last: {"notes": true} with a file of spool/pending_record.h, if it has notes
 *	old, before a client: {"scripts": true} with a file of shared/scripts.h, if changed
 *	old, at any time after "begin": {"reload": true}
 * The channel lasts as long as the old process.
 */
#include "proxy/process/takeover.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/net/net.h"
#include "proxy/process/lease.h"
#include "proxy/process/life.h"
#include "proxy/process/missed_changes.h"
#include "proxy/process/publish.h"
#include "proxy/process/reload.h"
#include "proxy/process/saved_topology.h"
#include "proxy/sentinel/service.h"
#include "proxy/shared/scripts.h"
#include "proxy/shared/write_stamps.h"
#include "proxy/snapshot/clusters.h"
#include "proxy/snapshot/searches.h"
#include "proxy/worker/handover.h"
#include "proxy/worker/login.h"

enum {
	CHILD_FD = 3, /* where the new process finds its end of the channel */
	SEND_TIMEOUT_S = 5,
	BEGIN_TIMEOUT_S = 10,
	AGENT_WAIT_US = 5000000,
	PER_TURN = 64, /* messages read in one turn */
	MESSAGE_MAX = MOVED_BYTES_MAX + 8192,
};

#define TAKEOVER_ENV "TWINRING_TAKEOVER"

struct takeover {
	int fd; /* our end of the channel */
	struct io_watch watch;
	bool leaving;		  /* old: clients go over                     */
	bool lost;		  /* old: ... or would, but nobody takes them */
	uint64_t scripts_version; /* old: of the scripts that were sent last */
	void (*alone)(void *ctx); /* new: the old process has ended */
	void *ctx;
	void (*stop)(struct proxy *p); /* new: the old process was told to stop */
};

extern char **environ;

/* --- messages ------------------------------------------------------------------------------ */

/* Takes `head`. */
static bool takeover_send(int channel, json_t *head, struct slice bytes, int fd)
{
	struct scratch text = { 0 };
	json_text_write(head, JSON_COMPACT, &text);
	scratch_put(&text, "", 1);
	scratch_puts(&text, bytes);
	ssize_t sent;
	do sent = io_channel_send(channel, text.p, text.n, fd);
	while (sent < 0 && errno == EINTR);
	json_decref(head);
	scratch_fini(&text);
	return sent >= 0;
}

/* NULL: *gone_out says whether the other process has ended; if not, there is no message. The bytes
 * behind the object lie in `room`. */
static json_t *takeover_receive(int channel, bool wait, char room[MESSAGE_MAX],
				struct slice *bytes_out, int *fd_out, bool *gone_out)
{
	ssize_t n = io_channel_receive(channel, room, MESSAGE_MAX, fd_out, wait);
	*gone_out = n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
	if (n <= 0) return NULL;
	const char *end = memchr(room, 0, (size_t)n);
	size_t head = end ? (size_t)(end - room) : (size_t)n;
	*bytes_out = (struct slice){ room + head + 1, end ? (size_t)n - head - 1 : 0 };
	json_t *doc = json_loadb(room, head, 0, NULL);
	if (!doc) *gone_out = true; /* not one of ours */
	return doc;
}

static void takeover_free(struct proxy *p)
{
	stamp_end_write(STAMP_OF_ALL);
	io_watch_stop(&p->takeover->watch);
	io_close(p->takeover->fd);
	free(p->takeover);
	p->takeover = NULL;
	p->is_handing_over = p->is_reload_due = false;
}

static void takeover_watch(struct proxy *p, int fd, io_fn fn)
{
	/* Neither process sees the writes of the other, so local caches rest until one is alone. */
	stamp_begin_write(STAMP_OF_ALL);
	struct takeover *t = p->takeover = xcalloc(1, sizeof(*t));
	t->fd = fd;
	io_watch_init(&t->watch, &p->loop, fd, fn, p);
	io_watch_set(&t->watch, IO_READ);
}

/* --- the old process ----------------------------------------------------------------------- */

/* Ours, but for what names this process: systemd's watchdog, and a channel that we came by. */
static char **takeover_environment(char *channel, char *state, char *nodes)
{
	size_t count = 0, kept = 0;
	while (environ[count]) count++;
	char **out = xcalloc(count + 4, sizeof(*out));
	for (size_t i = 0; i < count; i++)
		if (strncmp(environ[i], "WATCHDOG_PID=", 13) != 0) out[kept++] = environ[i];
	out[kept] = channel;
	out[kept + 1] = state;
	out[kept + 2] = nodes;
	return out;
}

/* The program at our path, which an upgrade has replaced: then the link says "PATH (deleted)". */
static bool takeover_program(char path[512])
{
	static const char deleted[] = " (deleted)";
	ssize_t n = readlink("/proc/self/exe", path, 511);
	if (n <= 0) return false;
	path[n] = 0;
	char *end = path + n - (sizeof(deleted) - 1);
	if (end > path && strcmp(end, deleted) == 0) *end = 0;
	return true;
}

struct successor {
	char path[512], **argv, **environment;
	int channel;
	int why; /* the errno, if it cannot be started */
};

/* Runs in the new process, in our memory, while this thread waits. It never returns, so ASan's
 * marks of its frame would stay on our stack. */
__attribute__((no_sanitize_address)) static int takeover_exec(void *arg)
{
	struct successor *new = arg;
	sigset_t none;
	sigemptyset(&none);
	if (dup2(new->channel, CHILD_FD) >= 0 && fcntl(CHILD_FD, F_SETFD, 0) == 0 &&
	    sigprocmask(SIG_SETMASK, &none, NULL) == 0)
		execve(new->path, new->argv, new->environment);
	new->why = errno;
	_exit(127);
}

#ifdef __SANITIZE_THREAD__
/* TSan takes clone() for fork(). In our shared memory its child would switch off the locks of this
 * thread, so call the C library by its other name. */
int __clone(int (*fn)(void *), void *stack, int flags, void *arg, ...);
#define clone __clone
#endif

/* 0, or the errno. The new process is no child of ours but of our parent: systemd sends SIGKILL
 * right after SIGTERM to a main process that is not its child. */
static int takeover_spawn(const struct proxy *p, int channel, pid_t *pid_out)
{
	char name[] = TAKEOVER_ENV "=1";
	_Alignas(16) char stack[32768];
	struct successor new = { .argv = p->options->argv, .channel = channel };
	if (!takeover_program(new.path)) return errno;
	char state[64];
	snprintf(state, sizeof(state), NODE_STATE_ENV "=%s", node_state_name(p->node_state));
	char *nodes = clusters_environment_entry(p->clusters);
	new.environment = takeover_environment(name, state, nodes);
	*pid_out = clone(takeover_exec, stack + sizeof(stack),
			 CLONE_VM | CLONE_VFORK | CLONE_PARENT | SIGCHLD, &new);
	if (*pid_out < 0) new.why = errno;
	free(new.environment);
	free(nodes);
	return new.why;
}

static void takeover_send_sockets(const struct proxy *p, int channel)
{
	const struct proxy_spec *spec = &p->config->proxy;
	const struct listen_spec *ports[] = { &spec->stats, &spec->metrics };
	for (uint32_t i = 0; i < p->listeners.count; i++) {
		const struct listener *l = p->listeners.by_number[i];
		if (!l) continue;
		takeover_send(channel, json_pack("{s:s}", "socket", l->address->text),
			      (struct slice){ 0 }, l->fd);
	}
	for (int i = 0; i < 2; i++) {
		int fd = p->hooks->port_fd(p, ports[i]);
		if (fd < 0 || !ports[i]->text) continue;
		takeover_send(channel, json_pack("{s:s}", "socket", ports[i]->text),
			      (struct slice){ 0 }, fd);
	}
}

/* The new process must not go back to a lower term either, nor announce other addresses. */
static void takeover_send_primaries(const struct proxy *p, int channel)
{
	json_t *all = searches_memory(p->searches), *announced = listeners_memory(&p->listeners);
	json_array_extend(all, announced);
	json_decref(announced);
	for (size_t i = 0; i < json_array_size(all); i++)
		takeover_send(channel, json_incref(json_array_get(all, i)), (struct slice){ 0 },
			      -1);
	json_decref(all);
}

bool takeover_send_pending_deletes(const struct proxy *p, int channel)
{
	const int fd = missed_changes_pack(p);
	if (fd < 0) return false;
	const bool is_sent =
	    takeover_send(channel, json_pack("{s:b}", "notes", 1), (struct slice){ 0 }, fd);
	close(fd);
	return is_sent;
}

/* A client that stays connected may never send its scripts again, as ioredis does. The new process
 * must be able to load them on a server that does not have them. */
static void takeover_send_scripts(const struct proxy *p)
{
	struct scripts *scripts = stats_scripts(p->stats);
	const uint64_t version = scripts_version(scripts);
	if (version == p->takeover->scripts_version) return;
	p->takeover->scripts_version = version;
	const int fd = scripts_pack(scripts);
	if (fd < 0) {
		log_error("the scripts cannot be passed to the next process: %s", strerror(errno));
		return;
	}
	takeover_send(p->takeover->fd, json_pack("{s:b}", "scripts", 1), (struct slice){ 0 }, fd);
	close(fd);
}

static void takeover_send_sentinel_clients(struct proxy *p)
{
	for (uint32_t i = 0; i < p->listeners.count; i++) {
		const struct listener *l = p->listeners.by_number[i];
		struct moved_client *m;
		while (l && l->sentinel && (m = sentinel_service_take_client(l->sentinel))) {
			m->listener = l->number;
			takeover_client(p, m);
		}
	}
}

/* The new process is ready: it accepts from now on, and gets our clients. */
static void takeover_leave(struct proxy *p, int pid)
{
	char text[40];
	snprintf(text, sizeof(text), "MAINPID=%d", pid);
	daemon_notify(text);
	log_notice("process %d is serving: handing the clients over to it", pid);
	p->takeover->leaving = p->stopping = true;
	takeover_send_pending_deletes(p, p->takeover->fd);
	takeover_send_scripts(p);
	takeover_send_sentinel_clients(p);
	listeners_leave(&p->listeners);
	p->hooks->close_ports(p);
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail,
			     &(struct mail){ .kind = WORKER_LEAVE,
					     .number = p->config->proxy.shutdown_timeout_ms });
	io_timer_set(&p->deadline, p->config->proxy.shutdown_timeout_ms * 1000ull);
}

static void takeover_failed(struct proxy *p)
{
	struct err_at at = { 0 };
	const bool reloads = p->is_reload_due;
	takeover_free(p);
	if (p->control && !p->stopping) p->hooks->stay(p);
	log_error("the new process exited before it was ready: the old process keeps serving");
	if (reloads) proxy_reload(p, &at);
}

static void takeover_on_new(int fd, short what, void *owner)
{
	(void)what;
	struct proxy *p = owner;
	char room[MESSAGE_MAX];
	struct slice bytes;
	int none;
	bool gone;
	json_t *head = takeover_receive(fd, false, room, &bytes, &none, &gone);
	if (head && !p->takeover->leaving)
		takeover_leave(p, (int)json_integer_value(json_object_get(head, "ready")));
	json_decref(head);
	if (!gone) return;
	if (p->takeover->leaving) io_watch_stop(&p->takeover->watch);
	else takeover_failed(p);
}

enum err takeover_begin(struct proxy *p, struct err_at *where_out)
{
	static const struct timeval patience = { .tv_sec = SEND_TIMEOUT_S };
	int ends[2];
	pid_t pid = 0;
	snprintf(where_out->where, sizeof(where_out->where), "takeover");
	if (p->takeover || !life_allows(p, ACT_TAKEOVER)) {
		snprintf(where_out->why, sizeof(where_out->why), "%s",
			 p->takeover ? "one is under way" : "this process does not serve now");
		return ERR_INVALID;
	}
	/* The new one goes on with what this one serves, however long the agent has been away. */
	if (!p->stale) proxy_touch_saved(p);
	int why = io_channel(ends) == 0 ? 0 : errno;
	if (!why) {
		why = takeover_spawn(p, ends[1], &pid);
		io_close(ends[1]);
		if (why) io_close(ends[0]);
	}
	if (why) {
		snprintf(where_out->why, sizeof(where_out->why),
			 "the new process cannot be started: %s", strerror(why));
		return ERR_IO;
	}
	log_notice("process %d is to take over", (int)pid);
	setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
	takeover_watch(p, ends[0], takeover_on_new);
	p->is_handing_over = true;
	takeover_send_sockets(p, ends[0]);
	takeover_send_primaries(p, ends[0]);
	if (p->control) p->hooks->health(p); /* with "hands_over" */
	if (p->control) p->hooks->leave(p);
	takeover_send(ends[0], json_pack("{s:b}", "begin", 1), (struct slice){ 0 }, -1);
	return ERR_NONE;
}

bool takeover_passes_reload(struct proxy *p)
{
	if (!p->is_handing_over) return false;
	if (!p->is_reload_due || p->takeover->leaving)
		takeover_send(p->takeover->fd, json_pack("{s:b}", "reload", 1), (struct slice){ 0 },
			      -1);
	p->is_reload_due = true;
	return true;
}

void takeover_stop_both(struct proxy *p)
{
	if (!p->is_handing_over) return;
	takeover_send(p->takeover->fd, json_pack("{s:b}", "stop", 1), (struct slice){ 0 }, -1);
}

void takeover_client(struct proxy *p, struct moved_client *m)
{
	static const struct session_names unnamed = { 0 };
	struct takeover *t = p->takeover;
	const struct listener *from = p->listeners.by_number[m->listener];
	/* We end, and nobody takes it; or its listener was removed. */
	if (!t || !t->leaving || t->lost || !from) {
		moved_client_free(&m);
		return;
	}
	takeover_send_scripts(p);
	const struct session_names *names = m->session.names ? m->session.names : &unnamed;
	const char *address = from->address->text;
	const struct route *entry =
	    m->listener < p->snapshot->entry_count ? p->snapshot->entries[m->listener] : NULL;
	json_t *head =
	    json_pack("{s:s, s:s?, s:i, s:i, s:b, s:b, s:i, s:i, s:s?, s:s?, s:s?, s:s?}", "client",
		      address, "pool", entry ? entry->pool->spec->name : NULL, "database",
		      (int)m->session.database, "resp", m->session.resp, "authenticated",
		      m->session.unlimited, "in_transaction", m->session.in_transaction, "silent",
		      m->session.silent, "muted", m->session.muted, "name", names->name, "lib_name",
		      names->lib_name, "lib_ver", names->lib_ver, "user", m->user);
	if (head && m->is_of_sentinel) json_object_set_new(head, "sentinel", json_true());
	if (head && m->move_token)
		json_object_set_new(head, "move_token", json_integer((json_int_t)m->move_token));
	if (head && m->session.side_route)
		json_object_set_new(head, "side_route", json_integer(m->session.side_route));
	t->lost = !head || !takeover_send(t->fd, head, (struct slice){ m->bytes, m->n }, m->fd);
	if (t->lost)
		log_error("the new process takes no clients (%s): those that are left are closed",
			  strerror(errno));
	moved_client_free(&m);
}

/* --- the new process ----------------------------------------------------------------------- */

static struct moved_client *takeover_unpack(const json_t *head, struct slice bytes, int fd)
{
	struct moved_client *m = xcalloc(1, sizeof(*m) + bytes.n);
	const char *name = json_string_value(json_object_get(head, "name"));
	const char *lib_name = json_string_value(json_object_get(head, "lib_name"));
	const char *lib_ver = json_string_value(json_object_get(head, "lib_ver"));
	m->fd = fd;
	m->n = (uint32_t)bytes.n;
	m->is_of_sentinel = json_is_true(json_object_get(head, "sentinel"));
	m->move_token = (uint64_t)json_integer_value(json_object_get(head, "move_token"));
	memcpy(m->bytes, bytes.p, bytes.n);
	m->session.database = (uint32_t)json_integer_value(json_object_get(head, "database"));
	m->session.resp = (uint8_t)json_integer_value(json_object_get(head, "resp"));
	m->session.unlimited = json_is_true(json_object_get(head, "authenticated"));
	m->user = xstrdup(json_string_value(json_object_get(head, "user")));
	m->session.in_transaction = json_is_true(json_object_get(head, "in_transaction"));
	m->session.silent = (uint8_t)json_integer_value(json_object_get(head, "silent"));
	m->session.muted = (uint8_t)json_integer_value(json_object_get(head, "muted"));
	const json_int_t side_route = json_integer_value(json_object_get(head, "side_route"));
	m->session.side_route = side_route < SIDE_ROUTE_MAX ? (uint8_t)side_route : SIDE_NONE;
	if (!name && !lib_name && !lib_ver) return m;
	m->session.names = xcalloc(1, sizeof(*m->session.names));
	*m->session.names =
	    (struct session_names){ xstrdup(name), xstrdup(lib_name), xstrdup(lib_ver) };
	return m;
}

/* Did the client log in to another pool than the one that this listener leads to now? */
static bool takeover_is_stranger(const struct proxy *p, const char *address, const char *pool)
{
	for (uint32_t i = 0; pool && i < p->listeners.count; i++) {
		const struct listener *l = p->listeners.by_number[i];
		const struct route *entry =
		    i < p->snapshot->entry_count ? p->snapshot->entries[i] : NULL;
		if (l && entry && strcmp(l->address->text, address) == 0)
			return pool_needs_new_login(entry->pool->spec, pool);
	}
	return false;
}

/* The old process has ended: what only one can have is ours now. */
static void takeover_alone(struct proxy *p)
{
	const struct takeover t = *p->takeover;
	takeover_free(p);
	log_notice("the old process has exited");
	if (t.alone && !p->stopping) t.alone(t.ctx);
}

static void takeover_on_old(int fd, short what, void *owner)
{
	(void)what;
	struct proxy *p = owner;
	char room[MESSAGE_MAX];
	for (int i = 0; i < PER_TURN; i++) {
		struct slice bytes;
		int client;
		bool gone;
		json_t *head = takeover_receive(fd, false, room, &bytes, &client, &gone);
		/* A process of 0.7.0 has the address of a side route's client in `side_client`. */
		const char *key = json_object_get(head, "side_client") ? "side_client" : "client";
		const char *address = json_string_value(json_object_get(head, key));
		const char *pool = json_string_value(json_object_get(head, "pool"));
		if (address && client >= 0 && takeover_is_stranger(p, address, pool))
			io_close(client);
		else if (address && client >= 0)
			listeners_take(&p->listeners, address,
				       takeover_unpack(head, bytes, client));
		if (json_object_get(head, "notes") && client >= 0) missed_changes_unpack(p, client);
		if (json_object_get(head, "scripts") && client >= 0)
			scripts_unpack(stats_scripts(p->stats), client);
		bool stop = json_is_true(json_object_get(head, "stop"));
		struct err_at at = { 0 };
		if (json_is_true(json_object_get(head, "reload"))) proxy_reload(p, &at);
		json_decref(head);
		if (stop) {
			void (*drain)(struct proxy *) = p->takeover->stop;
			takeover_free(p);
			drain(p);
			return;
		}
		if (gone) takeover_alone(p);
		if (!head) return;
	}
}

bool takeover_join(int *channel_out, json_t *primaries, struct err_at *where_out)
{
	static const struct timeval patience = { .tv_sec = BEGIN_TIMEOUT_S };
	char room[MESSAGE_MAX];
	bool gone, begun = false;
	*channel_out = -1;
	if (!getenv(TAKEOVER_ENV)) return true;
	unsetenv(TAKEOVER_ENV);
	int channel = io_dup(CHILD_FD);
	io_close(CHILD_FD);
	setsockopt(channel, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
	while (!begun) {
		struct slice bytes;
		int fd;
		json_t *head = takeover_receive(channel, true, room, &bytes, &fd, &gone);
		const char *address = json_string_value(json_object_get(head, "socket"));
		if (address && fd >= 0) net_inherit(fd, address);
		if (json_object_get(head, "primary_of") || json_object_get(head, "sentinel_at"))
			json_array_append(primaries, head);
		begun = json_is_true(json_object_get(head, "begin"));
		json_decref(head);
		if (head) continue;
		snprintf(where_out->where, sizeof(where_out->where), "takeover");
		snprintf(where_out->why, sizeof(where_out->why), "the old process does not answer");
		return false;
	}
	*channel_out = channel;
	return true;
}

static bool takeover_is_led(const struct proxy *p)
{
	return p->confirmed && !p->lease_late_ms && !proxy_lacks_lease(p);
}

void takeover_await_agent(struct proxy *p)
{
	uint64_t until_us = clock_now_us() + AGENT_WAIT_US;
	while (p->pushed && !p->stopped && !takeover_is_led(p) && clock_now_us() < until_us)
		io_loop_turn(&p->loop);
	while (!p->stopped && !proxy_all_adopted(p)) io_loop_turn(&p->loop);
}

void takeover_ready(struct proxy *p, int channel, void (*stop)(struct proxy *p),
		    void (*alone)(void *ctx), void *ctx)
{
	takeover_watch(p, channel, takeover_on_old);
	p->takeover->stop = stop;
	p->takeover->alone = alone;
	p->takeover->ctx = ctx;
	takeover_send(channel, json_pack("{s:i}", "ready", (int)getpid()), (struct slice){ 0 }, -1);
}

int takeover_end(struct proxy *p)
{
	if (!p->takeover) return -1;
	const int successor = p->takeover->leaving ? p->takeover->fd : -1;
	io_watch_stop(&p->takeover->watch);
	/* The channel of an old process stays open until it has really ended, with all its locks.
	 */
	if (!p->takeover->leaving) io_close(p->takeover->fd);
	free(p->takeover);
	p->takeover = NULL;
	p->is_handing_over = p->is_reload_due = false;
	return successor;
}

#include "agent/notify/external.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/memory.h"

static void curl_loop_act(struct curl_loop *c, curl_socket_t fd, int events)
{
	int running, left;
	CURLMsg *m;
	curl_multi_socket_action(c->multi, fd, events, &running);
	while ((m = curl_multi_info_read(c->multi, &left)))
		if (m->msg == CURLMSG_DONE) c->on_done(c->ctx, m->easy_handle, m->data.result);
}

/* --- from the loop and from curl ----------------------------------------------------------- */

static void curl_loop_on_event(int fd, short what, void *owner)
{
	struct curl_loop_socket *s = owner;
	curl_loop_act(s->owner, fd,
		      ((what & IO_READ) ? CURL_CSELECT_IN : 0) |
			  ((what & IO_WRITE) ? CURL_CSELECT_OUT : 0));
}

static void curl_loop_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	curl_loop_act(owner, CURL_SOCKET_TIMEOUT, 0);
}

/* The one in use for fd, else a free one, else NULL. */
static struct curl_loop_socket *curl_loop_socket(struct curl_loop *c, curl_socket_t fd)
{
	struct curl_loop_socket *unused = NULL;
	for (int i = 0; i < CURL_LOOP_SOCKETS; i++) {
		struct curl_loop_socket *s = &c->sockets[i];
		if (s->used && s->fd == fd) return s;
		if (!s->used && !unused) unused = s;
	}
	return unused;
}

static int curl_loop_want_socket(CURL *easy, curl_socket_t fd, int what, void *ctx, void *unused)
{
	(void)easy, (void)unused;
	struct curl_loop *c = ctx;
	struct curl_loop_socket *s = curl_loop_socket(c, fd);
	if (!s) return -1;
	if (what == CURL_POLL_REMOVE) {
		if (s->used) io_watch_stop(&s->watch);
		s->used = false;
		return 0;
	}
	if (!s->used) io_watch_init(&s->watch, c->loop, fd, curl_loop_on_event, s);
	s->used = true;
	s->owner = c;
	s->fd = fd;
	io_watch_set(&s->watch, (short)(((what & CURL_POLL_IN) ? IO_READ : 0) |
					((what & CURL_POLL_OUT) ? IO_WRITE : 0)));
	return 0;
}

static int curl_loop_want_timer(CURLM *multi, long ms, void *ctx)
{
	(void)multi;
	struct curl_loop *c = ctx;
	if (ms < 0) io_timer_stop(&c->timer);
	else io_timer_set(&c->timer, (uint64_t)ms * 1000);
	return 0;
}

static curl_socket_t curl_loop_open(void *ctx, curlsocktype purpose, struct curl_sockaddr *a)
{
	(void)ctx, (void)purpose;
	return socket(a->family, a->socktype | SOCK_CLOEXEC | SOCK_NONBLOCK, a->protocol);
}

/* --- life ---------------------------------------------------------------------------------- */

CURL *curl_loop_easy(void)
{
	CURL *e = curl_easy_init();
	if (!e) return NULL;
#if CURL_AT_LEAST_VERSION(7, 85, 0)
	curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https");
#else
	curl_easy_setopt(e, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
	curl_easy_setopt(e, CURLOPT_FOLLOWLOCATION, 0L);
	curl_easy_setopt(e, CURLOPT_PROXY, "");
	curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
	curl_easy_setopt(e, CURLOPT_QUICK_EXIT, 1L); /* do not wait for a lookup that hangs */
#endif
	curl_easy_setopt(e, CURLOPT_USERAGENT, "twinring-agent");
	curl_easy_setopt(e, CURLOPT_OPENSOCKETFUNCTION, curl_loop_open);
	return e;
}

bool curl_loop_init(struct curl_loop *c, struct io_loop *l,
		    void (*on_done)(void *ctx, CURL *easy, CURLcode code), void *ctx)
{
	*c = (struct curl_loop){ .loop = l, .on_done = on_done, .ctx = ctx };
	io_timer_init(&c->timer, l, curl_loop_on_timer, c);
	c->multi = curl_multi_init();
	if (!c->multi) return false;
	curl_multi_setopt(c->multi, CURLMOPT_SOCKETFUNCTION, curl_loop_want_socket);
	curl_multi_setopt(c->multi, CURLMOPT_SOCKETDATA, c);
	curl_multi_setopt(c->multi, CURLMOPT_TIMERFUNCTION, curl_loop_want_timer);
	curl_multi_setopt(c->multi, CURLMOPT_TIMERDATA, c);
	return true;
}

bool curl_loop_add(struct curl_loop *c, CURL *easy)
{
	return curl_multi_add_handle(c->multi, easy) == CURLM_OK;
}

void curl_loop_remove(struct curl_loop *c, CURL *easy)
{
	curl_multi_remove_handle(c->multi, easy);
}

void curl_loop_fini(struct curl_loop *c)
{
	if (c->multi) curl_multi_cleanup(c->multi);
	c->multi = NULL;
	for (int i = 0; i < CURL_LOOP_SOCKETS; i++)
		if (c->sockets[i].used) io_watch_stop(&c->sockets[i].watch);
	io_timer_stop(&c->timer);
}

struct child {
	struct child_events events; /* zeros: nobody wants to know */
	pid_t pid;		    /* also its process group */
	int out_fd;
	struct io_watch out;
	/* Linux before 5.3, and some sandboxes, have no descriptor that tells of a process's end.
	 */
	struct io_timer exit;
};

enum {
	CHILD_LOOK_US = 10000,
	CHILD_FREE_LOOKS = 100,
	CHILD_CHUNK_BYTES = 4096,
	CHILD_LAST_READS = 17, /* all that a pipe of 64 KiB holds, and its end */
};

/* --- from the loop ------------------------------------------------------------------------- */

static void child_on_output(int fd, short what, void *owner)
{
	(void)what;
	struct child *c = owner;
	char chunk[CHILD_CHUNK_BYTES];
	ssize_t n = read(fd, chunk, sizeof(chunk)); /* no socket */
	if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
	if (n <= 0) io_watch_set(&c->out, IO_NONE);
	else if (c->events.on_output) c->events.on_output(c->events.ctx, chunk, (size_t)n);
}

static void child_clear(struct child *c)
{
	io_timer_stop(&c->exit);
	io_watch_stop(&c->out);
	io_close(c->out_fd);
	free(c);
}

static bool child_has_ended(const struct child *c)
{
	siginfo_t info = { 0 };
	return waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
	       info.si_pid != 0;
}

static void child_on_exit(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct child *c = owner;
	int status;
	if (!child_has_ended(c)) {
		io_timer_set(&c->exit, CHILD_LOOK_US);
		return;
	}
	/* While it is not reaped its group's id cannot be another's. Its children go, too. */
	kill(-c->pid, SIGKILL);
	if (waitpid(c->pid, &status, WNOHANG) != c->pid) return;
	for (int i = 0; i < CHILD_LAST_READS; i++) child_on_output(c->out_fd, IO_READ, c);
	struct child_events events = c->events;
	child_clear(c);
	if (events.on_exit) events.on_exit(events.ctx, status);
}

/* --- start --------------------------------------------------------------------------------- */

static int child_spawn(char *const argv[], int out_fd, pid_t *pid_out)
{
	posix_spawnattr_t attr;
	posix_spawn_file_actions_t files;
	sigset_t none, all;
	sigemptyset(&none);
	sigfillset(&all);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
					    POSIX_SPAWN_SETSIGDEF);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_adddup2(&files, out_fd, 1);
	posix_spawn_file_actions_adddup2(&files, out_fd, 2);
	int e = posix_spawn(pid_out, argv[0], &files, &attr, argv, environ);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attr);
	return e;
}

int child_start(struct io_loop *l, char *const argv[], const struct child_events *events,
		struct child **child_out)
{
	int out[2];
	pid_t pid;
	*child_out = NULL;
	if (pipe2(out, O_CLOEXEC) != 0) return errno;
	fcntl(out[0], F_SETFL, O_NONBLOCK); /* ours alone: few programs expect that of theirs */
	int e = child_spawn(argv, out[1], &pid);
	io_close(out[1]);
	if (e) {
		io_close(out[0]);
		return e;
	}
	struct child *c = xcalloc(1, sizeof(*c));
	*c = (struct child){ .events = *events, .pid = pid, .out_fd = out[0] };
	io_timer_init(&c->exit, l, child_on_exit, c);
	io_watch_init(&c->out, l, out[0], child_on_output, c);
	io_timer_set(&c->exit, CHILD_LOOK_US);
	io_watch_set(&c->out, IO_READ);
	*child_out = c;
	return 0;
}

/* --- end ----------------------------------------------------------------------------------- */

void child_kill(struct child *c)
{
	kill(-c->pid, SIGKILL);
}

void child_forget(struct child **c)
{
	if (!*c) return;
	(*c)->events = (struct child_events){ 0 };
	io_watch_set(&(*c)->out, IO_NONE);
	child_kill(*c);
	*c = NULL;
}

void child_free(struct child **c)
{
	if (!*c) return;
	child_kill(*c);
	for (int i = 0; i < CHILD_FREE_LOOKS && !child_has_ended(*c); i++) usleep(CHILD_LOOK_US);
	waitpid((*c)->pid, NULL, WNOHANG);
	child_clear(*c);
	*c = NULL;
}

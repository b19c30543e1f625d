#include "agent/view/local_proxies.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"
#include "common/net/ctlmsg.h"

static bool call_fails(struct err_at *at, const char *why)
{
	snprintf(at->why, sizeof(at->why), "%s", why);
	return false;
}

/* Ready for `events` before the deadline? */
static bool call_wait(int fd, short events, uint64_t deadline, struct err_at *at)
{
	for (;;) {
		struct pollfd p = { .fd = fd, .events = events };
		uint64_t now = clock_now_us();
		int ms = now < deadline ? (int)((deadline - now + 999) / 1000) : 0;
		int n = poll(&p, 1, ms);
		if (n > 0) return true;
		if (n == 0) return call_fails(at, "no answer in time");
		if (errno != EINTR) return call_fails(at, strerror(errno));
	}
}

static bool call_connect(int fd, const char *path, struct err_at *at)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	struct ucred peer;
	if (strlen(path) >= sizeof(to.sun_path)) return call_fails(at, "the path is too long");
	memcpy(to.sun_path, path, strlen(path) + 1);
	if (connect(fd, (struct sockaddr *)&to, sizeof(to)) != 0)
		return call_fails(at, control_path_error(path, errno));
	if (!peer_is_genuine(fd, path, &peer))
		return call_fails(at, "it is another user's process");
	return true;
}

static bool call_send(int fd, struct slice line, uint64_t deadline, struct err_at *at)
{
	while (line.n > 0) {
		if (!call_wait(fd, POLLOUT, deadline, at)) return false;
		ssize_t n = send(fd, line.p, line.n, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			return call_fails(at, strerror(errno));
		if (n <= 0) continue;
		line.p += n;
		line.n -= (size_t)n;
	}
	return true;
}

/* One line, its newline included. */
static bool call_receive(int fd, struct scratch *line, uint64_t deadline, struct err_at *at)
{
	while (line->n == 0 || line->p[line->n - 1] != '\n') {
		if (line->n >= CTLMSG_LINE_MAX) return call_fails(at, "the answer is too long");
		if (!call_wait(fd, POLLIN, deadline, at)) return false;
		ssize_t n = recv(fd, scratch_reserve(line, 65536), 65536, MSG_DONTWAIT);
		if (n == 0) return call_fails(at, "it closed the connection");
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			return call_fails(at, strerror(errno));
		if (n > 0) line->n += (size_t)n;
	}
	return true;
}

static json_t *call_result(struct slice line, struct err_at *at)
{
	json_t *doc = json_loadb(line.p, line.n, 0, NULL), *result = json_object_get(doc, "result");
	const char *why =
	    json_string_value(json_object_get(json_object_get(doc, "error"), "message"));
	if (result == NULL) call_fails(at, why != NULL ? why : "the answer is invalid");
	json_incref(result);
	json_decref(doc);
	return result;
}

json_t *proxy_call(const char *socket_path, const char *method, json_t *params, uint32_t timeout_ms,
		   struct err_at *why_out)
{
	struct scratch out = { 0 }, in = { 0 };
	uint64_t deadline = clock_now_us() + timeout_ms * 1000ull;
	json_t *request = json_pack("{s:i, s:s, s:o}", "id", 1, "method", method, "params", params);
	json_t *result = NULL;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	*why_out = (struct err_at){ 0 };
	snprintf(why_out->where, sizeof(why_out->where), "%.150s", socket_path);
	ctlmsg_put(request, &out);
	if (fd < 0) call_fails(why_out, strerror(errno));
	else if (call_connect(fd, socket_path, why_out) &&
		 call_send(fd, scratch_slice(&out), deadline, why_out) &&
		 call_receive(fd, &in, deadline, why_out))
		result = call_result(scratch_slice(&in), why_out);
	if (fd >= 0) close(fd);
	json_decref(request);
	scratch_fini(&out);
	scratch_fini(&in);
	return result;
}

static int socket_filter(const struct dirent *d)
{
	size_t n = strlen(d->d_name);
	return d->d_name[0] != '.' && n > 5 && strcmp(d->d_name + n - 5, ".sock") == 0;
}

/* A proxy keeps NAME.lock beside its control socket NAME.sock, and beside no listener. */
static bool is_listener(const char *dir, const char *name)
{
	char *path = xasprintf("%s/%s", dir, name), *real = realpath(path, NULL);
	struct stat st;
	bool lacks_lock = false;
	if (real != NULL && stat(real, &st) == 0 && S_ISSOCK(st.st_mode)) {
		char *suffix = strrchr(real, '.');
		if (suffix != NULL && strcmp(suffix, ".sock") == 0) *suffix = '\0';
		char *lock = xasprintf("%s.lock", real);
		lacks_lock = access(lock, F_OK) != 0 && errno == ENOENT;
		free(lock);
	}
	free(real);
	free(path);
	return lacks_lock;
}

void proxy_sockets(const char *dir, struct client_names *out)
{
	struct dirent **found;
	int n = scandir(dir, &found, socket_filter, alphasort);
	*out = (struct client_names){ 0 };
	if (n < 0) return;
	out->names = xcalloc((size_t)n + 1, sizeof(*out->names));
	for (int i = 0; i < n; i++) {
		if (!is_listener(dir, found[i]->d_name))
			out->names[out->count++] = xstrdup(found[i]->d_name);
		free(found[i]);
	}
	free(found);
}

void proxies_find(const char *run_dir, struct client_names *out)
{
	proxy_sockets(run_dir, out);
	for (uint32_t i = 0; i < out->count; i++) {
		char *path = xasprintf("%s/%s", run_dir, out->names[i]);
		free(out->names[i]);
		out->names[i] = path;
	}
}

json_t *proxies_ask(const struct client_names *paths, const char *method, uint32_t timeout_ms,
		    struct err_at *why_out)
{
	json_t *out = json_object();
	for (uint32_t i = 0; i < paths->count; i++) {
		struct err_at why;
		json_t *got = proxy_call(paths->names[i], method, json_object(), timeout_ms, &why);
		if (got != NULL) json_object_set_new(out, paths->names[i], got);
		else *why_out = why;
	}
	return out;
}

json_t *proxies_stats(const char *run_dir, uint32_t timeout_ms)
{
	struct client_names paths;
	struct err_at ignored;
	proxies_find(run_dir, &paths);
	json_t *out = proxies_ask(&paths, "stats.show", timeout_ms, &ignored);
	client_names_fini(&paths);
	return out;
}

json_t *traffic_between(const json_t *before, json_t *now, uint64_t took_us)
{
	const char *name;
	json_t *out = json_object(), *proxy;
	json_object_foreach (now, name, proxy) {
		const json_t *old = json_object_get(before, name);
		if (old != NULL) traffic_add(out, old, proxy, took_us);
	}
	traffic_finish(out);
	return out;
}

enum { TRAFFIC_US = 1000000 };

json_t *traffic_read(const char *run_dir, uint32_t timeout_ms)
{
	json_t *before = proxies_stats(run_dir, timeout_ms), *now = NULL;
	uint64_t began = clock_now_us();
	if (json_object_size(before) > 0) {
		clock_sleep_us(TRAFFIC_US);
		now = proxies_stats(run_dir, timeout_ms);
	}
	json_t *out = traffic_between(before, now, clock_now_us() - began);
	json_decref(before);
	json_decref(now);
	return out;
}

/* main.c - twinring-agent: read the command line and the configuration, then follow the tree. */
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "agent/agent.h"
#include "agent/config/agent_config.h"
#include "agent/config/agent_options.h"
#include "common/client/dump_drain.h"
#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"
#include "common/model/pool/advice.h"

enum {
	LEAVE_STATUS = 3, /* the agent has left: its service must not be started again */
	LEAVE_POLL_MS = 100,
	LEAVE_WAIT_S = 60,
	STOP_POLL_US = 10000,
};

struct program {
	struct io_loop loop;
	struct agent *agent;
	struct io_timer leave, stop;
	struct io_timer goodbye;   /* armed after TERM, with leave_at_stop_ms */
	uint32_t goodbye_ms;	   /* that option */
	uint64_t goodbye_until_us; /* monotonic */
	struct lock_file lock;	   /* in state_dir, for --leave */
	struct lock_file pid_file;
	int signal_fd;
	struct io_watch signals;
	struct io_timer watchdog;
	bool stopped, left;
};

static void print_issues(const struct config_issues *issues)
{
	for (uint32_t i = 0; i < issues->count; i++) {
		const struct config_issue *it = &issues->items[i];
		fprintf(stderr, "%s: %s: %s\n", it->at.where, it->warning ? "warning" : "error",
			it->at.why);
	}
}

static struct agent_config *load(const struct agent_options *o)
{
	struct agent_config *c = NULL;
	struct config_issues issues = { 0 };
	enum err e = agent_config_load(o, &c, &issues);
	print_issues(&issues);
	if (e != ERR_NONE && issues.error_count == 0) fprintf(stderr, "%s\n", err_text(e));
	config_issues_fini(&issues);
	return c;
}

static int dump_config(const struct agent_config *c)
{
	json_t *doc = agent_config_to_json(c);
	if (!doc) return 1;
	json_dumpf(doc, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(doc);
	return 0;
}

/* --- leaving ------------------------------------------------------------------------------- */

/* The agent that runs here keeps STATE_DIR/agent.lock locked. Its process id is in that file, and
 * LEFT once it has deregistered this host. */

#define LEFT "left"

static char *leave_lock_path(const struct agent_config *c)
{
	return xasprintf("%s/agent.lock", c->state_dir);
}

static void program_on_leave(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct program *p = owner;
	io_timer_set(&p->leave, LEAVE_POLL_MS * 1000);
	if (!agent_leave(p->agent)) return;
	log_notice("this host is deregistered");
	p->left = p->stopped = true;
	if (p->lock.fd >= 0 && pwrite(p->lock.fd, LEFT, sizeof(LEFT), 0) < 0)
		log_warn("%s: %s", p->lock.path, strerror(errno));
}

static void program_on_goodbye(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct program *p = owner;
	const enum goodbye_state state = agent_say_goodbye(p->agent);
	const char *why = "the agent cannot write in its run_dir";
	if (state == GOODBYE_WAITS_FOR_PROXIES) why = "a proxy still runs";
	if (state == GOODBYE_WAITS_FOR_TREE) why = "the tree does not answer";
	if (state == GOODBYE_SAID) {
		log_notice("this host is deregistered");
	} else if (state == GOODBYE_FAILED || clock_now_us() >= p->goodbye_until_us) {
		log_warn("this host stays registered: %s", why);
	} else {
		io_timer_set(&p->goodbye, LEAVE_POLL_MS * 1000);
		return;
	}
	p->stopped = true;
}

static void program_on_stop(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct program *p = owner;
	if (agent_announce_stop(p->agent)) p->stopped = true;
	else io_timer_set(&p->stop, STOP_POLL_US);
}

static void program_on_term(struct program *p)
{
	if (!p->goodbye_ms || io_timer_armed(&p->goodbye)) {
		program_on_stop(-1, 0, p);
		return;
	}
	log_notice("waiting up to %u ms for the proxies to exit, to deregister this host",
		   p->goodbye_ms);
	p->goodbye_until_us = clock_now_us() + p->goodbye_ms * 1000ull;
	io_timer_set(&p->goodbye, 0);
}

/* Without the lock the agent works all the same, but --leave does not find it. */
static void program_take_lock(struct program *p, const struct agent_config *c)
{
	struct err_at at;
	char *path = leave_lock_path(c);
	/* The agent before this one gives up its pid file first, and this lock at its very end. */
	const enum err e = p->pid_file.fd >= 0 ? lock_file_take_over(path, &p->lock, &at)
					       : lock_file_take(path, &p->lock, &at);
	if (e != ERR_NONE || lock_file_write_pid(&p->lock, &at) != ERR_NONE)
		log_warn("%s: %s", at.where, at.why);
	free(path);
}

static void leave_read(int fd, char text[16])
{
	ssize_t n = pread(fd, text, 15, 0);
	text[n > 0 ? n : 0] = '\0';
}

/* --leave: tell the agent that runs here, and wait until it has ended. */
static int leave(const struct agent_config *c)
{
	char *path = leave_lock_path(c), text[16] = "";
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 && errno == EACCES) {
		fprintf(stderr, "%s: %s: run this as the agent's user, or as root\n", path,
			strerror(errno));
		free(path);
		return 1;
	}
	bool runs = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;
	free(path);
	if (fd >= 0) leave_read(fd, text);
	int pid = atoi(text);
	if (!runs || pid <= 0) {
		fprintf(stderr,
			"no agent runs with state_dir %s. To deregister an agent that has exited, "
			"along with its proxies: %s\n",
			c->state_dir, ADVISE(DEREGISTER, .host = c->id));
	} else if (kill(pid, SIGUSR2) != 0) {
		fprintf(stderr, "process %d: %s\n", pid, strerror(errno));
		runs = false;
	}
	for (int i = 0; runs && i < LEAVE_WAIT_S * 1000 / LEAVE_POLL_MS; i++) {
		clock_sleep_us(LEAVE_POLL_MS * 1000);
		if (flock(fd, LOCK_SH | LOCK_NB) != 0) continue;
		leave_read(fd, text);
		break;
	}
	if (fd >= 0) close(fd);
	if (strcmp(text, LEFT) == 0) return 0;
	if (runs)
		fprintf(stderr,
			"%s is still registered. Its log says why. If a service manager starts the "
			"proxies again, stop their service first\n",
			c->id);
	return 1;
}

/* --- signals ------------------------------------------------------------------------------- */

static void program_on_signal(int fd, short what, void *owner)
{
	(void)what;
	struct program *p = owner;
	struct signalfd_siginfo info;
	if (read(fd, &info, sizeof(info)) != sizeof(info)) return;
	log_notice("SIG%s from process %u", sigabbrev_np((int)info.ssi_signo), info.ssi_pid);
	switch (info.ssi_signo) {
	case SIGHUP:
	case SIGUSR1: log_reopen(); break;
	case SIGTTIN: log_notice("log level is %d", log_level_add(1)); break;
	case SIGUSR2: program_on_leave(-1, 0, p); break;
	case SIGTTOU: log_notice("log level is %d", log_level_add(-1)); break;
	case SIGTERM: program_on_term(p); break;
	default: program_on_stop(-1, 0, p);
	}
}

/* Before any thread starts, so that all inherit the mask. */
static bool program_init_signals(struct program *p)
{
	static const int handled[] = {
		SIGHUP, SIGUSR1, SIGUSR2, SIGTTIN, SIGTTOU, SIGTERM, SIGINT
	};
	p->signal_fd = daemon_take_signals(handled, sizeof(handled) / sizeof(handled[0]));
	if (p->signal_fd < 0) return false;
	io_watch_init(&p->signals, &p->loop, p->signal_fd, program_on_signal, p);
	io_watch_set(&p->signals, IO_READ);
	return true;
}

static void program_on_watchdog(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct program *p = owner;
	uint64_t us = daemon_watchdog_us();
	if (!us) return;
	daemon_notify("WATCHDOG=1");
	io_timer_set(&p->watchdog, us / 2);
}

/* --- life ---------------------------------------------------------------------------------- */

static int fail(const struct err_at *at)
{
	fprintf(stderr, "%s%s%s\n", at->where, at->where[0] ? ": " : "", at->why);
	return 1;
}

/* What a script that started us must know. */
static void print_ready(const struct agent *agent, const struct agent_config *c)
{
	char name[NET_NAME_MAX];
	bool metrics = agent_metrics_name(agent, name);
	json_t *line = json_pack("{s:s, s:i, s:s?}", "id", c->id, "pid", (int)getpid(), "metrics",
				 metrics ? name : NULL);
	fputs("ready ", stdout);
	json_dumpf(line, stdout, JSON_COMPACT);
	putchar('\n');
	fflush(stdout);
	json_decref(line);
}

static int run(struct program *p, const struct agent_options *o, const struct agent_config *c,
	       int *ready_fd)
{
	struct err_at at = { 0 };
	enum err e = agent_new(&p->loop, c, &p->agent, &at);
	if (e != ERR_NONE) {
		if (!at.why[0]) snprintf(at.why, sizeof(at.why), "%s", err_text(e));
		return fail(&at);
	}
	log_notice("twinring-agent " TWINRING_VERSION " %s follows %s", c->id, c->source.text);
	daemon_notify("READY=1");
	if (o->daemonize) daemon_ready(ready_fd);
	else print_ready(p->agent, c);
	program_on_watchdog(-1, 0, p);
	while (!p->stopped) io_loop_turn(&p->loop);
	daemon_notify("STOPPING=1");
	io_timer_stop(&p->leave);
	io_timer_stop(&p->stop);
	io_timer_stop(&p->goodbye);
	agent_close_port(p->agent);
	lock_file_release(&p->pid_file);
	agent_free(&p->agent);
	return p->left ? LEAVE_STATUS : 0;
}

static int serve(const struct agent_options *o, const struct agent_config *c)
{
	struct program p = { .signal_fd = -1, .lock = LOCK_FILE_NONE, .pid_file = LOCK_FILE_NONE };
	struct err_at at = { 0 };
	int ready_fd = -1;
	if (log_open(c->log_file, (int)c->log_level) != ERR_NONE) {
		fprintf(stderr, "%s: %s\n", c->log_file,
			path_error(c->log_file, PATH_WRITE, errno));
		return 1;
	}
	if (o->daemonize && daemon_detach(&ready_fd, &at) != ERR_NONE) return fail(&at);
	if (o->pid_file && (lock_file_take_over(o->pid_file, &p.pid_file, &at) != ERR_NONE ||
			    lock_file_write_pid(&p.pid_file, &at) != ERR_NONE))
		return fail(&at);
	daemon_raise_nofile();
	curl_global_init(CURL_GLOBAL_DEFAULT);
	int status = 1;
	if (io_loop_init(&p.loop) && program_init_signals(&p)) {
		io_timer_init(&p.watchdog, &p.loop, program_on_watchdog, &p);
		io_timer_init(&p.leave, &p.loop, program_on_leave, &p);
		io_timer_init(&p.goodbye, &p.loop, program_on_goodbye, &p);
		io_timer_init(&p.stop, &p.loop, program_on_stop, &p);
		p.goodbye_ms = c->leave_at_stop_ms;
		program_take_lock(&p, c);
		status = run(&p, o, c, &ready_fd);
		io_timer_stop(&p.watchdog);
		io_watch_stop(&p.signals);
		close(p.signal_fd);
	}
	lock_file_release(&p.lock);
	dump_drains_finish(&p.loop);
	io_loop_fini(&p.loop);
	curl_global_cleanup();
	lock_file_release(&p.pid_file);
	log_close();
	return status;
}

int main(int argc, char **argv)
{
	daemon_defer_signals();
	log_last_words();
	memory_abort_when_out();
	struct agent_options o;
	if (!agent_options_parse(argc, argv, &o, stderr)) return 1;
	if (agent_options_inform(&o, stdout)) return 0;
	struct agent_config *c = load(&o);
	if (!c) return 1;
	int status = 0;
	if (o.dump_config) status = dump_config(c);
	else if (o.leave) status = leave(c);
	else if (!o.test_config) status = serve(&o, c);
	agent_config_free(&c);
	return status;
}

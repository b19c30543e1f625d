/* main.c - twinring-proxy: read the command line and the configuration, then serve. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/daemon.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/secret_mask.h"
#include "common/net/net.h"
#include "common/model/pool/pool_text.h"
#include "proxy/process/config_watch.h"
#include "proxy/process/control/exporter.h"
#include "proxy/process/control/hooks.h"
#include "proxy/process/dns_servers.h"
#include "proxy/process/options.h"
#include "proxy/process/proxy.h"
#include "proxy/process/quick_pool.h"
#include "proxy/process/reload.h"
#include "proxy/process/takeover.h"
#include "proxy/process/where.h"
#include "proxy/sentinel/service.h"

static void print_issues(const struct config_issues *issues)
{
	for (uint32_t i = 0; i < issues->count; i++) {
		const struct config_issue *it = &issues->items[i];
		fprintf(stderr, "%s: %s: %s\n", it->at.where, it->warning ? "warning" : "error",
			it->at.why);
	}
}

/* Warnings go to standard error, and are added to `warnings` unless that is NULL. */
static struct config *load(const struct options *o, json_t *warnings)
{
	struct config *c = NULL;
	struct config_issues issues = { 0 };
	struct err_at at = { 0 };
	enum err e = options_load_config(o, NULL, &c, &issues);
	print_issues(&issues);
	if (e != ERR_NONE && issues.error_count == 0)
		fprintf(stderr, "%s: %s\n", o->config_file, err_text(e));
	for (uint32_t i = 0; c && warnings && i < issues.count; i++)
		json_array_append_new(warnings, json_sprintf("%s: %s", issues.items[i].at.where,
							     issues.items[i].at.why));
	config_issues_fini(&issues);
	if (!c) c = config_files_last_good(o);
	if (c && !proxy_override(o, c, &at)) {
		fprintf(stderr, "%s: %s\n", at.where, at.why);
		config_free(&c);
	}
	return c;
}

static void print_listeners(const struct config *c)
{
	for (uint32_t i = 0; i < c->listener_count; i++) {
		char *text = listener_spec_text(&c->listeners[i]);
		fprintf(stderr, "%s\n", text);
		free(text);
	}
}

static int test_config(const struct options *o)
{
	struct config *c = load(o, NULL);
	struct err_at at;
	if (c && (topology_read_passwords(c->topology, NULL, &at) != ERR_NONE ||
		  sentinel_check_config(c, c->topology, &at) != ERR_NONE)) {
		fprintf(stderr, "%s: error: %s\n", at.where, at.why);
		config_free(&c);
	}
	if (o->no_effect[0])
		fprintf(stderr, "these options have no effect here:%s\n", o->no_effect);
	if (c && !o->nutcracker) print_listeners(c);
	if (o->nutcracker || o->is_dynomite) fprintf(stderr, "%s: ", options_program(o));
	const char *good = o->is_dynomite ? "valid" : "ok";
	fprintf(stderr, "configuration file '%s' syntax is %s\n", o->config_file,
		c ? good : "invalid");
	int status = c ? 0 : o->is_mcrouter ? 3 : 1;
	config_free(&c);
	return status;
}

static int dump_config(const struct config *c, bool secrets)
{
	json_t *doc = config_to_json(c);
	if (!doc) return 1;
	if (!secrets) secret_mask_json(doc);
	json_dumpf(doc, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(doc);
	return 0;
}

/* --- the ready line: what a script that started us must know ------------------------------- */

static json_t *bound_name(int fd)
{
	char name[NET_NAME_MAX];
	if (fd < 0) return json_null();
	net_local_name(fd, name);
	return json_string(name);
}

static void print_ready(const struct proxy *p)
{
	const char *control = p->config->proxy.control;
	json_t *line =
	    json_pack("{s:o, s:o, s:o, s:o, s:i}", "listeners", listeners_to_json(&p->listeners),
		      "stats", bound_name(exporter_fd(p->exporter, EXPORTER_JSON)), "metrics",
		      bound_name(exporter_fd(p->exporter, EXPORTER_HTTP)), "control",
		      control ? json_string(control) : json_null(), "pid", (int)getpid());
	char *text = line ? json_dumps(line, JSON_COMPACT) : NULL;
	if (!text) {
		log_crit("out of memory");
		exit(1);
	}
	printf("ready %s\n", text);
	fflush(stdout);
	free(text);
	json_decref(line);
}

struct start {
	const struct options *options;
	int ready_fd;
	json_t *primaries; /* what the process before has found */
	int channel;	   /* to the process whose place we take; -1: none */
	struct lock_file pid_file;
};

static enum err take_pid_file(struct start *start, struct err_at *where_out)
{
	const char *path = start->options->pid_file;
	enum err e = path ? lock_file_take_over(path, &start->pid_file, where_out) : ERR_NONE;
	return path && e == ERR_NONE ? lock_file_write_pid(&start->pid_file, where_out) : e;
}

static void on_alone(void *ctx)
{
	struct err_at at = { 0 };
	if (take_pid_file(ctx, &at) != ERR_NONE) log_error("%s: %s", at.where, at.why);
}

static void on_ready(struct proxy *p, void *ctx)
{
	struct start *start = ctx;
	if (start->channel >= 0)
		takeover_ready(p, start->channel, proxy_terminate, on_alone, start);
	log_notice("twinring-proxy " TWINRING_VERSION " serves with %u threads", p->worker_count);
	if (start->options->daemonize) daemon_ready(&start->ready_fd);
	else if (!start->options->nutcracker) print_ready(p);
}

static int fail(const struct err_at *at)
{
	fprintf(stderr, "%s%s%s\n", at->where, at->where[0] ? ": " : "", at->why);
	return 1;
}

/* mcrouter goes on without its log file; nutcracker does not. */
static bool open_log(const struct options *o, const struct proxy_spec *spec)
{
	if (log_open(spec->log_file, (int)spec->log_level) != ERR_NONE) {
		const char *why = path_error(spec->log_file, PATH_WRITE, errno);
		if (!o->is_mcrouter) {
			fprintf(stderr, "%s: %s\n", spec->log_file, why);
			return false;
		}
		log_open(NULL, (int)spec->log_level);
		log_error("--log-path %s: %s: the log goes to standard error", spec->log_file, why);
		return true;
	}
	/* Standard error has these lines already. */
	for (size_t i = 0; spec->log_file && i < json_array_size(o->warnings); i++)
		log_warn("%s", json_string_value(json_array_get(o->warnings, i)));
	return true;
}

/* False: the reason is printed. */
static bool prepare(struct start *start, const struct config *c)
{
	struct err_at at = { 0 };
	if (!open_log(start->options, &c->proxy)) return false;
	/* The old process has the pid file until it ends. */
	if ((!start->options->daemonize || daemon_detach(&start->ready_fd, &at) == ERR_NONE) &&
	    takeover_join(&start->channel, start->primaries, &at) &&
	    (start->channel >= 0 || take_pid_file(start, &at) == ERR_NONE))
		return true;
	fail(&at);
	return false;
}

static int serve(const struct options *o, struct config *c)
{
	struct start start = { .options = o,
			       .ready_fd = -1,
			       .channel = -1,
			       .pid_file = LOCK_FILE_NONE,
			       .primaries = json_array() };
	struct err_at at = { 0 };
	if (!prepare(&start, c)) {
		json_decref(start.primaries);
		config_free(&c);
		return 1;
	}
	daemon_inherit_sockets(net_inherit);
	if (o->stats_interval_ms != OPTION_UNSET)
		log_notice("--stats-interval is ignored: statistics are always current");
	if (o->no_effect[0]) log_notice("these options have no effect here:%s", o->no_effect);
	daemon_raise_nofile();
	struct proxy p;
	int status = 0;
	enum err e = proxy_init(&p, o, c, &control_hooks, start.primaries, &at);
	json_decref(start.primaries);
	net_inherited_close();
	if (e == ERR_NONE && start.channel >= 0 && dns_servers_missing(&p)) {
		log_error("DNS returns no servers for pool %s: the old process keeps its own",
			  dns_servers_missing(&p));
		e = ERR_UNKNOWN_NAME;
	}
	if (e == ERR_NONE) {
		p.pid_file = &start.pid_file;
		p.succeeds = start.channel >= 0;
		/* An id from the old process must not name another client, as in a REDIRECT. */
		if (p.succeeds) p.shared.client_id_base = (uint32_t)(clock_wall_us() % (1U << 31));
		proxy_run(&p, on_ready, &start);
	} else {
		if (!at.why[0]) snprintf(at.why, sizeof(at.why), "%s", err_text(e));
		status = fail(&at);
	}
	proxy_fini(&p);
	lock_file_release(&start.pid_file);
	log_close();
	return status;
}

static int print_where(const struct options *o, struct config *c)
{
	const char *problem = dns_servers_look_up(c, o->where_pool);
	if (!problem) return where_print(c->topology, o);
	fprintf(stderr, "pool %s has no servers: %s\n", o->where_pool, problem);
	return 1;
}

static int run(struct options *o)
{
	if (options_inform(o)) return 0;
	if (o->servers && !quick_pool_prepare(o, stderr)) return 1;
	if (o->test_config) return test_config(o);
	struct config *c = load(o, o->is_dynomite ? o->warnings : NULL);
	if (!c) return 1;
	int status;
	if (o->dump_config) status = dump_config(c, o->secrets);
	else if (o->where_pool) status = print_where(o, c);
	else return serve(o, c); /* takes c */
	config_free(&c);
	return status;
}

int main(int argc, char **argv)
{
	daemon_defer_signals();
	log_last_words();
	memory_abort_when_out();
	struct options o;
	const int status = options_parse(argc, argv, &o, stderr) ? run(&o) : o.is_mcrouter ? 3 : 1;
	options_fini(&o);
	return status;
}

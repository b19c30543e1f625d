#include "proxy/process/options_mcrouter.h"

#include <fcntl.h>
#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/net.h"
#include "common/ring/hash.h"

enum kind {
	TOGGLE,	  /* bool; "=0" takes it back          */
	NUMBER,	  /* uint32_t                          */
	TEXT,	  /* const char *                      */
	CONFIG,	  /* "file:PATH", or the JSON itself   */
	VALIDATE, /* alone or "=exit"; "=run" serves   */
	TUNING,	  /* known to mcrouter, no effect here */
	TUNING_TOGGLE,
};

struct row {
	const char *name;
	char letter; /* 0: none */
	enum kind kind;
	size_t field; /* offset in struct options */
	const char *help;
};

#define OWN(name)    offsetof(struct options, name)
#define ROUTES(name) offsetof(struct options, mcrouter.name)

static const struct row rows[] = {
	{ "help", 'h', TOGGLE, OWN(help), "this help" },
	{ "version", 'V', TOGGLE, OWN(version), "show the version" },
	{ "port", 'p', TEXT, ROUTES(ports), "ports to listen on, with commas between them" },
	{ "ssl-port", 0, TEXT, ROUTES(tls_ports), "ports for clients that speak TLS" },
	{ "listen-addresses", 0, TEXT, ROUTES(addresses),
	  "addresses of these ports; default: all" },
	{ "unix-domain-sock", 0, TEXT, ROUTES(socket), "Unix socket to listen on" },
	{ "listen-sock-fd", 0, NUMBER, OWN(listen_fd), "or a socket that is open and listens" },
	{ "tcp-listen-backlog", 0, NUMBER, ROUTES(backlog),
	  "connections that wait to be accepted" },
	{ "max-client-outstanding-reqs", 0, NUMBER, OWN(pipeline_max),
	  "open requests of a client, until it is not read any more; default: 1024" },
	{ "config", 0, CONFIG, 0, "file:PATH of the configuration, or the configuration itself" },
	{ "config-file", 'f', TEXT, OWN(config_file), "file with the configuration" },
	{ "config-str", 0, TEXT, OWN(config_text), "the configuration itself" },
	{ "config-params", 0, TEXT, ROUTES(params),
	  "values for its macros: name:value,name:value" },
	{ "validate-config", 0, VALIDATE, 0, "check the configuration and exit with 0 or 3" },
	{ "reconfiguration-delay-ms", 0, NUMBER, OWN(reload_delay_ms),
	  "milliseconds from a change of its files until they are read; default: 1000" },
	{ "disable-reload-configs", 0, TOGGLE, OWN(never_reloads), "read them only at SIGHUP" },
	{ "config-dump-root", 0, TEXT, OWN(dump_root),
	  "folder for the last good configuration; default: /var/mcrouter/config" },
	{ "max-dumped-config-age", 0, NUMBER, OWN(dump_max_age_s),
	  "seconds for which a start may use it; 0: keep none; default: 43200" },
	{ "route-prefix", 'R', TEXT, ROUTES(region), "/region/cluster/ of this host" },
	{ "send-invalid-route-to-default", 0, TOGGLE, ROUTES(unknown_is_region),
	  "keys with an unknown prefix go to that of this host" },
	{ "num-proxies", 0, NUMBER, OWN(threads), "threads; auto: one for each core" },
	{ "proxy-threads", 0, NUMBER, OWN(threads), "the same" },
	{ "server-timeout", 't', NUMBER, ROUTES(timeout_ms), "milliseconds for an answer" },
	{ "within-cluster-timeout-ms", 0, NUMBER, ROUTES(same_cluster_ms),
	  "the same for pools whose `region` and `cluster` are ours" },
	{ "cross-cluster-timeout-ms", 0, NUMBER, ROUTES(same_region_ms),
	  "for those in another cluster of our region" },
	{ "cross-region-timeout-ms", 0, NUMBER, ROUTES(other_region_ms),
	  "for those in another region" },
	{ "timeouts-until-tko", 0, NUMBER, ROUTES(timeouts_until_down),
	  "timeouts in a row until a server counts as down" },
	{ "probe-timeout-initial", 'r', NUMBER, ROUTES(probe_initial_ms),
	  "milliseconds until its first probe; default: 10000" },
	{ "probe-timeout-max", 0, NUMBER, ROUTES(probe_max_ms),
	  "the most between two probes; default: 60000" },
	{ "disable-tko-tracking", 0, TOGGLE, ROUTES(marks_none_down), "no server counts as down" },
	{ "disable-miss-on-get-errors", 0, TOGGLE, ROUTES(errors_stay),
	  "a failed read is an error, not a miss" },
	{ "disable-miss-on-arith-errors", 0, TOGGLE, ROUTES(arithmetic_errors_stay),
	  "a failed incr or decr is an error, not NOT_FOUND" },
	{ "group-remote-errors", 0, TOGGLE, ROUTES(groups_errors),
	  "every error of a server or a route is 'remote error'" },
	{ "target-max-inflight-requests", 0, NUMBER, ROUTES(sent_max),
	  "if not 0, it and the next option add up to the open requests" },
	{ "target-max-pending-requests", 0, NUMBER, ROUTES(unsent_max),
	  "that a thread may have for a server; more fail at once" },
	{ "reset-inactive-connection-interval", 0, NUMBER, ROUTES(idle_ms),
	  "milliseconds until an idle connection to a server is closed; default: 60000" },
	{ "keepalive-count", 'K', NUMBER, ROUTES(keepalive_count),
	  "0: no TCP keepalive to servers; all other numbers count as 3" },
	{ "enable-flush-cmd", 0, TOGGLE, ROUTES(allows_flush), "let flush_all through" },
	{ "pem-cert-path", 0, TEXT, ROUTES(certificate), "file with our certificate" },
	{ "pem-key-path", 0, TEXT, ROUTES(key), "file with its key" },
	{ "pem-ca-path", 0, TEXT, ROUTES(ca), "file with the authorities of others" },
	{ "server-pem-cert-path", 0, TEXT, ROUTES(listener_certificate),
	  "the same three for clients, if they differ" },
	{ "server-pem-key-path", 0, TEXT, ROUTES(listener_key), "" },
	{ "server-pem-ca-path", 0, TEXT, ROUTES(listener_ca), "" },
	{ "ssl-verify-peers", 0, TOGGLE, ROUTES(checks_servers),
	  "check the servers' certificates" },
	{ "ssl-require-peer-certs", 0, TOGGLE, ROUTES(checks_clients),
	  "clients need a certificate" },
	{ "async-dir", 'a', TEXT, ROUTES(spool),
	  "folder for deletes whose server is down; default: /var/spool/mcrouter" },
	{ "asynclog-disable", 0, TOGGLE, ROUTES(loses_deletes), "do not keep them" },
	{ "use-asynclog-version2", 0, TOGGLE, ROUTES(spools_as2), "keep them as AS2.0, not AS1.0" },
	{ "delete-policy", 0, TEXT, ROUTES(delete_policy),
	  "spool, failover or both, the default (not mcrouter's)" },
	{ "allow-only-gets", 0, TOGGLE, ROUTES(only_gets), "nothing is written" },
	{ "enable-logging-route", 0, TOGGLE, ROUTES(logs_requests), "log every request" },
	{ "big-value-split-threshold", 0, NUMBER, ROUTES(piece_bytes),
	  "store larger values in pieces of so many bytes" },
	{ "big-value-batch-size", 0, NUMBER, ROUTES(pieces_at_once),
	  "so many of them at the same time" },
	{ "log-path", 'L', TEXT, OWN(log_file), "file for the log" },
	{ "verbosity", 'v', NUMBER, OWN(verbosity), "1 or 2: the log says more" },
	{ "control", 0, TEXT, OWN(control), "control socket, for twinringctl (not mcrouter's)" },
	{ "metrics", 0, TEXT, OWN(metrics), "address of /metrics (not mcrouter's)" },

	{ "stats-root", 0, TUNING, 0, NULL },
	{ "stats-logging-interval", 0, TUNING, 0, NULL },
	{ "debug-fifo-root", 0, TUNING, 0, NULL },
	{ "destination-rate-limiting", 0, TUNING_TOGGLE, 0, NULL }, /* `rates` always count */
	{ "runtime-vars-file", 0, TUNING, 0, NULL },
	{ "file-observer-poll-period-ms", 0, TUNING, 0, NULL },
	{ "file-observer-sleep-before-update-ms", 0, TUNING, 0, NULL },
	{ "keepalive-idle", 'I', TUNING, 0, NULL },
	{ "keepalive-interval", 'i', TUNING, 0, NULL },
	{ "max-conns", 0, TUNING, 0, NULL },
	{ "fibers-max-pool-size", 0, TUNING, 0, NULL },
	{ "fibers-stack-size", 0, TUNING, 0, NULL },
	{ "ssl-connection-cache", 0, TUNING_TOGGLE, 0, NULL },
	{ "target-max-shadow-requests", 0, TUNING, 0, NULL },
	{ "proxy-max-inflight-requests", 0, TUNING, 0, NULL },
	{ "proxy-max-throttled-requests", 0, TUNING, 0, NULL },
};
enum { ROWS = sizeof(rows) / sizeof(rows[0]), FIRST_LONG = 256, REST = 1 };

void options_mcrouter_usage(FILE *f)
{
	fputs("Usage: mcrouter -p PORT --config file:PATH [options]\n\n", f);
	for (int i = 0; i < ROWS && rows[i].kind < TUNING; i++) {
		static const char *const values[] = { "", "=N", "=TEXT", "=TEXT", "" };
		char name[64];
		snprintf(name, sizeof(name), "--%s%s", rows[i].name, values[rows[i].kind]);
		if (rows[i].letter) fprintf(f, "  -%c, ", rows[i].letter);
		else fputs("      ", f);
		fprintf(f, "%-32s  %s\n", name, rows[i].help);
	}
	fputs("\nOther options of mcrouter are taken and have no effect.\n", f);
}

static bool is_toggle(const struct row *row)
{
	return row->kind == TOGGLE || row->kind == TUNING_TOGGLE || row->kind == VALIDATE;
}

static bool set_number(const struct row *row, uint32_t *field, const char *text, FILE *messages)
{
	uint64_t n;
	if (strcmp(text, "auto") == 0) n = 0;
	else if (!slice_number(slice_of(text), &n) || n > INT32_MAX) {
		fprintf(messages, "mcrouter: --%s must be a number, not '%s'\n", row->name, text);
		return false;
	}
	*field = (uint32_t)n;
	return true;
}

static bool is_no(const char *text)
{
	static const char *const words[] = { "0", "false", "no", "off" };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		if (strcmp(text, words[i]) == 0) return true;
	return false;
}

static bool set(struct options *o, const struct row *row, const char *text, FILE *messages)
{
	char *field = (char *)o + row->field;
	switch (row->kind) {
	case TOGGLE: *(bool *)(void *)field = !text || !is_no(text); return true;
	case NUMBER: return set_number(row, (uint32_t *)(void *)field, text, messages);
	case TEXT: *(const char **)(void *)field = text; return true;
	case CONFIG:
		if (strncmp(text, "file:", 5) == 0) o->config_file = text + 5;
		else o->config_text = text;
		return true;
	case VALIDATE:
		o->validates = true;
		o->test_config = !text || strcmp(text, "run") != 0;
		return true;
	case TUNING:
	case TUNING_TOGGLE:
		if (strstr(o->no_effect, row->name)) return true;
		strlcat(o->no_effect, " --", sizeof(o->no_effect));
		strlcat(o->no_effect, row->name, sizeof(o->no_effect));
		return true;
	}
	return false;
}

/* getopt's own tables: the long option of each row has its index. */
static void fill_tables(struct option longs[ROWS + 1], char letters[2 * ROWS + 3])
{
	char *l = letters;
	*l++ = '-'; /* tell of words between the options, too */
	*l++ = ':';
	for (int i = 0; i < ROWS; i++) {
		const int argument = is_toggle(&rows[i]) ? optional_argument : required_argument;
		longs[i] = (struct option){ rows[i].name, argument, NULL, FIRST_LONG + i };
		if (!rows[i].letter) continue;
		*l++ = rows[i].letter;
		if (argument == required_argument) *l++ = ':';
	}
	longs[ROWS] = (struct option){ 0 };
	*l = '\0';
}

/* What mcrouter does not know it ignores, with a word about it. */
static bool take(struct options *o, int c, char **argv, FILE *messages)
{
	int i = c >= FIRST_LONG ? c - FIRST_LONG : 0;
	while (c < FIRST_LONG && i < ROWS && rows[i].letter != c) i++;
	if (c == ':') {
		fprintf(messages, "mcrouter: '%s' needs a value\n", argv[optind - 1]);
		return false;
	}
	if (c != REST && c != '?' && i < ROWS) return set(o, &rows[i], optarg, messages);
	fprintf(messages, "mcrouter: '%s' is unknown, and ignored\n",
		c == REST ? optarg : argv[optind - 1]);
	return true;
}

/* --listen-sock-fd: listen at the socket's own address, by that socket. A process that takes our
 * place has the same command line, but gets its sockets from us: it finds the address in its
 * environment. */
static bool take_listen_fd(struct options *o, FILE *messages)
{
	static const char variable[] = "TWINRING_LISTEN_SOCK";
	const int fd = (int)o->listen_fd;
	char name[NET_NAME_MAX];
	int listens = 0;
	socklen_t size = sizeof(listens);
	if (!getenv(variable)) {
		if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) != 0 || !listens) {
			fprintf(messages, "mcrouter: --listen-sock-fd: %d is no listening socket\n",
				fd);
			return false;
		}
		fcntl(fd, F_SETFD, FD_CLOEXEC);
		fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
		net_local_name(fd, name);
		net_inherit(fd, NULL);
		setenv(variable, name, 1);
	}
	o->mcrouter.socket = getenv(variable);
	return true;
}

/* What follows from the options, once all are read. */
static bool conclude(struct options *o, FILE *messages)
{
	if (o->verbosity > 0) o->log_level = o->verbosity > 1 ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO;
	return o->listen_fd == OPTION_UNSET || o->test_config || take_listen_fd(o, messages);
}

bool options_parse_mcrouter(int argc, char **argv, struct options *out, FILE *messages)
{
	struct option longs[ROWS + 1];
	char letters[2 * ROWS + 3];
	bool ok = true;
	int c;
	out->mcrouter = (struct mcrouter_options){ MCROUTER_DEFAULTS, .idle_ms = 60000 };
	out->listen_fd = OPTION_UNSET;
	fill_tables(longs, letters);
	out->reload_delay_ms = 1000;
	out->dump_max_age_s = 12 * 3600;
	optind = 0; /* start over, should this not be the first time */
	opterr = 0;
	while (ok && (c = getopt_long(argc, argv, letters, longs, NULL)) != -1)
		ok = take(out, c, argv, messages);
	ok = ok && conclude(out, messages);
	const struct mcrouter_options *m = &out->mcrouter;
	if (ok && !out->help && !out->version && !out->test_config && !m->ports && !m->tls_ports &&
	    !m->socket) {
		fputs("mcrouter: no port to listen on: -p PORT\n", messages);
		return false;
	}
	return ok;
}

/* --- what it tells of itself --------------------------------------------------------------- */

/* The value of a row as text; NULL: not given. The caller frees it. */
static char *value_text(const struct options *o, const struct row *row)
{
	const char *field = (const char *)o + row->field;
	uint32_t n = 0;
	switch (row->kind) {
	case TOGGLE: return xstrdup(*(const bool *)(const void *)field ? "1" : "0");
	case NUMBER:
		memcpy(&n, field, sizeof(n));
		return n != OPTION_UNSET ? xasprintf("%u", n) : NULL;
	case TEXT: return xstrdup(*(const char *const *)(const void *)field);
	case CONFIG:
	case VALIDATE:
	case TUNING:
	case TUNING_TOGGLE: break;
	}
	return NULL;
}

/* Inside mcrouter, some options have other names than on its command line. */
static void add_inner_names(const struct options *o, json_t *options)
{
	static const char *const names[][2] = {
		{ "server_timeout", "server_timeout_ms" },
		{ "timeouts_until_tko", "failures_until_tko" },
		{ "probe_timeout_initial", "probe_delay_initial_ms" },
		{ "probe_timeout_max", "probe_delay_max_ms" },
		{ "async_dir", "async_spool" },
		{ "keepalive_count", "keepalive_cnt" },
	};
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		json_object_set(options, names[i][1], json_object_get(options, names[i][0]));
	char *region = mcrouter_region_text(o->mcrouter.region);
	json_object_set_new(options, "default_route", json_string(region));
	json_object_set_new(options, "miss_on_get_errors",
			    json_string(o->mcrouter.errors_stay ? "0" : "1"));
	free(region);
}

/* By mcrouter's own names, which have no hyphens. */
json_t *options_mcrouter_values(const struct options *o)
{
	json_t *options = json_object();
	for (int i = 0; i < ROWS; i++) {
		char name[64], *value = value_text(o, &rows[i]);
		snprintf(name, sizeof(name), "%s", rows[i].name);
		for (char *p = name; *p; p++)
			if (*p == '-') *p = '_';
		if (value) json_object_set_new(options, name, json_string(value));
		free(value);
	}
	add_inner_names(o, options);
	return options;
}

static char *command_line(char **argv)
{
	struct scratch text = { 0 };
	for (int i = 1; argv[i]; i++) scratch_printf(&text, "%s%s", i > 1 ? " " : "", argv[i]);
	scratch_put(&text, "", 1);
	text_make_printable(text.p);
	return text.p;
}

static char *pool_names(const struct topology *t)
{
	struct scratch text = { 0 };
	for (uint32_t i = 0; i < t->pool_count; i++)
		scratch_printf(&text, "%s%s", i > 0 ? "\r\n" : "", t->pools[i].name);
	scratch_put(&text, "", 1);
	return text.p;
}

/* Lines stay lines; what cannot be shown becomes a question mark. */
static void set_text(json_t *to, const char *name, char *text)
{
	json_t *value = json_string(text);
	if (!value) text_make_printable(text);
	json_object_set_new(to, name, value ? value : json_string(text));
	free(text);
}

/* The MD5 of each file, by its path. The caller frees it. */
static char *sources_info(const struct sources *sources)
{
	json_t *info = json_object();
	for (const struct source *file = sources->first; file; file = file->next) {
		char digest[33], *path = xstrdup(file->path);
		hash_md5_text(scratch_slice(&file->text), digest);
		text_make_valid(path);
		if (!file->error) json_object_set_new(info, path, json_string(digest));
		free(path);
	}
	return json_text_take(info, JSON_INDENT(2));
}

json_t *options_mcrouter_about(const struct options *o, const struct config *c)
{
	if (!o->is_mcrouter) return NULL;
	json_t *about = json_object();
	set_text(about, "version", xstrdup("mcrouter, by twinring-proxy-" TWINRING_VERSION));
	set_text(about, "commandargs", command_line(o->argv));
	set_text(about, "pools", pool_names(c->topology));
	set_text(about, "config_md5_digest", xstrdup(c->digest));
	if (!o->config_text) set_text(about, "config_file", xstrdup(o->config_file));
	set_text(about, "config_sources_info", sources_info(&c->sources));
	json_object_set_new(about, "configs_from_disk", json_integer(c->sources.is_closed));
	set_text(about, "preprocessed_config", json_text_take(config_to_json(c), JSON_INDENT(2)));
	json_object_set_new(about, "config_last_success", json_integer((json_int_t)c->loaded_s));
	json_object_set_new(about, "options", options_mcrouter_values(o));
	return about;
}

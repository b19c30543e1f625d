#include "proxy/process/options_mcrouter.h"

#include <fcntl.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/host_limits.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/import/mcrouter/listeners.h"
#include "common/import/mcrouter/macros.h"
#include "common/net/net.h"
#include "common/ring/hash.h"
#include "proxy/process/flavor.h"
#include "proxy/process/option_text.h"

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
	{ "listen-sock-fd", 0, NUMBER, OWN(listen_fd), "descriptor of an open listening socket" },
	{ "tcp-listen-backlog", 0, NUMBER, ROUTES(backlog), "length of the TCP accept queue" },
	{ "max-client-outstanding-reqs", 0, NUMBER, OWN(pipeline_max),
	  "requests in flight per client, before reading pauses; default: 1024" },
	{ "config", 0, CONFIG, 0, "file:PATH of the configuration, or the configuration itself" },
	{ "config-file", 'f', TEXT, OWN(config_file), "file with the configuration" },
	{ "config-str", 0, TEXT, OWN(config_text), "the configuration itself" },
	{ "config-params", 0, TEXT, ROUTES(params),
	  "values for its macros: name:value,name:value" },
	{ "validate-config", 0, VALIDATE, 0, "check the configuration and exit with 0 or 3" },
	{ "reconfiguration-delay-ms", 0, NUMBER, OWN(reload_delay_ms),
	  "milliseconds before a changed file is reloaded; default: 1000" },
	{ "disable-reload-configs", 0, TOGGLE, OWN(never_reloads), "reload only on SIGHUP" },
	{ "config-dump-root", 0, TEXT, OWN(dump_root),
	  "folder for the last good configuration; default: /var/mcrouter/config" },
	{ "max-dumped-config-age", 0, NUMBER, OWN(dump_max_age_s),
	  "maximum age of that backup at startup, in seconds; 0: no backup; default: 43200" },
	{ "route-prefix", 'R', TEXT, ROUTES(region), "/region/cluster/ of this host" },
	{ "send-invalid-route-to-default", 0, TOGGLE, ROUTES(unknown_is_region),
	  "send keys with an unknown prefix to the default route" },
	{ "num-proxies", 0, NUMBER, OWN(threads),
	  "threads; auto: one for each usable core; default: 1" },
	{ "proxy-threads", 0, NUMBER, OWN(threads), "the same" },
	{ "server-timeout", 't', NUMBER, ROUTES(timeout_ms), "request timeout in milliseconds" },
	{ "within-cluster-timeout-ms", 0, NUMBER, ROUTES(same_cluster_ms),
	  "timeout for pools in this region and cluster" },
	{ "cross-cluster-timeout-ms", 0, NUMBER, ROUTES(same_region_ms),
	  "timeout for pools in another cluster of this region" },
	{ "cross-region-timeout-ms", 0, NUMBER, ROUTES(other_region_ms),
	  "timeout for pools in another region" },
	{ "timeouts-until-tko", 0, NUMBER, ROUTES(timeouts_until_down),
	  "consecutive timeouts before a server is marked down" },
	{ "probe-timeout-initial", 'r', NUMBER, ROUTES(probe_initial_ms),
	  "milliseconds before the first probe of a down server; default: 10000" },
	{ "retry-timeout", 0, NUMBER, ROUTES(probe_initial_ms), "the same" },
	{ "probe-timeout-max", 0, NUMBER, ROUTES(probe_max_ms),
	  "maximum milliseconds between probes; default: 60000" },
	{ "disable-tko-tracking", 0, TOGGLE, ROUTES(marks_none_down), "never mark a server down" },
	{ "disable-miss-on-get-errors", 0, TOGGLE, ROUTES(errors_stay),
	  "a failed read is an error, not a miss" },
	{ "disable-miss-on-arith-errors", 0, TOGGLE, ROUTES(arithmetic_errors_stay),
	  "a failed incr or decr is an error, not NOT_FOUND" },
	{ "group-remote-errors", 0, TOGGLE, ROUTES(groups_errors),
	  "every error of a server or a route is 'remote error'" },
	{ "target-max-inflight-requests", 0, NUMBER, ROUTES(sent_max),
	  "in-flight requests per thread and server; 0: no limit" },
	{ "target-max-pending-requests", 0, NUMBER, ROUTES(unsent_max),
	  "added to a nonzero in-flight limit; further requests fail at once" },
	{ "reset-inactive-connection-interval", 0, NUMBER, ROUTES(idle_ms),
	  "milliseconds until an idle connection to a server is closed; default: 60000" },
	{ "keepalive-count", 'K', NUMBER, ROUTES(keepalive_count),
	  "0: no TCP keepalive to servers; all other numbers count as 3" },
	{ "enable-flush-cmd", 0, TOGGLE, ROUTES(allows_flush), "allow flush_all" },
	{ "pem-cert-path", 0, TEXT, ROUTES(certificate), "file with our certificate" },
	{ "pem-key-path", 0, TEXT, ROUTES(key), "file with its key" },
	{ "pem-ca-path", 0, TEXT, ROUTES(ca), "file with the CA certificates" },
	{ "server-pem-cert-path", 0, TEXT, ROUTES(listener_certificate),
	  "this and the next two: separate TLS files for the listener" },
	{ "server-pem-key-path", 0, TEXT, ROUTES(listener_key), "" },
	{ "server-pem-ca-path", 0, TEXT, ROUTES(listener_ca), "" },
	{ "ssl-verify-peers", 0, TOGGLE, ROUTES(checks_servers),
	  "check the servers' certificates" },
	{ "ssl-require-peer-certs", 0, TOGGLE, ROUTES(checks_clients),
	  "clients need a certificate" },
	{ "async-dir", 'a', TEXT, ROUTES(spool),
	  "folder for deletes whose server is down; default: /var/spool/mcrouter" },
	{ "asynclog-disable", 0, TOGGLE, ROUTES(loses_deletes), "do not spool failed deletes" },
	{ "use-asynclog-version2", 0, TOGGLE, ROUTES(spools_as2),
	  "spool in the format AS2.0, not "
	  "AS1.0" },
	{ "delete-policy", 0, TEXT, ROUTES(delete_policy),
	  "spool, failover or both; default: both (Twinring only)" },
	{ "allow-only-gets", 0, TOGGLE, ROUTES(only_gets), "allow only reads" },
	{ "enable-logging-route", 0, TOGGLE, ROUTES(logs_requests), "log every request" },
	{ "big-value-split-threshold", 0, NUMBER, ROUTES(piece_bytes),
	  "store larger values in pieces of so many bytes" },
	{ "big-value-batch-size", 0, NUMBER, ROUTES(pieces_at_once),
	  "how many pieces to send at once" },
	{ "log-path", 'L', TEXT, OWN(log_file), "file for the log" },
	{ "verbosity", 'v', NUMBER, OWN(verbosity), "1 or 2 for a more detailed log" },
	{ "stats-root", 0, TEXT, OWN(stats_root),
	  "folder for files with statistics; default: /var/mcrouter/stats" },
	{ "stats-logging-interval", 0, NUMBER, OWN(stats_files_ms),
	  "milliseconds between their updates; 0: no files; default: 10000" },
	{ "service-name", 0, TEXT, OWN(service_name),
	  "part of those files' names; default: "
	  "mcrouter" },
	{ "control", 0, TEXT, OWN(control), "control socket, for twinringctl (Twinring only)" },
	{ "metrics", 0, TEXT, OWN(metrics), "address of /metrics (Twinring only)" },
	{ "page-keys", 0, TOGGLE, OWN(page_keys),
	  "show key names on the web page (Twinring only)" },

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
	fputs("Usage: mcrouter -p PORT --config file:PATH [options] [FLAVOR]\n\n", f);
	for (int i = 0; i < ROWS && rows[i].kind < TUNING; i++) {
		static const char *const values[] = { "", "=N", "=TEXT", "=TEXT", "" };
		char name[64];
		snprintf(name, sizeof(name), "--%s%s", rows[i].name, values[rows[i].kind]);
		if (rows[i].letter) fprintf(f, "  -%c, ", rows[i].letter);
		else fputs("      ", f);
		fprintf(f, "%-32s  %s\n", name, rows[i].help);
	}
	fputs("\nOther options of mcrouter are accepted and have no effect.\n", f);
}

static bool is_toggle(const struct row *row)
{
	return row->kind == TOGGLE || row->kind == TUNING_TOGGLE || row->kind == VALIDATE;
}

/* Inside mcrouter and in its flavor files, some options have other names than on its command line.
 */
static const char *const inner_names[][2] = {
	{ "server_timeout", "server_timeout_ms" },
	{ "timeouts_until_tko", "failures_until_tko" },
	{ "probe_timeout_initial", "probe_delay_initial_ms" },
	{ "probe_timeout_max", "probe_delay_max_ms" },
	{ "async_dir", "async_spool" },
	{ "keepalive_count", "keepalive_cnt" },
	{ "keepalive_idle", "keepalive_idle_s" },
	{ "keepalive_interval", "keepalive_interval_s" },
	{ "route_prefix", "default_route" },
	{ "port", "ports" },
	{ "ssl_port", "ssl_ports" },
	{ "log_path", "log_file" },
};
enum { INNER_NAMES = sizeof(inner_names) / sizeof(inner_names[0]), THREADS_MAX = 1024 };

/* --- values -------------------------------------------------------------------------------- */

/* Takes `text`, which may be NULL, and returns a copy that lives as long as the options. */
static const char *keep(struct options *o, char *text)
{
	if (!text) return NULL;
	json_t *kept = json_string_nocheck(text);
	json_array_append_new(o->texts, kept);
	free(text);
	return json_string_value(kept);
}

__attribute__((format(printf, 2, 3))) static void add_warning(struct options *o, const char *format,
							      ...)
{
	char text[400];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	text_make_printable(text);
	json_array_append_new(o->warnings, json_string(text));
}

/* The texts that have a form of their own. All others are paths or names. */
static const struct form {
	size_t field;
	char *(*clean)(const char *text);
	const char *wanted;
} forms[] = {
	{ ROUTES(ports), option_ports, "a list of ports" },
	{ ROUTES(tls_ports), option_ports, "a list of ports" },
	{ ROUTES(addresses), option_list, "a list of addresses" },
	{ ROUTES(params), option_list, "a list of name:value" },
	{ ROUTES(region), option_route_prefix, "/region/cluster/" },
	{ ROUTES(delete_policy), option_delete_policy, "both, spool or failover" },
};

/* The setters return NULL, or what the value should have been. */

static const char *set_text_value(struct options *o, const struct row *row, const char *text)
{
	struct form form = { row->field, option_name, "a path or a name" };
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++)
		if (forms[i].field == row->field) form = forms[i];
	/* An empty folder switches these two off. */
	const bool is_off =
	    !*text && (row->field == OWN(dump_root) || row->field == OWN(stats_root));
	const char *value = is_off ? "" : keep(o, form.clean(text));
	if (!value) return form.wanted;
	memcpy((char *)o + row->field, &value, sizeof(value));
	return NULL;
}

static const char *set_number(struct options *o, const struct row *row, const char *text)
{
	const bool is_threads = row->field == OWN(threads);
	const bool is_auto = strcmp(text, "auto") == 0 && row->field != OWN(listen_fd);
	const char *digits =
	    is_auto ? "0" : keep(o, option_number(text, is_threads ? THREADS_MAX : INT32_MAX));
	if (!digits) return is_threads ? "a number up to 1024" : "a number up to 2147483647";
	const uint32_t n = (uint32_t)strtoul(digits, NULL, 10);
	memcpy((char *)o + row->field, &n, sizeof(n));
	return NULL;
}

static const char *set_toggle(struct options *o, const struct row *row, const char *text)
{
	const char *digit = keep(o, option_toggle(text));
	if (!digit) return "0 or 1";
	*(bool *)(void *)((char *)o + row->field) = *digit == '1';
	return NULL;
}

/* JSON stays as it was written, because config_md5_digest is made of it. */
static const char *set_config(struct options *o, const struct row *row, const char *text,
			      const char *written)
{
	const bool is_file = row->kind == CONFIG && strncmp(text, "file:", 5) == 0;
	if (!*(is_file ? text + 5 : text)) return "a configuration";
	if (is_file) o->config_file = text + 5;
	o->config_text = is_file ? NULL : written;
	return NULL;
}

static const char *set_value(struct options *o, const struct row *row, const char *written)
{
	const char *text = keep(o, option_trim(written));
	switch (row->kind) {
	case TOGGLE: return set_toggle(o, row, text);
	case NUMBER: return set_number(o, row, text);
	case TEXT:
		if (row->field == OWN(config_text)) return set_config(o, row, text, written);
		return set_text_value(o, row, text);
	case CONFIG: return set_config(o, row, text, written);
	case VALIDATE:
		/* A mistyped check must not start a server. */
		o->validates = true;
		o->test_config = strcmp(text, "run") != 0;
		break;
	case TUNING:
	case TUNING_TOGGLE:
		strlcat(o->no_effect, " --", sizeof(o->no_effect));
		strlcat(o->no_effect, row->name, sizeof(o->no_effect));
		break;
	}
	return NULL;
}

static void set(struct options *o, const struct row *row, const char *given)
{
	const char *text = keep(o, option_put_cores(given, host_cores()));
	const char *wanted = set_value(o, row, text);
	if (wanted)
		add_warning(o, "--%s must be %s, not '%.100s': the default stays", row->name,
			    wanted, text);
}

/* --- command line and flavor --------------------------------------------------------------- */

/* What was written, before any value is checked. Of an option that is given twice, the last value
 * counts. */
struct written {
	const char *values[ROWS]; /* NULL: not given */
	const char *flavor;	  /* NULL: none */
	bool may_be_value; /* the argument before this one was an unknown option without "=" */
};

/* Two rows may be names of one option. Its value is kept at the first. */
static int first_row(int i)
{
	const int before = i > 0 ? i - 1 : i;
	return rows[i].kind == NUMBER && rows[before].field == rows[i].field ? before : i;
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

/* A word that belongs to no option names the flavor. */
static void take_word(struct options *o, struct written *w, const char *word)
{
	if (!*word) return;
	const bool is_first = !w->flavor && !w->may_be_value;
	if (is_first || (flavor_exists(word) && !(w->flavor && flavor_exists(w->flavor))))
		w->flavor = word;
	else add_warning(o, "'%.200s' is unknown, and ignored", word);
}

/* What mcrouter does not know it ignores, with a word about it. */
static void take(struct options *o, struct written *w, int c, char **argv)
{
	const char *argument = argv[optind - 1];
	int i = c >= FIRST_LONG ? c - FIRST_LONG : 0;
	while (c < FIRST_LONG && i < ROWS && rows[i].letter != c) i++;
	if (c == REST) take_word(o, w, keep(o, option_trim(optarg)));
	else if (c == ':') add_warning(o, "'%.200s' needs a value, and is ignored", argument);
	else if (c == '?' && optopt > 0 && optopt < FIRST_LONG)
		add_warning(o, "'-%c' is unknown, and ignored", optopt);
	else if (i == ROWS) add_warning(o, "'%.200s' is unknown, and ignored", argument);
	else if (!optarg) w->values[i] = "1";
	else w->values[first_row(i)] = c < FIRST_LONG && *optarg == '=' ? optarg + 1 : optarg;
	w->may_be_value = c == '?' && !strchr(argument, '=');
}

/* Lists of arguments, as in Kubernetes, often have an option and its value in one: "-p 5000".
 * Returns arguments as a shell would have made them. The caller frees the array. */
static char **split_arguments(struct options *o, int *argc, char **argv)
{
	char **out = xcalloc(2 * (size_t)*argc + 1, sizeof(*out));
	int n = 0;
	for (int i = 0; i < *argc; i++) {
		const char *text = keep(o, option_join_long(argv[i]));
		const char *start = text + strspn(text, " \t");
		if (start[0] == '-' && start[1] && start[1] != '-') {
			const bool has_blank = start[2] == ' ' || start[2] == '\t';
			if (has_blank) out[n++] = (char *)keep(o, xstrndup(start, 2));
			text = has_blank ? start + 3 : start;
			if (has_blank && !*text && i + 1 < *argc && argv[i + 1][0] != '-') continue;
		}
		out[n++] = (char *)text;
	}
	*argc = n;
	return out;
}

static void read_arguments(struct options *o, struct written *w, int argc, char **argv)
{
	struct option longs[ROWS + 1];
	char letters[2 * ROWS + 3];
	char **arguments = split_arguments(o, &argc, argv);
	int c;
	fill_tables(longs, letters);
	optind = 0; /* start over, should this not be the first time */
	opterr = 0;
	while ((c = getopt_long(argc, arguments, letters, longs, NULL)) != -1)
		take(o, w, c, arguments);
	for (int i = optind; i < argc; i++) take_word(o, w, arguments[i]); /* behind "--" */
	free(arguments);
}

/* The row of an option of a flavor file; ROWS: there is none. */
static int row_of_inner_name(const char *inner)
{
	char name[64];
	for (int i = 0; i < INNER_NAMES; i++)
		if (strcmp(inner, inner_names[i][1]) == 0) inner = inner_names[i][0];
	snprintf(name, sizeof(name), "%s", inner);
	for (char *p = name; *p; p++)
		if (*p == '_') *p = '-';
	int i = 0;
	while (i < ROWS && strcmp(rows[i].name, name) != 0) i++;
	return i;
}

/* The command line goes before the flavor. */
static void read_flavor(struct options *o, struct written *w)
{
	json_t *values = json_object(), *value;
	const char *name;
	flavor_read(w->flavor, values, o->warnings);
	json_object_foreach (values, name, value) {
		const char *text = keep(o, xstrdup(json_string_value(value)));
		const char *toggle = keep(o, option_toggle(text));
		int i = row_of_inner_name(name);
		if (i == ROWS && toggle) {
			/* miss_on_get_errors is the opposite of --disable-miss-on-get-errors. */
			i = row_of_inner_name(keep(o, xasprintf("disable_%s", name)));
			text = *toggle == '1' ? "0" : "1";
		}
		if (i == ROWS)
			add_warning(o, "'%.200s' of the flavor is unknown, and ignored", name);
		else if (!w->values[first_row(i)]) w->values[first_row(i)] = text;
	}
	json_decref(values);
	o->router_name = keep(o, flavor_router_name(w->flavor));
}

/* --- where to listen ----------------------------------------------------------------------- */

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
			fprintf(messages,
				"mcrouter: --listen-sock-fd: %d is not a listening socket\n", fd);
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

static bool refuse(FILE *messages, const char *option, const char *value, const char *why)
{
	fprintf(messages, "mcrouter: %s: '%.200s' %s\n", option, value, why);
	return false;
}

static bool can_listen_at(const char *text, const char **why_out)
{
	struct listen_spec spec;
	const bool is_good = listen_spec_parse(text, &spec, why_out);
	listen_spec_fini(&spec);
	return is_good;
}

static bool list_has(struct options *o, const char *list, const char *item)
{
	return list && strstr(keep(o, xasprintf(",%s,", list)), keep(o, xasprintf(",%s,", item)));
}

/* A wrong address is an error: the default, all addresses, would open the port too widely. */
static bool check_addresses(struct options *o, FILE *messages)
{
	const char *given = o->mcrouter.addresses, *usable = "", *why = "";
	const bool has_v6 = mcrouter_host_has_ipv6();
	const bool has_all = list_has(o, given, "::") || list_has(o, given, "[::]");
	for (const char *rest = given; *rest; rest += strspn(rest, ",")) {
		const char *host = keep(o, xstrndup(rest, strcspn(rest, ",")));
		const bool is_v6 = strchr(host, ':') != NULL;
		rest += strlen(host);
		if (!can_listen_at(
			keep(o, xasprintf(is_v6 && *host != '[' ? "[%s]:1" : "%s:1", host)),
			&why) ||
		    *host == '/')
			return refuse(messages, "--listen-addresses", host,
				      "is not an address or host name");
		if (is_v6 && !has_v6)
			add_warning(o, "--listen-addresses: %s is left out: this host has no IPv6",
				    host);
		else usable = keep(o, xasprintf("%s,%s", usable, host));
	}
	/* Our socket for "::" takes IPv4 clients too, and would collide with any other. */
	o->mcrouter.addresses = !has_all ? keep(o, option_list(usable)) : has_v6 ? "::" : "0.0.0.0";
	return o->mcrouter.addresses || refuse(messages, "--listen-addresses", given, "needs IPv6");
}

static bool check_socket(struct options *o, FILE *messages)
{
	const char *path = o->mcrouter.socket, *why = "";
	if (can_listen_at(path, &why)) return true;
	const char *here = *path == '/' ? NULL : keep(o, getcwd(NULL, 0));
	if (here) path = keep(o, xasprintf("%s/%s", here, path));
	/* Behind a blank, an address has the mode of its file. 0 leaves the mode to the umask. */
	o->mcrouter.socket = strchr(path, ' ') ? keep(o, xasprintf("%s 0", path)) : path;
	return can_listen_at(o->mcrouter.socket, &why) ||
	       refuse(messages, "--unix-domain-sock", path, why);
}

static bool check_tls_ports(struct options *o, FILE *messages)
{
	const struct mcrouter_options *m = &o->mcrouter;
	if (!(m->certificate || m->listener_certificate) || !(m->key || m->listener_key))
		return refuse(messages, "--ssl-port", m->tls_ports,
			      "needs --pem-cert-path and --pem-key-path");
	if (m->checks_clients && !m->ca && !m->listener_ca)
		return refuse(messages, "--ssl-port", m->tls_ports,
			      "needs --pem-ca-path for --ssl-require-peer-certs");
	for (const char *rest = m->tls_ports; *rest; rest += strspn(rest, ",")) {
		const char *port = keep(o, xstrndup(rest, strcspn(rest, ",")));
		rest += strlen(port);
		if (list_has(o, m->ports, port))
			return refuse(messages, "--ssl-port", port, "is a port of --port, too");
	}
	return true;
}

static bool check_listeners(struct options *o, FILE *messages)
{
	struct mcrouter_options *m = &o->mcrouter;
	if (m->addresses && !check_addresses(o, messages)) return false;
	if (m->socket && !check_socket(o, messages)) return false;
	if (m->tls_ports && !check_tls_ports(o, messages)) return false;
	if (o->listen_fd != OPTION_UNSET && !o->test_config) return take_listen_fd(o, messages);
	if (m->ports || m->tls_ports || m->socket) return true;
	if (o->listen_fd != OPTION_UNSET) {
		m->ports = "0"; /* a check opens no port, and need not have the socket */
		return true;
	}
	fputs("mcrouter: no port to listen on: -p PORT\n", messages);
	return false;
}

/* What follows from the options, once all are read. */
static bool conclude(struct options *o, const char *default_file, FILE *messages)
{
	const char *ports = o->mcrouter.ports ? o->mcrouter.ports : "0";
	if (o->verbosity > 0) o->log_level = o->verbosity > 1 ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO;
	if (o->threads == 0) o->threads = host_usable_cores();
	if (!o->router_name) o->router_name = keep(o, xstrndup(ports, strcspn(ports, ",")));
	if (o->help || o->version) return true;
	if (!check_listeners(o, messages)) return false;
	if (o->config_text || o->config_file != default_file || access(default_file, F_OK) == 0)
		return true;
	fputs("mcrouter: no configuration: --config file:PATH\n", messages);
	return false;
}

bool options_parse_mcrouter(int argc, char **argv, struct options *out, FILE *messages)
{
	const char *default_file = out->config_file;
	struct written w = { 0 };
	out->mcrouter = (struct mcrouter_options){ MCROUTER_DEFAULTS, .idle_ms = 60000 };
	out->listen_fd = OPTION_UNSET;
	out->reload_delay_ms = 1000;
	out->dump_max_age_s = 12 * 3600;
	out->threads = 1;
	out->stats_files_ms = 10000;
	out->service_name = "mcrouter";
	out->warnings = json_array();
	out->texts = json_array();
	read_arguments(out, &w, argc, argv);
	if (w.flavor) read_flavor(out, &w);
	for (int i = 0; i < ROWS; i++)
		if (w.values[i] && rows[i].kind != CONFIG) set(out, &rows[i], w.values[i]);
	/* --config goes before --config-file and --config-str. */
	const int config = row_of_inner_name("config");
	if (w.values[config]) set(out, &rows[config], w.values[config]);
	const bool ok = conclude(out, default_file, messages);
	for (size_t i = 0; i < json_array_size(out->warnings); i++)
		fprintf(messages, "mcrouter: %s\n",
			json_string_value(json_array_get(out->warnings, i)));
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

static void add_inner_names(const struct options *o, json_t *options)
{
	for (int i = 0; i < INNER_NAMES; i++)
		json_object_set(options, inner_names[i][1],
				json_object_get(options, inner_names[i][0]));
	json_object_set_new(options, "router_name", json_string(o->router_name));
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

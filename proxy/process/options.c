#include "proxy/process/options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/import/load.h"
#include "proxy/process/options_dynomite.h"
#include "proxy/process/options_mcrouter.h"
#include "proxy/process/quick_pool.h"
#include "proxy/stats/dynomite_info.h"
#include "proxy/stats/manual.h"

#define DEBIAN_CONFIG	"/etc/nutcracker/nutcracker.yml"
#define DEBIAN_RUN_DIR	"/run/nutcracker"
#define DEBIAN_LOG_DIR	"/var/log/nutcracker"
#define DYNOMITE_CONFIG "conf/dynomite.yml"

enum option_kind { FLAG, NUMBER, PORT, STRING, FILE_NAME, LIST /* it may be repeated */ };

/* One table makes the parser and the help. */
struct proxy_option {
	const char *name;
	char letter; /* 0: none, and unknown to nutcracker */
	enum option_kind kind;
	size_t field; /* offset in struct options */
	uint32_t min, max;
	const char *help;
	const char *nutcracker_default;
	const char *our_default;
};

#define FIELD(name) offsetof(struct options, name)

static const struct proxy_option own_rows[] = {
	{ "help", 'h', FLAG, FIELD(help), 0, 0, "this help", NULL, NULL },
	{ "version", 'V', FLAG, FIELD(version), 0, 0, "show version and exit", NULL, NULL },
	{ "test-conf", 't', FLAG, FIELD(test_config), 0, 0,
	  "test configuration for syntax errors and exit", NULL, NULL },
	{ "daemonize", 'd', FLAG, FIELD(daemonize), 0, 0, "run as a daemon", NULL, NULL },
	{ "describe-stats", 'D', FLAG, FIELD(describe_stats), 0, 0,
	  "print stats description and exit", NULL, NULL },
	{ "verbose", 'v', NUMBER, FIELD(log_level), 0, 11, "set logging level (min: 0, max: 11)",
	  "5", "5" },
	{ "output", 'o', FILE_NAME, FIELD(log_file), 0, 0, "set logging file", "stderr", "stderr" },
	{ "conf-file", 'c', FILE_NAME, FIELD(config_file), 0, 0, "set configuration file",
	  "conf/nutcracker.yml", "/etc/twinring/proxy.yml" },
	{ "servers", 0, LIST, FIELD(servers), 0, 0, "serve HOST:PORT,HOST:PORT,... without a file",
	  NULL, NULL },
	{ "listen", 0, STRING, FIELD(listen), 0, 0, "with --servers: the address for clients", NULL,
	  QUICK_POOL_LISTEN },
	{ "protocol", 0, STRING, FIELD(protocol), 0, 0, "with --servers: memcached or redis", NULL,
	  "ask the servers" },
	{ "stats-port", 's', PORT, FIELD(stats_port), 1, 65535, "set stats monitoring port",
	  "22222", "off" },
	{ "stats-addr", 'a', STRING, FIELD(stats_addr), 0, 0, "set stats monitoring ip", "0.0.0.0",
	  "127.0.0.1" },
	{ "stats-interval", 'i', NUMBER, FIELD(stats_interval_ms), 0, INT32_MAX,
	  "ignored: stats are always current", NULL, NULL },
	{ "pid-file", 'p', FILE_NAME, FIELD(pid_file), 0, 0, "set pid file", "off", "off" },
	{ "mbuf-size", 'm', NUMBER, FIELD(mbuf_size), OPTION_MBUF_MIN, OPTION_MBUF_MAX,
	  "set size of mbuf chunk in bytes (ignored)", "16384 bytes", NULL },
	{ "threads", 0, NUMBER, FIELD(threads), 0, 1024, "set number of workers",
	  "one per usable core", "one per usable core" },
	{ "control", 0, FILE_NAME, FIELD(control), 0, 0, "set control socket", NULL, "off" },
	{ "metrics", 0, STRING, FIELD(metrics), 0, 0, "set address of /metrics (HTTP)", NULL,
	  "off" },
	{ "page-keys", 0, FLAG, FIELD(page_keys), 0, 0, "show key names on the web page", NULL,
	  NULL },
	{ "where", 0, STRING, FIELD(where_pool), 0, 0, "print which server owns each KEY and exit",
	  NULL, NULL },
	{ "dump-config", 0, FLAG, FIELD(dump_config), 0, 0,
	  "print the effective configuration and exit", NULL, NULL },
	{ "secrets", 0, FLAG, FIELD(secrets), 0, 0, "with --dump-config: print passwords, too",
	  NULL, NULL },
};

/* Only older versions of Dynomite had -g, -s, -a and -i. */
static const struct proxy_option dynomite_rows[] = {
	{ "help", 'h', FLAG, FIELD(help), 0, 0, "this help", NULL, NULL },
	{ "version", 'V', FLAG, FIELD(version), 0, 0, "show version and exit", NULL, NULL },
	{ "test-conf", 't', FLAG, FIELD(test_config), 0, 0,
	  "test configuration for syntax errors and exit", NULL, NULL },
	{ "daemonize", 'd', FLAG, FIELD(daemonize), 0, 0, "run as a daemon", NULL, NULL },
	{ "describe-stats", 'D', FLAG, FIELD(describe_stats), 0, 0,
	  "print stats description and exit", NULL, NULL },
	{ "verbosity", 'v', NUMBER, FIELD(log_level), 0, 11, "set logging level (min: 0, max: 11)",
	  NULL, "5" },
	{ "output", 'o', FILE_NAME, FIELD(log_file), 0, 0, "set logging file", NULL, "stderr" },
	{ "conf-file", 'c', FILE_NAME, FIELD(config_file), 0, 0, "set configuration file", NULL,
	  DYNOMITE_CONFIG },
	{ "pid-file", 'p', FILE_NAME, FIELD(pid_file), 0, 0, "set pid file", NULL, "off" },
	{ "stats-port", 's', PORT, FIELD(stats_port), 1, 65535, "set HTTP port", NULL,
	  "as in stats_listen" },
	{ "stats-addr", 'a', STRING, FIELD(stats_addr), 0, 0, "set HTTP address", NULL,
	  "as in stats_listen" },
	{ "stats-interval", 'i', NUMBER, FIELD(stats_interval_ms), 0, INT32_MAX,
	  "ignored: stats are always current", NULL, NULL },
	{ "mbuf-size", 'm', NUMBER, FIELD(mbuf_size), OPTION_MBUF_MIN, 512000,
	  "ignored: buffers take the memory that they need", NULL, NULL },
	{ "max-msgs", 'M', NUMBER, FIELD(max_msgs), 1, INT32_MAX,
	  "ignored: one limit in bytes holds for all buffers", NULL, NULL },
	{ "admin-operation", 'x', NUMBER, FIELD(admin_operation), 0, INT32_MAX,
	  "not supported, unless 0", NULL, NULL },
	{ "gossip", 'g', FLAG, FIELD(gossip), 0, 0, "not supported", NULL, NULL },
	{ "state", 0, STRING, FIELD(state), 0, 0, "start in state standby or writes_only", NULL,
	  "normal" },
	{ "spool", 0, FILE_NAME, FIELD(spool), 0, 0, "set folder for missed and unfinished writes",
	  NULL, "/var/spool/dynomite" },
	{ "no-heal", 0, FLAG, FIELD(no_heal), 0, 0, "do not repair writes that a rack has missed",
	  NULL, NULL },
	{ "page-keys", 0, FLAG, FIELD(page_keys), 0, 0,
	  "show hot keys and the keys of slow requests on the HTTP port", NULL, NULL },
	{ "write-extra-ms", 0, NUMBER, FIELD(write_extra_ms), 0, INT32_MAX,
	  "set how much longer than reads the writes to other nodes wait", NULL, "20000" },
	{ "threads", 0, NUMBER, FIELD(threads), 0, 1024, "set number of workers", NULL,
	  "1; with one rack, one per core" },
	{ "control", 0, FILE_NAME, FIELD(control), 0, 0, "set control socket", NULL, "off" },
	{ "where", 0, STRING, FIELD(where_pool), 0, 0,
	  "print which node of rack DC/RACK owns each KEY and exit", NULL, NULL },
	{ "dump-config", 0, FLAG, FIELD(dump_config), 0, 0,
	  "print the effective configuration and exit", NULL, NULL },
};

enum {
	OWN_ROWS = sizeof(own_rows) / sizeof(own_rows[0]),
	DYNOMITE_ROWS = sizeof(dynomite_rows) / sizeof(dynomite_rows[0]),
	ROWS_MAX = OWN_ROWS + DYNOMITE_ROWS,
};

static const struct proxy_option *options_rows(const struct options *o, int *count_out)
{
	*count_out = o->is_dynomite ? DYNOMITE_ROWS : OWN_ROWS;
	return o->is_dynomite ? dynomite_rows : own_rows;
}

const char *options_program(const struct options *o)
{
	if (o->is_dynomite) return "dynomite";
	return o->nutcracker ? "nutcracker" : "twinring-proxy";
}

/* Of the rows without a letter, nutcracker has only --threads. */
static bool options_has(const struct options *o, const struct proxy_option *row)
{
	return row->letter || !o->nutcracker || row->field == FIELD(threads);
}

/* --- defaults ------------------------------------------------------------------------------ */

static bool options_is_called(const char *argv0, const char *name)
{
	const char *slash = argv0 ? strrchr(argv0, '/') : NULL;
	return argv0 && strcmp(slash ? slash + 1 : argv0, name) == 0;
}

static void options_defaults(struct options *o, bool nutcracker)
{
	*o = (struct options){
		.nutcracker = nutcracker,
		.config_file = "/etc/twinring/proxy.yml",
		.log_level = OPTION_UNSET,
		.stats_port = OPTION_UNSET,
		.stats_interval_ms = OPTION_UNSET,
		.threads = OPTION_UNSET,
		.write_extra_ms = OPTION_UNSET,
		.mbuf_size = 16384,
	};
	if (!nutcracker) return;
	o->config_file = "conf/nutcracker.yml";
	/* Debian's nutcracker looks there, and its service names no file. */
	if (access(o->config_file, F_OK) != 0 && access(DEBIAN_CONFIG, F_OK) == 0)
		o->config_file = DEBIAN_CONFIG;
	o->log_level = 5;
	o->stats_addr = "0.0.0.0";
	o->stats_port = 22222;
}

/* Debian's init script starts a daemon without options, and stops it by this pid file. */
static void options_debian_daemon(struct options *o)
{
	if (!o->nutcracker || !o->daemonize || strcmp(o->config_file, DEBIAN_CONFIG) != 0) return;
	if (!o->pid_file && access(DEBIAN_RUN_DIR, W_OK) == 0)
		o->pid_file = DEBIAN_RUN_DIR "/nutcracker.pid";
	if (!o->log_file && access(DEBIAN_LOG_DIR, W_OK) == 0)
		o->log_file = DEBIAN_LOG_DIR "/nutcracker.log";
}

/* --- help ---------------------------------------------------------------------------------- */

static void options_usage(const struct options *o, FILE *f)
{
	int count;
	const struct proxy_option *rows = options_rows(o, &count);
	if (o->is_dynomite) {
		fputs("Usage: dynomite [-?hVdDt] [-v verbosity level] [-o output file]\n"
		      "                [-c conf file] [-p pid file] [-m mbuf size]\n"
		      "                [-M max alloc messages] [--state name] [--spool folder]\n"
		      "                [--threads N] [--control path] [--where rack [key...]]\n",
		      f);
	} else if (o->nutcracker) {
		fputs("Usage: nutcracker [-?hVdDt] [-v verbosity level] [-o output file]\n"
		      "                  [-c conf file] [-s stats port] [-a stats addr]\n"
		      "                  [-i stats interval] [-p pid file] [-m mbuf size]\n"
		      "                  [--threads N]\n",
		      f);
	} else {
		fputs("Usage: twinring-proxy [-hVdDt] [-c file] [-v level] [-o file] [-p file]\n"
		      "                      [-s port] [-a addr] [-i ms] [--threads N]\n"
		      "                      [--control path] [--metrics addr] [--dump-config]\n"
		      "                      [--secrets] [--where pool [key...]]\n"
		      "       twinring-proxy --servers host:port,... [--listen addr] [--protocol "
		      "name]\n",
		      f);
	}
	fputs("\nOptions:\n", f);
	for (int i = 0; i < count; i++) {
		static const char *const values[] = { "", "=N", "=N", "=S", "=S", "=S" };
		static_assert(sizeof(values) / sizeof(values[0]) == LIST + 1);
		char name[64];
		if (!options_has(o, &rows[i])) continue;
		const char *value =
		    o->nutcracker ? rows[i].nutcracker_default : rows[i].our_default;
		snprintf(name, sizeof(name), "--%s%s", rows[i].name, values[rows[i].kind]);
		fprintf(f, rows[i].letter ? "  -%c, " : "      ", rows[i].letter);
		fprintf(f, "%-19s: %s", name, rows[i].help);
		if (value) fprintf(f, " (default: %s)", value);
		fputs("\n", f);
	}
	fputs("\n", f);
}

static void options_version(const struct options *o, FILE *f)
{
	if (o->is_mcrouter) fputs("mcrouter, by ", f);
	/* Scripts look for the name and number that they know. */
	if (o->is_dynomite)
		fputs("This is dynomite-v0.8.0 (twinring-proxy-" TWINRING_VERSION ")\n", f);
	else if (o->nutcracker)
		fputs("This is nutcracker-0.5.0 (twinring-proxy-" TWINRING_VERSION ")\n"
		      "async event backend: epoll\n\n",
		      f);
	else fputs("twinring-proxy-" TWINRING_VERSION "\n", f);
}

bool options_inform(const struct options *o)
{
	const bool stands_in = o->nutcracker || o->is_dynomite;
	FILE *f = stands_in ? stderr : stdout;
	if (!o->help && !o->version && !o->describe_stats) return false;
	if (stands_in || o->version) options_version(o, f);
	if (o->help && o->is_mcrouter) options_mcrouter_usage(f);
	else if (o->help) options_usage(o, f);
	if (o->describe_stats) {
		struct scratch text = { 0 };
		if (o->is_dynomite) dynomite_info_describe(&text);
		else stats_render_description(&text);
		fwrite(text.p, 1, text.n, f);
		scratch_fini(&text);
	}
	fflush(f);
	return true;
}

/* --- parsing ------------------------------------------------------------------------------- */

/* Decimal digits only; false when anything else, or too large for 32 bits. */
static bool options_number(const char *text, uint32_t *out)
{
	uint64_t n = 0;
	if (!*text) return false;
	for (; *text; text++) {
		if (*text < '0' || *text > '9') return false;
		n = n * 10 + (uint64_t)(*text - '0');
		if (n >= UINT32_MAX) return false;
	}
	*out = (uint32_t)n;
	return true;
}

static bool options_set_number(const struct options *o, const struct proxy_option *row,
			       const char *text, uint32_t *field, FILE *messages)
{
	uint32_t n;
	const char *program = options_program(o);
	if (!options_number(text, &n)) {
		fprintf(messages, "%s: option --%s requires a number, not '%s'\n", program,
			row->name, text);
		return false;
	}
	/* nutcracker -v 99 is as much as -v 11 */
	if ((o->nutcracker || o->is_dynomite) && row->letter == 'v' && n > row->max) n = row->max;
	if (n < row->min || n > row->max) {
		fprintf(messages, "%s: option --%s must be between %u and %u, not %s\n", program,
			row->name, row->min, row->max, text);
		return false;
	}
	*field = n;
	return true;
}

static void append_to_list(char **list, const char *text)
{
	char *before = *list;
	*list = before != NULL ? xasprintf("%s,%s", before, text) : xstrdup(text);
	free(before);
}

static bool options_set(struct options *o, const struct proxy_option *row, const char *text,
			FILE *messages)
{
	char *field = (char *)o + row->field;
	o->names_file |= row->field == FIELD(config_file);
	switch (row->kind) {
	case FLAG: *(bool *)(void *)field = true; return true;
	case NUMBER:
	case PORT: return options_set_number(o, row, text, (uint32_t *)(void *)field, messages);
	case STRING:
	case FILE_NAME: *(const char **)(void *)field = text; return true;
	case LIST: append_to_list((char **)(void *)field, text); return true;
	}
	return false;
}

static bool options_bad(const struct options *o, int c, char **argv, FILE *messages)
{
	static const char *const wants[] = { "nothing",	 "a number",	"a number",
					     "a string", "a file name", "a list" };
	static_assert(sizeof(wants) / sizeof(wants[0]) == LIST + 1);
	const char *program = options_program(o);
	int count;
	const struct proxy_option *rows = options_rows(o, &count);
	for (int i = 0; i < count && c == ':'; i++) {
		if (optopt != rows[i].letter && optopt != 256 + i) continue;
		fprintf(messages, "%s: option --%s requires %s\n", program, rows[i].name,
			wants[rows[i].kind]);
		return false;
	}
	if (optopt > 0 && optopt < 256)
		fprintf(messages, "%s: invalid option -- '%c'\n", program, optopt);
	else fprintf(messages, "%s: invalid option '%s'\n", program, argv[optind - 1]);
	return false;
}

static bool options_operands(struct options *o, int argc, char **argv, FILE *messages)
{
	if (o->where_pool) {
		o->where_keys = argv + optind;
		o->where_key_count = (uint32_t)(argc - optind);
		return true;
	}
	if (optind == argc || o->nutcracker || o->is_dynomite) return true; /* these ignore them */
	fprintf(messages, "%s: unexpected argument '%s'\n", options_program(o), argv[optind]);
	return false;
}

static bool options_check_servers(const struct options *o, FILE *messages)
{
	const char *wrong = NULL;
	if (o->servers && o->names_file) wrong = "give --servers or --conf-file, not both";
	if (!o->servers && (o->listen || o->protocol))
		wrong = "--listen and --protocol need --servers";
	if (wrong) fprintf(messages, "%s: %s\n", options_program(o), wrong);
	return !wrong;
}

/* getopt's own tables: every row is the long option of its index. */
static void options_tables(const struct options *o, struct option longs[ROWS_MAX + 1],
			   char letters[2 * ROWS_MAX + 2])
{
	char *l = letters;
	int n = 0, count;
	const struct proxy_option *rows = options_rows(o, &count);
	*l++ = ':'; /* tell a missing argument from an unknown option; print nothing */
	for (int i = 0; i < count; i++) {
		if (!options_has(o, &rows[i])) continue;
		int argument = rows[i].kind == FLAG ? no_argument : required_argument;
		longs[n++] = (struct option){ rows[i].name, argument, NULL, 256 + i };
		/* These abbreviations are older than the options that would make them ambiguous. */
		if (rows[i].field == FIELD(secrets) || rows[i].field == FIELD(pid_file))
			longs[n++] =
			    (struct option){ rows[i].letter ? "p" : "se", argument, NULL, 256 + i };
		if (!rows[i].letter) continue;
		*l++ = rows[i].letter;
		if (argument == required_argument) *l++ = ':';
	}
	longs[n] = (struct option){ 0 };
	*l = 0;
}

bool options_parse(int argc, char **argv, struct options *out, FILE *messages)
{
	struct option longs[ROWS_MAX + 1];
	char letters[2 * ROWS_MAX + 2];
	int c, count;
	bool ok = true;
	options_defaults(out, options_is_called(argv[0], "nutcracker"));
	out->argv = argv;
	out->is_mcrouter = options_is_called(argv[0], "mcrouter");
	if (out->is_mcrouter) return options_parse_mcrouter(argc, argv, out, messages);
	out->is_dynomite = options_is_called(argv[0], "dynomite");
	if (out->is_dynomite) {
		out->config_file = DYNOMITE_CONFIG;
		out->mbuf_size = 0;
	}
	const struct proxy_option *rows = options_rows(out, &count);
	options_tables(out, longs, letters);
	optind = 0; /* start over, should this not be the first time */
	opterr = 0;
	while (ok && (c = getopt_long(argc, argv, letters, longs, NULL)) != -1) {
		int i = c >= 256 ? c - 256 : 0;
		while (c < 256 && i < count && rows[i].letter != c) i++;
		if (c == '?' || c == ':' || i == count) ok = options_bad(out, c, argv, messages);
		else ok = options_set(out, &rows[i], optarg, messages);
	}
	ok = ok && options_operands(out, argc, argv, messages) &&
	     options_check_servers(out, messages);
	if (!ok) options_usage(out, messages);
	options_debian_daemon(out);
	return ok && (!out->is_dynomite || options_dynomite_check(out, messages));
}

void options_fini(struct options *o)
{
	json_decref(o->warnings);
	json_decref(o->texts);
	free(o->pending_folder);
	free(o->servers);
	o->pending_folder = o->servers = NULL;
	o->warnings = o->texts = NULL;
}

/* mcrouter's configuration does not say where to listen, so that it can only be used with its
 * command line. */
static enum err options_check_form(const struct options *o, struct config **c,
				   struct config_issues *issues)
{
	struct report r = { .label = o->config_file };
	if (o->is_mcrouter || !*c || (*c)->syntax != CONFIG_MCROUTER) return ERR_NONE;
	report_error(&r, NULL, AT_VALUE,
		     "this is a configuration of mcrouter: start the program by the name mcrouter, "
		     "with the options of mcrouter");
	config_free(c);
	config_issues_fini(issues);
	config_issues_take(issues, &r);
	report_fini(&r);
	return ERR_INVALID;
}

enum err options_load_config(const struct options *o, struct sources *kept,
			     struct config **config_out, struct config_issues *issues_out)
{
	struct mcrouter_options mcrouter = o->mcrouter;
	const struct mcrouter_options *m = o->is_mcrouter ? &mcrouter : NULL;
	enum err e;
	if (m) mcrouter.by_name = options_mcrouter_values(o);
	if (kept) e = config_load_sources(kept, m, config_out, issues_out);
	else if (o->is_dynomite) e = config_load_dynomite(o->config_file, config_out, issues_out);
	else if (o->servers)
		e = config_parse(o->config_text, strlen(o->config_text), o->config_file, config_out,
				 issues_out);
	else if (!o->config_text) e = config_load(o->config_file, m, config_out, issues_out);
	else
		e = config_parse_mcrouter(o->config_text, strlen(o->config_text), "--config", m,
					  config_out, issues_out);
	json_decref(mcrouter.by_name);
	if (e == ERR_NONE && !o->dump_config) e = config_check_servable(config_out, issues_out);
	return e == ERR_NONE ? options_check_form(o, config_out, issues_out) : e;
}

bool options_stats_listen(const struct options *o, char *text, size_t size)
{
	const char *addr = o->stats_addr ? o->stats_addr : "127.0.0.1";
	unsigned port = o->stats_port != OPTION_UNSET ? o->stats_port : 22222;
	if (o->is_dynomite || (!o->stats_addr && o->stats_port == OPTION_UNSET)) return false;
	if (addr[0] == '/') snprintf(text, size, "%s", addr);
	else if (strchr(addr, ':') && addr[0] != '[') snprintf(text, size, "[%s]:%u", addr, port);
	else snprintf(text, size, "%s:%u", addr, port);
	return true;
}

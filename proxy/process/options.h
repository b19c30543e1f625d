/* options.h - the command line of twinring-proxy, which is also that of nutcracker or mcrouter when
 * the program has that name.
 *
 * Threads:   main only: getopt(3) has global variables.
 * Ownership: strings are argv's and live as long.
 * Errors:    are written to `messages`, with the usage.
 */
#ifndef TWINRING_PROXY_PROCESS_OPTIONS_H
#define TWINRING_PROXY_PROCESS_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/model/config.h"
#include "common/import/mcrouter/reader.h"

enum { OPTION_UNSET = UINT32_MAX };
enum { OPTION_MBUF_MIN = 512, OPTION_MBUF_MAX = 16777216 };

struct options {
	bool nutcracker;  /* called by that name: its defaults, its streams    */
	bool is_mcrouter; /* called by that name: `mcrouter` counts           */
	bool help;	  /* these three: see options_inform()                 */
	bool version;
	bool describe_stats;
	bool test_config; /* say whether the file is right, and exit           */
	bool dump_config; /* print the effective configuration, and exit       */
	bool secrets;	  /* print passwords as they are                       */
	bool daemonize;
	char **argv;
	const char *config_file; /* never NULL                                  */
	const char *where_pool;	 /* say which server owns each key, and exit    */
	char **where_keys;
	uint32_t where_key_count;

	/* What the command line says here goes before the configuration file. */
	const char *log_file;	    /* NULL: not given                          */
	uint32_t log_level;	    /* OPTION_UNSET: not given; else 0..11      */
	const char *stats_addr;	    /* NULL: not given                          */
	uint32_t stats_port;	    /* OPTION_UNSET: not given                  */
	uint32_t stats_interval_ms; /* OPTION_UNSET: not given; unused          */
	const char *pid_file;	    /* NULL: none                               */
	const char *control;	    /* NULL: not given                          */
	const char *metrics;	    /* NULL: not given; "host:port" or a path   */
	uint32_t threads;	    /* OPTION_UNSET: not given; 0: one per core */
	uint32_t mbuf_size;	    /* accepted for nutcracker's sake, unused   */

	uint32_t pipeline_max; /* 0: not given                             */

	struct mcrouter_options mcrouter;
	const char *config_text;  /* instead of a file; or NULL */
	bool validates;		  /* --validate-config, also with "=run" */
	bool never_reloads;	  /* --disable-reload-configs */
	uint32_t reload_delay_ms; /* --reconfiguration-delay-ms */
	const char *dump_root;	  /* --config-dump-root; NULL: not given */
	uint32_t dump_max_age_s;  /* --max-dumped-config-age; 0: no copy is kept */
	bool arithmetic_errors_stay, groups_errors; /* of mcrouter's command line, too */
	uint32_t verbosity, listen_fd;
	char no_effect[1024]; /* such options that were given: " --stats-root --debug-fifo-root" */
};

/* false: the reason and the usage were written to `messages`; exit with 1. */
bool options_parse(int argc, char **argv, struct options *out, FILE *messages);

/* Read the configuration that the command line names, as config_load() does. If `kept` is not NULL,
 * its files are taken instead of those on the disk. */
enum err options_load_config(const struct options *o, struct sources *kept,
			     struct config **config_out, struct config_issues *issues_out);

/* --help, --version, --describe-stats: write what was asked for, to stderr as nutcracker does or
 * to stdout in our own name. true: that was all, exit with 0. */
bool options_inform(const struct options *o);

/* Where the command line wants the stats port, as listen_spec_parse() reads it. false: it does
 * not say. */
bool options_stats_listen(const struct options *o, char *text, size_t size);

/* --- mcrouter's, for options.c ------------------------------------------------------------- */

/* Add what the command line says to *out, which has defaults. */
bool options_parse_mcrouter(int argc, char **argv, struct options *out, FILE *messages);
void options_mcrouter_usage(FILE *f);

/* All options as texts, by name: a new reference. */
json_t *options_mcrouter_values(const struct options *o);

/* What `get __mcrouter__.NAME` answers, by name, while `c` is in force: a new reference. NULL: the
 * program is not called mcrouter. */
json_t *options_mcrouter_about(const struct options *o, const struct config *c);

/* --- `--where POOL [KEY...]` --------------------------------------------------------------- */

/* Which server owns each key, without serving anything. */

/* Print "key<TAB>ring name" for each key of the command line, or for each line of standard input.
 * Returns the exit status. */
int where_print(const struct topology *t, const struct options *o);

#endif

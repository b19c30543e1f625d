/* option_values.h - what the command line says. options.c and options_mcrouter.c fill it in.
 *
 * Threads:   written before any other thread starts.
 * Ownership: strings live until options_fini().
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_PROXY_PROCESS_OPTION_VALUES_H
#define TWINRING_PROXY_PROCESS_OPTION_VALUES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/import/mcrouter/reader.h"

enum { OPTION_UNSET = UINT32_MAX };
enum { OPTION_MBUF_MIN = 512, OPTION_MBUF_MAX = 16777216 };

struct options {
	bool nutcracker;  /* called by that name: its defaults, its streams    */
	bool is_mcrouter; /* called by that name: `mcrouter` counts           */
	bool is_dynomite; /* called by that name: the file is a dyn_o_mite.yml */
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

	/* In place of a file: quick_pool.h. NULL: not given. */
	char *servers; /* of all `--servers`, joined by commas; or NULL */
	const char *listen, *protocol;
	char *pending_folder; /* with `servers`: for the gutter's pending deletes; or NULL */
	bool names_file;      /* -c was given */

	/* What the command line says here goes before the configuration file. */
	const char *log_file;	    /* NULL: not given                          */
	uint32_t log_level;	    /* OPTION_UNSET: not given; else 0..11      */
	const char *stats_addr;	    /* NULL: not given                          */
	uint32_t stats_port;	    /* OPTION_UNSET: not given                  */
	uint32_t stats_interval_ms; /* OPTION_UNSET: not given; unused          */
	const char *pid_file;	    /* NULL: none                               */
	const char *control;	    /* NULL: not given                          */
	const char *metrics;	    /* NULL: not given; "host:port" or a path   */
	bool page_keys;		    /* the HTTP port shows keys                 */
	uint32_t threads;	    /* OPTION_UNSET: not given; 0: automatic    */
	uint32_t mbuf_size;	    /* accepted for nutcracker's sake, unused   */

	/* Only as dynomite. */
	const char *spool;	  /* NULL: not given                           */
	const char *state;	  /* the node's first state; NULL: normal      */
	uint32_t write_extra_ms;  /* OPTION_UNSET: not given                   */
	uint32_t max_msgs;	  /* unused                                    */
	uint32_t admin_operation; /* refused unless 0                          */
	bool no_heal;		  /* racks do not heal */
	bool gossip;		  /* refused                                   */

	uint32_t pipeline_max; /* 0: not given                             */

	struct mcrouter_options mcrouter;
	const char *config_text;  /* instead of a file; or NULL */
	bool validates;		  /* --validate-config, also with "=run" */
	bool never_reloads;	  /* --disable-reload-configs */
	uint32_t reload_delay_ms; /* --reconfiguration-delay-ms */
	const char *dump_root;	  /* --config-dump-root; NULL: not given */
	uint32_t dump_max_age_s;  /* --max-dumped-config-age; 0: no copy is kept */
	uint32_t verbosity, listen_fd;
	const char *stats_root;			/* --stats-root; NULL: not given */
	uint32_t stats_files_ms;		/* --stats-logging-interval; 0: no files */
	const char *service_name, *router_name; /* for the names of these files, and for macros */
	json_t *warnings;			/* texts about values that are ignored; or NULL */
	json_t *texts;				/* holds the strings that are not argv's; or NULL */
	char no_effect[1024]; /* such options that were given: " --max-conns --debug-fifo-root" */
};

#endif

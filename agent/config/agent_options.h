/* agent_options.h - the command line of twinring-agent.
 *
 * Threads:   only the main thread.
 * Ownership: the options borrow texts of argv.
 * Errors:    written to the given stream.
 */
#ifndef TWINRING_AGENT_CONFIG_AGENT_OPTIONS_H
#define TWINRING_AGENT_CONFIG_AGENT_OPTIONS_H

#include <stdbool.h>
#include <stdio.h>

/* Options of the command line replace those of the file. agent_config_load() checks both with the
 * same tables. */

#define AGENT_CONFIG_FILE "/etc/twinring/agent.yml"

struct agent_options {
	bool help; /* for agent_options_inform(), like `version`                   */
	bool version;
	bool test_config;	 /* say whether the configuration is right, and exit */
	bool dump_config;	 /* print the effective configuration, and exit      */
	bool daemonize;		 /* go to the background                             */
	bool leave;		 /* tell the agent that runs here to leave for good  */
	const char *config_file; /* NULL: not given; AGENT_CONFIG_FILE, if it exists */
	const char *pid_file;	 /* NULL: none                                       */

	/* These replace options of the file; NULL: not given. */
	const char *source;
	const char *id;
	const char *role;
	const char *run_dir;
	const char *state_dir;
	const char *metrics;
	const char *log_level;
	const char *log_file;
};

/* false: the reason and the usage were written to `messages`; exit with 1. */
bool agent_options_parse(int argc, char **argv, struct agent_options *out, FILE *messages);

/* Print --help or --version, if given, to `out`. true: exit with 0. */
bool agent_options_inform(const struct agent_options *o, FILE *out);

#endif

/* options.h - the command line of twinring-proxy, which is also that of nutcracker, mcrouter or
 * dynomite when the program has that name.
 *
 * Threads:   main only: getopt(3) has global variables.
 * Ownership: strings live until options_fini().
 * Errors:    are written to `messages`, with the usage.
 */
#ifndef TWINRING_PROXY_PROCESS_OPTIONS_H
#define TWINRING_PROXY_PROCESS_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/model/config.h"
#include "proxy/process/option_values.h"

/* false: the reason and the usage were written to `messages`; exit with an error. */
bool options_parse(int argc, char **argv, struct options *out, FILE *messages);
void options_fini(struct options *o);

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

/* The name that messages begin with: "nutcracker", "dynomite" or "twinring-proxy". */
const char *options_program(const struct options *o);

#endif

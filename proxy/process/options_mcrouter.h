/* options_mcrouter.h - the command line of mcrouter, when the program is called by that name.
 *
 * Threads:   main only: getopt(3) has global variables.
 * Ownership: strings live until options_fini().
 * Errors:    are written to `messages`. A wrong value is only a warning, as in mcrouter.
 */
#ifndef TWINRING_PROXY_PROCESS_OPTIONS_MCROUTER_H
#define TWINRING_PROXY_PROCESS_OPTIONS_MCROUTER_H

#include <stdio.h>

#include "common/model/config.h"
#include "proxy/process/option_values.h"

/* Apply the command line to *out, which holds the defaults. */
bool options_parse_mcrouter(int argc, char **argv, struct options *out, FILE *messages);
void options_mcrouter_usage(FILE *f);

/* All options as texts, by name: a new reference. */
json_t *options_mcrouter_values(const struct options *o);

/* What `get __mcrouter__.NAME` answers, by name, while `c` is active: a new reference. NULL: the
 * program is not called mcrouter. */
json_t *options_mcrouter_about(const struct options *o, const struct config *c);

#endif

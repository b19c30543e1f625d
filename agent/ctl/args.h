/* args.h - reads the command line, by the tables of the commands.
 *
 * Threads:   one.
 * Ownership: texts are borrowed from argv.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_ARGS_H
#define TWINRING_AGENT_CTL_ARGS_H

#include "agent/ctl/ctl.h"

extern const struct ctl_option global_options[];

enum args_want { WANT_RUN, WANT_HELP, WANT_VERSION };

/* Read the command line into *c and *a. `commands` ends in NULL. a->command may be NULL with
 * WANT_HELP. */
enum ctl_exit args_parse(const struct ctl_command *const commands[], int argc, char **argv,
			 struct ctl *c, struct args *a, enum args_want *want_out);
/* The value of one of the command's own options. "" if the option takes no value; NULL if it was
 * not given. */
const char *args_option(const struct args *a, const char *name);
/* Read a whole number from `least` to `most`. Otherwise print an error and return false. */
bool args_number(const char *what, const char *text, uint32_t least, uint32_t most,
		 uint32_t *number_out);

#endif

/* command_hint.h - suggests a command when the user has typed an unknown one.
 *
 * It recognizes typos, the verbs of other tools (`pool create`), and their word order (`create
 * pool`).
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    the hint is printed on stderr.
 */
#ifndef TWINRING_AGENT_CTL_COMMAND_HINT_H
#define TWINRING_AGENT_CTL_COMMAND_HINT_H

#include "agent/ctl/ctl.h"

/* True if `word` is the first word of a two-word command, such as "pool" in `pool add`. Commands
 * with the same first word form a group. */
bool command_is_group(const struct ctl_command *const commands[], const char *word);

/* Print the error and the suggestion. `first` and `second` are the words that the user typed as the
 * command; `second` may be "". */
void command_hint_say(const struct ctl_command *const commands[], const char *first,
		      const char *second);

#endif

/* list_mistakes.h - detects that the user has typed a list of addresses on the command line without
 * the necessary brackets or quotes.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_LIST_MISTAKES_H
#define TWINRING_AGENT_CTL_SPEC_LIST_MISTAKES_H

#include "agent/ctl/ctl.h"

/* Check the operands of a command of the form POOL KEY=VALUE... If a list lacks its brackets or
 * quotes, print the corrected argument and return an error. */
enum ctl_exit list_mistakes_check(const struct args *a);

#endif

/* built_names.h - notices scripts that may build key names.
 *
 * A ring change cannot move the keys that a script does not declare before the script needs them.
 * So twinringctl asks for consent if clients use such scripts. A script is suspected if its text
 * contains Lua's concatenation operator, `..`.
 *
 * Threads:   the worker's own.
 * Ownership: the arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_REDIS_BUILT_NAMES_H
#define TWINRING_PROXY_REDIS_BUILT_NAMES_H

#include "proxy/session/client_state.h"

/* For a command with op_info.scripts. Adds to the metric `concatenating_scripts`. */
void built_names_count(struct client_conn *c, const struct command *cmd);

#endif

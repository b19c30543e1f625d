/* key_errors.h - reports the keys that fail, and keeps those that cannot move.
 *
 * Threads:   the loop's.
 * Ownership: the pipeline keeps a copy of the first keys that cannot move.
 * Errors:    none of its own.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_KEY_ERRORS_H
#define TWINRING_AGENT_MOVE_KEYS_KEY_ERRORS_H

#include "agent/move/keys/pipeline_state.h"

/* As mover_error(): the server `at` has given `answer` when it was asked to do `what` with a key.
 */
void mover_key_error(const struct mover_key *k, struct key_server *at, const char *what,
		     struct slice answer);
/* The target cannot hold the key, and has said `why`. */
void mover_big(const struct mover_key *k, struct slice why);

#endif

/* mc_binary.h - move or delete a memcached key that only the binary protocol can name.
 *
 * Such a key has a space, a line end or a NUL, and is too long for base64 in a meta command. Only a
 * client that bypasses the proxies can have written it. Proxies refuse these keys, so the move
 * needs no lease against concurrent writes.
 *
 * Threads, ownership, errors: as mover.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_MC_BINARY_H
#define TWINRING_AGENT_MOVE_KEYS_MC_BINARY_H

#include "agent/move/keys/pipeline_state.h"

/* Can the key be used in the text protocol without encoding? */
bool mc_key_is_text(struct slice key);
bool mc_key_needs_binary(struct slice key);
/* As mover_ops.work. In a job that moves keys, k->cas is the Unix time at which the key expires, or
 * 0 for never: the binary protocol has no command that tells it. */
void mover_mc_binary_work(struct mover_key *k);

#endif

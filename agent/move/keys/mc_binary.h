/* mc_binary.h - move or delete a memcached key that only the binary protocol can name.
 *
 * Such a key contains a space, a line break or a NUL, and is too long to be sent in base64 in a
 * meta command. Proxies refuse these keys, so only a client that bypasses the proxies can have
 * written one. For the same reason, the move needs no protection against concurrent writes through
 * a proxy.
 *
 * Threads, ownership, errors: as mover.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_MC_BINARY_H
#define TWINRING_AGENT_MOVE_KEYS_MC_BINARY_H

#include "agent/move/keys/pipeline_state.h"

/* Can the key be used in the text protocol without encoding? */
bool mc_key_is_text(struct slice key);
bool mc_key_needs_binary(struct slice key);
/* Begin to move or delete the key `k`, as mover_ops.work does for other keys. For a move, the
 * caller puts the key's expiry into k->cas, as a Unix time or 0 for never. The function cannot read
 * the expiry itself, because the binary protocol does not return it. */
void mover_mc_binary_work(struct mover_key *k);

#endif

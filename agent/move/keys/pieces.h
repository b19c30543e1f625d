/* pieces.h - copies a Redis key piece by piece instead of with DUMP
 * (common/proto/redis/redis_pieces.h).
 *
 * Only a few large keys of a server are copied at a time, so that the server's clients wait for a
 * few pieces at most. A pause of the job and the limit on bytes take effect from the next piece.
 *
 * Threads:   the loop's.
 * Ownership: the key stays among its server's busy keys.
 * Errors:    the key fails, or is reported by mover_big() if the target cannot hold it.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_PIECES_H
#define TWINRING_AGENT_MOVE_KEYS_PIECES_H

#include "agent/move/keys/pipeline_state.h"

/* `why`: IMPORT_BIG or IMPORT_UNREADABLE. `copied` gets the key when the target has it. */
void mover_pieces_begin(struct mover_key *k, enum redis_import_result why,
			void (*copied)(struct mover_key *k));
/* Continue copying this source's waiting keys, as far as the limits allow. */
void mover_pieces_turn(struct key_server *n);

#endif

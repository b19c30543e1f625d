/* pieces.h - copies a Redis key from its old server (the source) to its new one (the target) piece
 * by piece. This is needed if a key is too large for DUMP, or if the target cannot read the key's
 * dump. See common/proto/redis/redis_pieces.h.
 *
 * While Redis reads a piece, its other clients must wait. To keep that wait short, only a few large
 * keys of each source are copied at a time. Before each piece, this module checks whether the move
 * is paused, or has reached its limit on bytes per second.
 *
 * Threads:   the event loop's thread.
 * Ownership: the key stays in its source's `busy` list.
 * Errors:    the key counts as failed. If the target cannot hold the key, mover_big() reports that.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_PIECES_H
#define TWINRING_AGENT_MOVE_KEYS_PIECES_H

#include "agent/move/keys/pipeline_state.h"

/* Begin to copy `k`. `why` is IMPORT_BIG for a large key, or IMPORT_UNREADABLE for an unreadable
 * dump. `copied` is called when the target has the whole key. */
void mover_pieces_begin(struct mover_key *k, enum redis_import_result why,
			void (*copied)(struct mover_key *k));
/* Continue copying this source's waiting keys, as far as the limits allow. */
void mover_pieces_turn(struct key_server *n);

#endif

/* import_key.h - moves one Redis key to its new server, because a client's command needs it.
 *
 * An import has three steps: dump at the source, restore at the owner, and unlink at the source.
 * This order keeps the key from being lost (common/proto/redis/redis_import.h,
 * tests/model/transition_storage.pml). The source keeps the key until the owner has both the key
 * and its record. The client's command waits until the source has deleted the key. If any step
 * fails, the command fails too, and the next command for that key resumes the import.
 *
 * Before these steps, the owner is asked whether the key is already released. If so, nothing is
 * left to do, and the source is not contacted.
 *
 * If a key is large, or if the owner cannot read its dump, the key is copied in pieces
 * (common/proto/redis/redis_pieces.h). Two kinds of command do not wait for the copy of a large
 * key. A read runs at the source, and a DEL simply discards the value.
 *
 * A key that the owner cannot store stays at the source, where clients can still read it. If a
 * client writes such a key in a cache pool, the proxy discards the value at the source, and then
 * runs the write at the owner.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flow.
 * Errors:    are passed to `done`; see struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_KEY_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_KEY_H

#include "proxy/routes/moving/redis_flow.h"

/* Move `key` to f->base.owner, or wait for the flow that is already moving it. `done` is called
 * later, once. `key` must stay valid until then. */
void import_key(struct redis_flow *f, const struct redis_key *key, import_done_fn done);

/* True if the key is moving back in the rollback of a storage pool. The owner is then the key's
 * original server, and may still have a kept copy. The kept copy is brought back if the source has
 * lost the key. */
static inline bool import_key_recalls(const struct redis_flow *f, const struct redis_key *key)
{
	return f->transition->rules.storage && key->back;
}

#endif

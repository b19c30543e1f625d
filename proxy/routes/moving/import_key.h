/* import_key.h - bring one Redis key from its source to its owner: dump, restore, unlink.
 *
 * The order is what makes it safe (common/proto/redis/redis_import.h,
 * tests/model/transition_storage.pml): the source keeps the key until the owner has it and its
 * record, and the client's command waits until the source has deleted the key. Should any step
 * fail, the command fails as well; the next one that touches the key resumes the import.
 *
 * First of all the owner is asked whether the key is released: then nothing is left to do, and
 * neither the source nor a script is needed.
 *
 * A key that is large, or whose dump the owner cannot read, goes in pieces
 * (common/proto/redis/redis_pieces.h). Two commands need not wait for a large key: a read, which
 * runs at the source, and DEL, which discards the value. A key that the owner cannot take stays at
 * the source, readable; in a cache any write discards it.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flow.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_KEY_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_KEY_H

#include "proxy/routes/moving/redis_flow.h"

/* Bring `key` to f->base.owner, or wait for the flow that is already moving it. `done` is called
 * later, once; `key` must last until then. */
void import_key(struct redis_flow *f, const struct redis_key *key, import_done_fn done);

/* A key of a storage pool is moving back. The owner may have kept a copy, in case the source has
 * lost the key.
 */
static inline bool import_key_recalls(const struct redis_flow *f, const struct redis_key *key)
{
	return f->transition->rules.storage && key->back;
}

#endif

/* import_key.h - moves one Redis key from its source to its owner: dump, restore, unlink.
 * redis_flow.h defines the terms.
 *
 * The order makes it safe (common/proto/redis/redis_import.h, tests/model/transition_storage.pml).
 * The source keeps the key until the owner has both the key and its record. The client's command
 * waits until the source has deleted the key. If any step fails, the command fails too, and the
 * next command for that key resumes the import.
 *
 * The owner is first asked whether the key is released. If it is, nothing is left to do, and
 * neither the source nor a script is needed.
 *
 * A key that is large, or whose dump the owner cannot read, is copied in pieces
 * (common/proto/redis/redis_pieces.h). Two kinds of command need not wait for a large key: a read
 * runs at the source, and DEL discards the value. A key that the owner cannot store stays at the
 * source, where it can be read. In a cache, any write discards such a key.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flow.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_KEY_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_KEY_H

#include "proxy/routes/moving/redis_flow.h"

/* Move `key` to f->base.owner, or wait for the flow that is already moving it. `done` is called
 * later, once. `key` must stay valid until then. */
void import_key(struct redis_flow *f, const struct redis_key *key, import_done_fn done);

/* True if a key of a storage pool is moving back in a rollback. The owner may then still have the
 * copy that it kept when the key left, which is needed if the source has lost the key. */
static inline bool import_key_recalls(const struct redis_flow *f, const struct redis_key *key)
{
	return f->transition->rules.storage && key->back;
}

#endif

/* import_tag.h - moves all keys with one hash tag to their new server. A script may use undeclared
 * keys that have the same hash tag as its declared keys. So all keys with that tag must move before
 * the script runs.
 *
 * Terms (redis_flow.h has more):
 * - A key moves from its source, the old server, to its owner, the new server. In a rollback of the
 *   ring change, the two servers swap these roles.
 * - A flow handles one client request that needs several requests to servers.
 * - An import moves a key because a client's command needs it. If several flows need the same
 *   import, the first flow leads it, and the others wait as its followers.
 * - A record is an entry on the owner. It says that a key has been moved there. If the record also
 *   says that the source no longer has the key, the key is called "released".
 *
 * The coordinator has made a list of each tag's keys (common/proto/redis/redis_tags.h), and the
 * proxy takes the keys from that list in batches. Keys that cannot move in a batch go one by one
 * (import_key.h). A coordinator of an older Twinring version makes no list. The proxy then finds
 * the keys by scanning the source.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flow; import_tag_forget() frees it.
 * Errors:    are passed to `done`; see struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_TAG_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_TAG_H

#include "proxy/routes/moving/redis_flow.h"

/* Move all keys of `tag` to f->base.owner, or wait for the flow that is already moving them. `done`
 * is called once. If `done` gets IMPORT_UNFINISHED, call this function again to resume the import.
 * That second call may call `done` before it returns. */
void import_tag(struct redis_flow *f, const struct redis_key *tag, import_done_fn done);
/* Call it before importing another tag, and at the end of the flow. */
void import_tag_forget(struct redis_flow *f);

#endif

/* import_tag.h - moves all keys with one hash tag to their new server. A script may use undeclared
 * keys that have the same hash tag as its declared keys. So all keys with that tag must move before
 * the script runs.
 *
 * The coordinator has made a list of each tag's keys (common/proto/redis/redis_tags.h), and the
 * proxy takes the keys from that list in batches. Keys that cannot move in a batch go one by one
 * (import_key.h). A transition that an early release has stored has no list. The proxy then finds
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

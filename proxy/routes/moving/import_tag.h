/* import_tag.h - moves all keys of a hash tag to their owner, before a script runs there.
 * redis_flow.h defines the terms.
 *
 * The keys are taken in batches from a list that the coordinator has made
 * (common/proto/redis/redis_tags.h). Keys that cannot move in a batch go one by one (import_key.h).
 * An agent of an earlier release makes no list; the proxy then scans the source for the tag.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flow; import_tag_forget() frees it.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_TAG_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_TAG_H

#include "proxy/routes/moving/redis_flow.h"

/* Like import_key(). After IMPORT_UNFINISHED, the next call for this tag resumes where the import
 * stopped, and may call `done` before it returns. */
void import_tag(struct redis_flow *f, const struct redis_key *tag, import_done_fn done);
/* Call it before importing another tag, and at the end of the flow. */
void import_tag_forget(struct redis_flow *f);

#endif

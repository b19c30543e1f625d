/* import_tag.h - bring all keys of a hash tag to their owner, before a script runs there.
 *
 * The keys come in batches from the coordinator's list (common/proto/redis/redis_tags.h). Those
 * that do not move with a batch go one by one (import_key.h). If there is no list, as under the
 * agent of an earlier release, the proxy scans the source for the tag.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the flow; import_tag_forget() frees it.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_TAG_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_TAG_H

#include "proxy/routes/moving/redis_flow.h"

/* As import_key(). After IMPORT_UNFINISHED the next call for this tag resumes where it stopped, and
 * may call `done` before it returns. */
void import_tag(struct redis_flow *f, const struct redis_key *tag, import_done_fn done);
/* Before another tag, and at the end of the flow. */
void import_tag_forget(struct redis_flow *f);

#endif

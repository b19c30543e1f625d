/* origins_watch.h - watches the tree's node of pool origins. An origin says where a pool comes
 * from, such as DNS or a Helm release: see origin.h.
 *
 * Threads:   the loop's.
 * Ownership: borrows the store. Free the store first.
 * Errors:    while the tree is unreachable, the last result stays.
 */
#ifndef TWINRING_AGENT_FOLLOW_ORIGINS_WATCH_H
#define TWINRING_AGENT_FOLLOW_ORIGINS_WATCH_H

#include <jansson.h>

#include "agent/store/store.h"

struct origins_watch;

struct origins_watch *origins_watch_new(struct io_loop *l, struct store *s,
					void (*on_change)(void *ctx), void *ctx);
/* {POOL: ORIGIN}, borrowed. NULL: the node has not been read yet, or `w` is NULL. */
json_t *origins_watch_get(const struct origins_watch *w);
/* Call it when the tree reports a change of `path`. NULL: any node may have changed. */
void origins_watch_changed(struct origins_watch *w, const char *path);
/* Sets *w to NULL; NULL is a no-op. */
void origins_watch_free(struct origins_watch **w);

#endif

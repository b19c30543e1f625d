/* primary_watch.h - knows the primary of each server with replicas in some rings of one pool.
 *
 * The watch finds a primary as proxies do, for every value of `promoted_by`. A primary that does
 * not answer stays the known one until another one is found.
 *
 * Work on a server, such as moving keys, is valid for only one Redis process. So a connection from
 * primary_watch_aim() refuses any other process. The caller must restart such work when
 * primary_watch_changes() has grown.
 *
 * Threads:   the loop's. on_change comes from the loop, and must not call primary_watch_set() or
 *            free the watch.
 * Ownership: pools are borrowed for the call. A struct primary_place is valid until the next turn
 *            of the loop.
 * Errors:    none; a server may have no known primary.
 */
#ifndef TWINRING_AGENT_SERVER_PRIMARY_WATCH_H
#define TWINRING_AGENT_SERVER_PRIMARY_WATCH_H

#include "common/client/server_conn.h"
#include "common/model/pool/label.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct primary_place {
	struct endpoint endpoint;      /* as configured, or as a Sentinel names it */
	struct address_list addresses; /* exactly one */
	bool name_is_shared; /* `endpoint` is a DNS name that also leads to other instances */
	char process[LABEL_PROCESS_MAX]; /* its run_id; "": it reports none */
	/* An id that changes when acknowledged writes may have been lost. It stays the same in a
	 * promotion by the coordinator, and changes with any other new process. */
	char history[LABEL_PROCESS_MAX];
};

struct primary_watch;

struct primary_watch *primary_watch_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx);
/* Watch the servers of these rings. A server that is no
 * longer among them keeps its last primary, for the clean-up after a transition. `next` may be
 * NULL; with `ring` NULL nothing is watched. */
void primary_watch_set(struct primary_watch *w, const struct pool_spec *ring,
		       const struct pool_spec *next);
/* True when the first search for each watched primary has ended, with or without success. */
bool primary_watch_has_searched(const struct primary_watch *w);

/* In the next four functions `w` may be NULL: no primary is known. */

/* NULL: no primary was found yet, or the server is not watched. */
const struct primary_place *primary_watch_find(const struct primary_watch *w,
					       const struct server_spec *s);
/* Why the primary is certainly gone, as a static text. NULL: it works, is only silent, or the
 * coordinator does not manage this pool's replicas. on_change is called when the result changes. */
const char *primary_watch_loss(const struct primary_watch *w, const struct server_spec *s);
/* How often any primary has changed. */
uint64_t primary_watch_changes(const struct primary_watch *w);
/* Make `peer` lead to the server `s` of `pool`: to its only address, or to its primary. Without a
 * known primary the connection never comes up, and reports why. */
void primary_watch_aim(const struct primary_watch *w, const struct pool_spec *pool,
		       const struct server_spec *s, struct server_peer *peer);

/* Sets *w to NULL; does nothing for NULL. */
void primary_watch_free(struct primary_watch **w);

#endif

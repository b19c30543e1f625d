/* primary_watch.h - tracks which Redis is the primary of each server with replicas in one pool.
 *
 * The watch searches for a primary in the same way as proxies do, no matter which program does the
 * promotions (the option `promoted_by`). A primary that stops answering remains the known primary
 * until another primary is found.
 *
 * Work on a server, such as moving keys, is valid only as long as the same Redis process is the
 * primary. So a connection that was set up with primary_watch_aim() fails if it reaches any other
 * process. The caller must restart its work when the result of primary_watch_changes() has grown.
 *
 * Threads:   the event loop's thread. on_change comes from the loop, and must not call
 *            primary_watch_set() or free the watch.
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
	struct endpoint endpoint; /* as configured, or as a Sentinel names it */
	/* the primary's numeric address; the list has exactly one entry */
	struct address_list addresses;
	/* true if `endpoint` is a DNS name that also resolves to other Redis instances of the
	 * server */
	bool name_is_shared;
	char process[LABEL_PROCESS_MAX]; /* the primary's run_id, or "" if it reports none */
	/* An id that changes whenever acknowledged writes may have been lost. If the coordinator
	 * manages the replicas, the id stays the same in a promotion that loses no write. If
	 * another program manages them, the id changes with every new primary process. */
	char history[LABEL_PROCESS_MAX];
};

struct primary_watch;

struct primary_watch *primary_watch_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx);
/* Watch the servers of these rings. `next` may be NULL; if `ring` is NULL too, nothing is watched.
 * If a server has left both rings, the watch still remembers its last primary, because the clean-up
 * after a transition needs that address. */
void primary_watch_set(struct primary_watch *w, const struct pool_spec *ring,
		       const struct pool_spec *next);
/* True when the first search for each watched primary has ended, with or without success. */
bool primary_watch_has_searched(const struct primary_watch *w);

/* In the next four functions `w` may be NULL, which means that no primary is known. */

/* Returns the server's primary, or NULL if none has been found yet or the server was never
 * watched. */
const struct primary_place *primary_watch_find(const struct primary_watch *w,
					       const struct server_spec *s);
/* If the primary is certainly gone, returns the reason as a static text. Returns NULL if the
 * primary works or is only silent. The result is always NULL for a pool whose replicas the
 * coordinator does not manage. on_change is called when the result changes. */
const char *primary_watch_loss(const struct primary_watch *w, const struct server_spec *s);
/* How often any primary has changed. */
uint64_t primary_watch_changes(const struct primary_watch *w);
/* Set the address in `peer` to that of the server `s` of `pool`. For a server with replicas, that
 * is the address of its primary. If no primary is known, a connection to `peer` fails with the
 * error "no primary is known". */
void primary_watch_aim(const struct primary_watch *w, const struct pool_spec *pool,
		       const struct server_spec *s, struct server_peer *peer);

/* Sets *w to NULL; does nothing for NULL. */
void primary_watch_free(struct primary_watch **w);

#endif

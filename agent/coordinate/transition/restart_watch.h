/* restart_watch.h - was a server restarted while keys move?
 *
 * Each server is asked every few seconds which process it is. The first answer is what later ones
 * are compared with: a successor of a dead coordinator begins anew, which is why Redis also keeps a
 * mark of its own. The servers of a store are also asked how far they have written, even while no
 * keys move: that shows later whether a promoted replica is up to date.
 *
 * A server with replicas is asked at its primary. A promotion by the coordinator is no restart,
 * unless it may have lost writes. Any other promotion is one.
 *
 * Threads: the loop's; on_restart comes from the loop. Ownership: pools are borrowed for the call.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_RESTART_WATCH_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_RESTART_WATCH_H

#include "agent/server/primary_watch.h"
#include "agent/server/probe.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct restart_watch;

struct restart_watch *
restart_watch_new(struct io_loop *l,
		  void (*on_restart)(void *ctx, const char *server, const char *why), void *ctx);
/* Watch the servers of both rings, but for those that are out or lost, and no others. Cheap when
 * they are the same as before. Without a transition `next` is `ring`. */
void restart_watch_set(struct restart_watch *w, const struct pool_state *state,
		       const struct pool_spec *ring, const struct pool_spec *next,
		       const struct primary_watch *primaries);
/* Has each server answered or failed to, when asked since then (clock_now_us())? False: they are
 * asked now, come back soon. */
bool restart_watch_asked_since(struct restart_watch *w, uint64_t since_us);
/* How far the server had written when it last answered; an empty id: not known. */
struct replication_position restart_watch_position(const struct restart_watch *w,
						   const struct server_spec *s);
/* An operator has accepted all restarts so far. */
void restart_watch_forget(struct restart_watch *w);
/* Sets *w to NULL; NULL is a no-op. */
void restart_watch_free(struct restart_watch **w);

#endif

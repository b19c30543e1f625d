/* delayed_flush.h - passes a pending `flush_all DELAY` on to the memcached servers that receive
 * keys.
 *
 * Otherwise the moved keys would survive the flush. Proxies refuse a delayed flush while the ring
 * changes, so the old servers know of every flush that matters.
 *
 * memcached remembers only one flush time, and deletes flushed items lazily. So a delayed flush
 * brings back the items of an earlier flush, and an immediate flush cancels a delayed one. For that
 * reason a new server gets the flush before the job deletes its stale copies. Where the flush could
 * still bring back stale values, the job waits until the delay is over.
 *
 * A server that joins may have a pending flush that the pool does not have, for example from an
 * aborted change. That flush is cancelled. A target that restarts while keys move gets the pool's
 * flush again.
 *
 * Threads, ownership: as chore.h.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_DELAYED_FLUSH_H
#define TWINRING_AGENT_MOVE_CHORES_DELAYED_FLUSH_H

#include "agent/move/chores/chore.h"

struct mover_flush;

/* The caller frees the result with free(). */
struct mover_flush *mover_flush_new(struct mover_job *m);
enum chore_result mover_flush_turn(struct mover_flush *c);
/* May the job flush `node` now? Not while a delayed flush is pending, because that would cancel it.
 * The job's report then says that `node` waits. */
bool mover_flush_may_empty(struct mover_flush *c, const struct mover_node *node);
/* Does the job wait for the flush because of this server? */
bool mover_flush_holds_up(const struct mover_flush *c, const struct mover_node *node);

#endif

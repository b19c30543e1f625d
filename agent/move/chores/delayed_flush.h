/* delayed_flush.h - passes a pending `flush_all DELAY` on to the memcached servers that receive
 * keys in a ring change (the targets). This is one task of a "job", which is one run of the code
 * that moves keys.
 *
 * If the targets did not get the flush, the keys that have moved would survive it. Proxies refuse
 * new delayed flushes while the ring changes, so the job asks the old servers for their flush time
 * only once.
 *
 * memcached remembers only one flush time, and deletes flushed items lazily. That has two effects:
 * - An immediate flush cancels a delayed one.
 * - A delayed flush replaces the time of an earlier flush. If items that the earlier flush has
 *   invalidated are still in memory, they become valid again.
 *
 * So sending the delayed flush to a target can revive stale items there:
 * - If the target joins the ring, that is harmless. The job first sends the flush, and then deletes
 *   all stale keys of the target, including the revived ones.
 * - If the target is already in the ring, nothing would delete the revived items. So if this target
 *   was flushed earlier, the job does not send it the delayed flush. Instead, the ring change waits
 *   until the old servers have carried out the delayed flush.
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
/* True if the job may flush `node` immediately. An immediate flush would cancel a delayed flush, so
 * the result is false while a delayed flush is pending. In that case the job also reports that
 * `node` makes it wait. */
bool mover_flush_may_empty(struct mover_flush *c, const struct mover_node *node);
/* True if this server makes the job wait until the delayed flush is over. */
bool mover_flush_holds_up(const struct mover_flush *c, const struct mover_node *node);

#endif

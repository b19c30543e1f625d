/* delayed_flush.h - a `flush_all` whose delay is not over reaches the servers that get keys.
 *
 * Otherwise the keys that move would outlive it. Proxies refuse a delay while the ring changes,
 * so the old servers know every flush that can count.
 *
 * memcached keeps one flush, and deletes its items lazily. So a delayed flush brings back the items
 * of an earlier one, and a flush without delay cancels a delayed one. A new server gets the flush
 * before its stale copies are deleted. Where a flush could bring back stale values, the job waits
 * until the delay is over.
 *
 * A server that joins may have a flush that the pool does not have, as from a change that was
 * aborted. That flush is cancelled. A target that restarts while keys move gets the pool's flush
 * again.
 *
 * Threads, ownership: as chore.h.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_DELAYED_FLUSH_H
#define TWINRING_AGENT_MOVE_CHORES_DELAYED_FLUSH_H

#include "agent/move/chores/chore.h"

struct mover_flush;

/* For free(). */
struct mover_flush *mover_flush_new(struct mover_job *m);
enum chore_result mover_flush_turn(struct mover_flush *c);
/* False while a delayed flush is still to come. The job's report then says that `node` waits. */
bool mover_flush_may_empty(struct mover_flush *c, const struct mover_node *node);
/* Does the job wait for the flush because of this server? */
bool mover_flush_holds_up(const struct mover_flush *c, const struct mover_node *node);

#endif

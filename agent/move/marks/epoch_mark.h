/* epoch_mark.h - writes marks and labels to all Redis servers of a pool.
 *
 * A mark, the key "twinring:epoch", says which imports are valid from now on. Every script that
 * imports or deletes moving keys compares its own mark with that key, and does nothing when they
 * differ. So requests that were sent under an older mark have no effect any more, however late they
 * arrive. Plain commands that a dead proxy has left in the socket of a server that had halted are
 * discarded by closing that connection. That also makes every proxy read the label again.
 *
 * At a store's target, one script writes the mark and the server's run id. So every snapshot with
 * the mark has that run id, and the mover notices each restart (chores/saving.h).
 *
 * Where a server refuses CLIENT KILL, the task waits instead: until the server has run what had
 * arrived, and until every proxy has to read the label again (LABEL_REREAD_MS in label.h).
 *
 * At a server with replicas the task works at the primary, and ends when a replica has it all. The
 * owner begins the task again when another copy is the primary. If proxies read from replicas,
 * their connections are closed there, too; a replica that does not answer is left out.
 *
 * Threads:   the loop's; nothing blocks.
 * Ownership: the plan is copied. `done` is called once, later; the task is gone when it returns.
 * Errors:    `done` says which server has refused, and why.
 */
#ifndef TWINRING_AGENT_MOVE_MARKS_EPOCH_MARK_H
#define TWINRING_AGENT_MOVE_MARKS_EPOCH_MARK_H

#include "agent/server/failure.h"
#include "agent/server/primary_watch.h"
#include "agent/server/server_label.h"
#include "common/net/io.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"

enum epoch_task {
	EPOCH_WRITE,	      /* write the mark, unless the server has a higher one         */
	EPOCH_WRITE_AND_KILL, /* ... then close all normal connections but our own and those
			       * of `spared` names, until none is left                      */
	EPOCH_LABEL,	      /* write the label, no mark                                   */
	EPOCH_LABEL_AND_KILL, /* write the label, and close connections as above, no mark:
			       * for a server that another one has taken the place of       */
	EPOCH_CLEAN,	      /* delete the mark unless it is higher than `mark`; when it is gone
			       * from all servers, also the rest (leftovers.h)              */
};

struct epoch_mark_plan {
	enum epoch_task task;
	const struct pool_spec *from, *to; /* their servers are the nodes; with EPOCH_LABEL and
					    * EPOCH_CLEAN `from` is in force                */
	const char *mark;
	/* For a store with EPOCH_WRITE_AND_KILL: */
	bool back;	     /* keys go to `from`                        */
	bool mark_is_in_use; /* keys have moved under this mark already */
	/* EPOCH_CLEAN has succeeded before. Leftovers are looked for only if a server has a mark
	 * again, as after a restart from an old snapshot. */
	bool was_cleaned;
	/* For a store: each server gets this label before anything else; with EPOCH_WRITE its label
	 * is only read: no mark is written for a ring that is in force already. NULL: no labels. */
	const struct label_order *label;
	const char *const *spared; /* client names of live proxies                         */
	uint32_t spared_count;
	const char *const *lost; /* ring names of servers that are lost: they are left out, but not
				  * a server that has such a name in `to` at another address */
	uint32_t lost_count;
	const struct primary_watch *primaries; /* may be NULL */
	uint32_t timeout_ms; /* a server fails when it makes no progress for so long; 0: 10 s */
	/* A server has a label that is not to be replaced. Do not cancel the task in this call. May
	 * be NULL. */
	void (*on_conflict)(void *ctx, const char *server, const char *why);
};

struct epoch_mark;
/* `failure` is of the first server that has not done it, and borrowed; NULL: every server has.
 * With EPOCH_LABEL and EPOCH_CLEAN the other servers are finished all the same. */
typedef void (*epoch_mark_fn)(void *ctx, const struct failure *failure);

struct epoch_mark *epoch_mark_start(struct io_loop *l, const struct epoch_mark_plan *plan,
				    epoch_mark_fn done, void *ctx);
/* Write "SERVER: why" of a server that has not finished yet; "" if all have. */
void epoch_mark_pending(const struct epoch_mark *e, char *out, size_t size);
/* The name of a server that holds the task up and does not answer, or NULL. Also for `done`. */
const char *epoch_mark_silent(const struct epoch_mark *e);
/* `done` is not called any more. Sets *e to NULL; NULL is a no-op. Not from within `done`. */
void epoch_mark_cancel(struct epoch_mark **e);

#endif

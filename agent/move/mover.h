/* mover.h - a background job over all servers of a pool on its way from one ring to another.
 *
 * A key moves when its owners by the two rings are different servers. The source of a moving key is
 * its owner by `from`, the target its owner by `to`; with plan.back the other way round. Jobs look
 * at moving keys only.
 *
 * A server is an address and a database. One that has another name in the other ring keeps its
 * keys. Redis: so does one that has two host names, which its run id shows. Two names for one
 * server in the same ring are an error.
 *
 * A job may be stopped at any time and started again: it finds what is done already. It waits for a
 * server that does not answer, however long, and says so in mover_describe(); it fails only when
 * waiting does not help.
 *
 * At a server with replicas a job works with one primary. The owner begins the job again when
 * another copy is the primary.
 *
 * Threads:   the loop's; nothing blocks.
 * Ownership: the plan is copied. The owner frees the job, also from within its callbacks.
 * Errors:    a job that fails says why in on_done.
 * Memory:    bounded: keys wait in a small spool per server, and in its file; values under way stay
 * within limits.bytes_held_max, plus what a source has sent already.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_H
#define TWINRING_AGENT_MOVE_MOVER_H

#include "agent/move/servers/plan.h"
#include "agent/server/failure.h"
#include "common/net/io.h"

struct mover_events {
	/* Asked in every turn: does this agent certainly still lead the transition? If not, the job
	 * does nothing more and fails: once another coordinator has gone on, moving a key could
	 * bring back an old value. NULL: it always leads. */
	bool (*may_go_on)(void *ctx);
	/* About once a second. */
	void (*on_progress)(void *ctx);
	/* A key cannot be moved. Once for each of the first MOVER_BIG_KEYS_MAX. */
	void (*on_big_key)(void *ctx, const struct mover_big_key *big);
	/* Once, later than mover_new(). `failure` is borrowed for the call; NULL: the job is done.
	 */
	void (*on_done)(void *ctx, const struct failure *failure);
	/* Does another pool use this server, with any database? NULL: none does. */
	enum server_use (*use_of)(void *ctx, const struct server_spec *server);
};

struct mover;

/* Callbacks that are NULL are not called. `events` must last as long as the job. */
struct mover *mover_new(struct io_loop *l, const struct mover_plan *plan,
			const struct mover_events *events, void *ctx);
/* Finish the keys that are under way, and begin no others. */
void mover_pause(struct mover *m, bool paused);
void mover_throttle(struct mover *m, const struct mover_limits *limits);
/* Sets *m to NULL; NULL is a no-op. No callback comes any more. */
void mover_free(struct mover **m);

#endif

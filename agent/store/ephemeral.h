/* ephemeral.h - nodes that live as long as our session.
 *
 * A keeper: nodes that this agent wants to exist: made, kept up to date, made again after a new
 * session, and removed when no longer wanted.
 *
 * Threads: the agent's loop. Errors: retried until they succeed.
 */
#ifndef TWINRING_AGENT_STORE_EPHEMERAL_H
#define TWINRING_AGENT_STORE_EPHEMERAL_H

#include <string.h>

#include "agent/store/store.h"

struct keeper;

struct keeper *keeper_new(struct io_loop *l, struct store *s);
/* The node at `path` shall hold `data`. One that is not ephemeral is written anew in every session
 * and after every reconnection, also when it has that data already: who deregisters a silent agent
 * can tell by the version that the agent is back. */
void keeper_set(struct keeper *k, const char *path, struct slice data, bool ephemeral);
/* The node shall exist; what is in it is not our affair once it does. */
void keeper_found(struct keeper *k, const char *path, struct slice data);
/* Nodes are not watched. If `version` (not 0) is another than at the last call for this path, the
 * keeper looks whether the node is still there, and creates it again if it is not. */
void keeper_check(struct keeper *k, const char *path, int64_t version);
/* It shall not exist. */
void keeper_unset(struct keeper *k, const char *path);
/* As keeper_unset(), but also for a node that this keeper has not made. */
void keeper_sweep(struct keeper *k, const char *path);
/* After keeper_unset(): has the store deleted it? */
bool keeper_has_deleted(const struct keeper *k, const char *path);
/* For each wanted path that begins with `prefix`: fn may unset it. */
void keeper_each(struct keeper *k, const char *prefix, void (*fn)(void *ctx, const char *path),
		 void *ctx);
bool keeper_wants(const struct keeper *k, const char *path);
/* Has it been there since the store was last connected, though perhaps with older content? */
bool keeper_has(const struct keeper *k, const char *path);
/* Is it there with the newest content? */
bool keeper_has_written(const struct keeper *k, const char *path);
void keeper_session(struct keeper *k, enum store_session session);
void keeper_free(struct keeper **k);

/* --- one of many --------------------------------------------------------------------------- */

/* Whoever has the lowest number in a directory of ephemeral sequential nodes. Each watches only the
 * one before it, so that a death wakes one successor, not all.
 *
 * The recipe is ZooKeeper's own (leader election). Threads: the agent's loop. */

struct election;

enum { ELECTION_SEQUENCE_DIGITS = 10 };

/* The number at the end of a node's name, with leading zeros: the lowest is elected. */
static inline const char *election_sequence(const char *name)
{
	size_t n = strlen(name);
	return n > ELECTION_SEQUENCE_DIGITS ? name + n - ELECTION_SEQUENCE_DIGITS : name;
}

/* `dir` below the chroot; `id` is told to people. on_change: elected or no longer. */
struct election *election_new(struct io_loop *l, struct store *s, const char *dir, const char *id,
			      void (*on_change)(void *ctx, bool elected), void *ctx);
bool election_won(const struct election *e);
void election_session(struct election *e, enum store_session session);
/* The store says that `path` changed. */
void election_changed(struct election *e, const char *path);
/* To the end of the queue, if there is another who can be elected. */
void election_stand_back(struct election *e);
void election_free(struct election **e);

#endif

/* progress.h - which of two instances is more up to date, judged by their data.
 *
 * The label and the progress counter are keys, so they are in every replica, snapshot and AOF.
 * Within one term, all data comes from one primary, in one order. So the instance with the higher
 * counter has all writes of the other. Each term begins with all writes that were acknowledged
 * before. The exceptions are the "gaps" in the record: ranges of writes that a restart may have
 * lost.
 *
 * Threads, ownership, errors: as server_case.h. The instances must answer, unless a function says
 * otherwise.
 */
#ifndef TWINRING_AGENT_PROMOTE_PROGRESS_H
#define TWINRING_AGENT_PROMOTE_PROGRESS_H

#include "agent/promote/server_case.h"

/* True if the instance has a label of this server, and is not loading. */
bool progress_is_known(const struct server_case *c, const struct copy *copy);
/* The instance's term and counter. Zero unless progress_is_known(). */
struct data_position progress_position(const struct server_case *c, const struct copy *copy);
/* True if `a` is known to have every acknowledged write that `b` has. */
bool progress_contains(const struct server_case *c, const struct copy *a, const struct copy *b);
/* As progress_contains(), but equal counters are not enough. So the answer also holds if a new
 * writer that does not raise the counter has not been noticed yet. */
bool progress_surely_contains(const struct server_case *c, const struct copy *a,
			      const struct copy *b);
/* True if the instance can resume from `primary` without a full sync, provided that the primary's
 * backlog is long enough. */
bool progress_can_resume(const struct server_case *c, const struct copy *copy,
			 const struct copy *primary);
/* True if the record proves that `a` has all writes of `silent`, an instance that does not
 * answer. */
bool progress_covers(const struct server_case *c, const struct copy *a, const struct copy *silent);
/* <0, 0, >0: `a` seems to have less than `b`, the same, or more. This is no proof. */
int progress_rank(const struct server_case *c, const struct copy *a, const struct copy *b);
/* True if the instance may have acknowledged writes that a restarted primary has lost. */
bool progress_is_in_gap(const struct server_case *c, const struct copy *copy);

#endif

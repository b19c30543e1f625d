/* progress.h - which of two instances is more up to date, judged by their data.
 *
 * The label and the progress counter are keys, so they are in every replica, snapshot and AOF. In
 * one term all data comes from one primary, in one order. So a higher counter means more of the
 * same writes. Each term begins with all that was acknowledged before, except for the record's
 * gaps.
 *
 * Threads, ownership, errors: as server_case.h. The instances answer, unless a function says
 * otherwise.
 */
#ifndef TWINRING_AGENT_PROMOTE_PROGRESS_H
#define TWINRING_AGENT_PROMOTE_PROGRESS_H

#include "agent/promote/server_case.h"

/* True if the instance has a label of this server, and is not loading. */
bool progress_is_known(const struct server_case *c, const struct copy *copy);
/* Zero unless progress_is_known(). */
struct data_position progress_position(const struct server_case *c, const struct copy *copy);
/* True if `a` is known to have every acknowledged write that `b` has. */
bool progress_contains(const struct server_case *c, const struct copy *a, const struct copy *b);
/* As progress_contains(), but the answer also holds if a writer has just begun that does not raise
 * the counter. */
bool progress_surely_contains(const struct server_case *c, const struct copy *a,
			      const struct copy *b);
/* True if the instance needs no full sync from `primary`, as long as that has its backlog. */
bool progress_can_resume(const struct server_case *c, const struct copy *copy,
			 const struct copy *primary);
/* True if the record proves that `a` has all that `silent` has, which cannot be asked. */
bool progress_covers(const struct server_case *c, const struct copy *a, const struct copy *silent);
/* <0, 0, >0: `a` seems to have less than `b`, the same, or more. This is no proof. */
int progress_rank(const struct server_case *c, const struct copy *a, const struct copy *b);
/* True if the instance may have acknowledged writes that a restarted primary has lost. */
bool progress_is_in_gap(const struct server_case *c, const struct copy *copy);

#endif

/* succession.h - the rules when the primary has failed.
 *
 * The coordinator raises the term, cuts every follower from the primary, and records the follower
 * with the highest offset. After the cut the old primary has no replica, so it acknowledges
 * nothing, whoever still reaches it. What it has acknowledged is on a follower, and the furthest
 * follower has it all. If that cannot be shown, nobody is promoted until an operator accepts the
 * loss.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the case's `why` says why nobody is promoted.
 */
#ifndef TWINRING_AGENT_PROMOTE_SUCCESSION_H
#define TWINRING_AGENT_PROMOTE_SUCCESSION_H

#include "agent/promote/server_case.h"

/* `fault`: what is wrong with the primary, such as "has restarted". False: nothing can be done now.
 */
bool succession_next(struct server_case *c, const char *fault, struct step *out);

/* Every promotion begins with this. False: the term is raised already for this attempt. */
bool succession_raise_term(struct server_case *c, struct step *out);
/* The record in which `copy` is the primary, alone and without followers. */
struct primary_record succession_record(const struct server_case *c, const struct copy *copy);
/* Of two copies with the same data: is `a` the better primary? `b` may be NULL. */
bool succession_prefers(const struct copy *a, const struct copy *b);
/* Another copy is about to follow the new primary: writes wait for it for a moment. */
void succession_expect_replica(struct server_case *c);

#endif

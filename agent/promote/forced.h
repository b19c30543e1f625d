/* forced.h - the rules of `promote --lose-writes`: the copy with the most becomes the primary.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the wish is refused with the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_FORCED_H
#define TWINRING_AGENT_PROMOTE_FORCED_H

#include "agent/promote/server_case.h"

/* The copy with the most, of those that may be promoted. NULL: there is none. */
struct copy *forced_choice(const struct server_case *c);
/* A listed copy that loads its data, so that nobody knows what it has. NULL: there is none. */
const struct copy *forced_loading_copy(const struct server_case *c);
/* The wish has `lose_writes`. `fault`: what is wrong with the primary. False: wait. */
bool forced_next(struct server_case *c, const char *fault, struct step *out);

#endif

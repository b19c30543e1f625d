/* forced.h - the rules of `promote --lose-writes`: the most up-to-date instance becomes the
 * primary.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the request is refused with the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_FORCED_H
#define TWINRING_AGENT_PROMOTE_FORCED_H

#include "agent/promote/server_case.h"

/* The most up-to-date instance that may be promoted. NULL: there is none. */
struct copy *forced_choice(const struct server_case *c);
/* A listed instance that is still loading, so that its data is unknown. NULL: there is none. */
const struct copy *forced_loading_copy(const struct server_case *c);
/* The next step for a request with `lose_writes`. `fault`: what is wrong with the primary. False:
 * wait. */
bool forced_next(struct server_case *c, const char *fault, struct step *out);

#endif

/* forced.h - the rules for `promote --lose-writes`. The operator accepts that acknowledged writes
 * may be lost, and the most up-to-date instance becomes the primary.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the request is refused with the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_FORCED_H
#define TWINRING_AGENT_PROMOTE_FORCED_H

#include "agent/promote/server_case.h"

/* Returns the most up-to-date instance that may be promoted, or NULL. */
struct instance *forced_choice(const struct server_case *c);
/* Returns a listed instance that is still loading its data, or NULL. Until it has finished, nobody
 * knows how up to date that instance is. */
const struct instance *forced_loading_instance(const struct server_case *c);
/* Handle an operator's request that has `lose_writes` set, and put the next step in *out. Returns
 * false if nothing can be done yet. `fault` says what is wrong with the primary. */
bool forced_next(struct server_case *c, const char *fault, struct step *out);

#endif

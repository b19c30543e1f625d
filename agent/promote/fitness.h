/* fitness.h - can this instance take over from the primary, and keep the keys as well as it did?
 *
 * An unfit instance confirms no write: leaving.h. The coordinator never promotes it by itself.
 *
 * Pass only instances that answer (copy.is_answering).
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the reason begins with a verb, such as "writes nothing to disk".
 */
#ifndef TWINRING_AGENT_PROMOTE_FITNESS_H
#define TWINRING_AGENT_PROMOTE_FITNESS_H

#include "agent/promote/server_case.h"

/* `primary` NULL: judge by the traits in the record. With false, `why` has the reason. */
bool fitness_check(const struct server_case *c, const struct copy *primary, const struct copy *copy,
		   char why[REPORT_WHY_SIZE]);
/* fitness_check() against the recorded primary if that answers, else against the record. */
bool fitness_is_good(const struct server_case *c, const struct copy *copy);
/* True if the instance is fit, or unfit only by its settings, or by a version with which it can
 * still take the primary's writes. The recorded primary answers. */
bool fitness_can_follow(const struct server_case *c, const struct copy *copy);
/* True if the instance says that it has skipped or evicted writes of its primary. */
bool fitness_is_damaged(const struct server_case *c, const struct copy *copy);
bool fitness_same_traits(const struct copy_traits *a, const struct copy_traits *b);

#endif

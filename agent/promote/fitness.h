/* fitness.h - decides whether an instance is "fit". A fit instance can take over from the primary,
 * and keeps the keys as safely as the primary does.
 *
 * An unfit instance must not confirm writes (leaving.h), and the coordinator never promotes it
 * automatically. Call these functions only for instances that answer (instance.is_answering).
 *
 * Threads, ownership: as server_case.h.
 * Errors:    `why` gets the reason as a phrase without a subject, such as "writes nothing to disk".
 */
#ifndef TWINRING_AGENT_PROMOTE_FITNESS_H
#define TWINRING_AGENT_PROMOTE_FITNESS_H

#include "agent/promote/server_case.h"

/* True if `instance` is fit; otherwise `why` has the reason. If `primary` is NULL, compare with the
 * primary's version and settings in the record. */
bool fitness_check(const struct server_case *c, const struct instance *primary,
		   const struct instance *instance, char why[REPORT_WHY_SIZE]);
/* As fitness_check(), without the reason. If the recorded primary answers, `instance` is compared
 * with that primary, and otherwise with the version and settings in the record. */
bool fitness_is_good(const struct server_case *c, const struct instance *instance);
/* True if the instance can replicate correctly. This is a weaker test than fitness: the instance
 * may have worse settings than the primary, or an older version that can still apply the primary's
 * writes. The recorded primary must answer. */
bool fitness_can_follow(const struct server_case *c, const struct instance *instance);
/* True if the instance's statistics show that, as a replica, it has skipped commands of its primary
 * or has evicted keys. */
bool fitness_is_damaged(const struct server_case *c, const struct instance *instance);
bool fitness_same_traits(const struct instance_traits *a, const struct instance_traits *b);

#endif

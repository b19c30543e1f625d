/* admission.h - decides which instance becomes a server's initial primary, and which instances may
 * become its replicas.
 *
 * A Redis that becomes a replica loses the keys that it had. So a Redis that has keys may join only
 * if both of these hold:
 * - That Redis already belongs to this server: it has the server's label, or the primary's
 *   replication id.
 * - Its data is not newer than the primary's.
 *
 * A spec that adds an unfit replica is refused. So is one that would cut off an unlisted replica.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    a refusal comes with its reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_ADMISSION_H
#define TWINRING_AGENT_PROMOTE_ADMISSION_H

#include "agent/promote/server_case.h"

enum admission {
	ADMISSION_GOOD,
	ADMISSION_PENDING, /* some instance has not answered yet */
	ADMISSION_ABSENT,  /* the instances that could be the primary do not answer */
	ADMISSION_REFUSED,
};

/* True if `instance` may be made a replica of `primary`. Otherwise `why` has the reason. `instance`
 * must answer. */
bool admission_may_join(const struct server_case *c, const struct instance *primary,
			const struct instance *instance, char why[REPORT_WHY_SIZE]);

/* Choose the first primary of a server that has no record yet, and put its record in *out. `why` is
 * set unless the result is ADMISSION_GOOD. */
enum admission admission_first_record(const struct server_case *c, struct primary_record *out,
				      char why[REPORT_WHY_SIZE]);

/* Check the instances that the pending spec adds to this server. Never returns ADMISSION_ABSENT. If
 * the server is down, the spec is applied anyway, and replication is set up once the server
 * answers. */
enum admission admission_of_spec(const struct server_case *c, char why[REPORT_WHY_SIZE]);

#endif

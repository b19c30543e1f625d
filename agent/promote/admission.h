/* admission.h - which instance is the first primary, and which instances may become its replicas.
 *
 * A Redis that becomes a replica loses the keys that it had. So a Redis with keys may join only if
 * it is an instance of this server: it has the server's label, or the primary's replication id. And
 * its data must not be newer than the primary's. A spec that adds an unfit replica is refused.
 *
 * Threads, ownership, terms: as server_case.h.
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

/* May `copy`, which answers, be made a replica of `primary`? With false, `why` has the reason. */
bool admission_may_join(const struct server_case *c, const struct copy *primary,
			const struct copy *copy, char why[REPORT_WHY_SIZE]);

/* Choose the first primary of a server that has no record yet, and put its record in *out. `why` is
 * set unless the result is ADMISSION_GOOD. */
enum admission admission_first_record(const struct server_case *c, struct primary_record *out,
				      char why[REPORT_WHY_SIZE]);

/* Check the instances that the pending spec adds to this server. Never returns ADMISSION_ABSENT: a
 * server that is down does not delay the spec, and is set up when it answers. */
enum admission admission_of_spec(const struct server_case *c, char why[REPORT_WHY_SIZE]);

#endif

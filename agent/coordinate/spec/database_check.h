/* database_check.h - asks a pool's primary which databases have keys, before the pool drops
 * `distribution: single`. Without that option, clients cannot reach keys outside database 0.
 *
 * Threads:   the agent's loop.
 * Ownership: the check borrows its pool. It has a connection only while a question is in flight.
 * Errors:    a server that does not answer is a reason to refuse the spec.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_DATABASE_CHECK_H
#define TWINRING_AGENT_COORDINATE_SPEC_DATABASE_CHECK_H

#include "agent/coordinate/pool/managed_pool.h"

struct database_check;

/* Call it in each pass of the coordinator over the pool. Returns true if the primary has said
 * within the last second that only database 0 has keys. Returns false while the answer is
 * outstanding. If the answer forbids the change, marks the spec as refused and returns false. If
 * *slot is NULL, the check is created there. */
bool database_check_allows(struct database_check **slot, struct managed_pool *mp);
/* Sets *slot to NULL; does nothing for NULL. */
void database_check_free(struct database_check **slot);

#endif

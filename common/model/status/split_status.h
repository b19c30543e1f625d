/* split_status.h - how far the split of a database is, as the coordinator reports it.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts are in the arena of the fleet's status.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_SPLIT_STATUS_H
#define TWINRING_COMMON_MODEL_STATUS_SPLIT_STATUS_H

#include "common/model/document/schema.h"

enum split_phase {
	SPLIT_COPYING,
	SPLIT_BLOCKED, /* it goes on when an operator has removed the cause */
	SPLIT_SWITCHING,
	SPLIT_CLEANING,
	SPLIT_KEPT, /* the database has moved, and its old keys are not deleted */
	SPLIT_ABORTING,
	SPLIT_ABORTED, /* by a failure; the specs still want the split */
};

struct split_status {
	int64_t database;
	const char *pool; /* that gets the database */
	enum split_phase phase;
	const char *detail;
	int64_t percent;     /* of the copy to the instance that `detail` names */
	const char *primary; /* of the pool that had the database */
	const char *help;
};

extern const struct schema split_status_schema;

const char *split_phase_name(enum split_phase phase);
bool split_phase_needs_operator(enum split_phase phase);
/* "database 3 moves to pool jobs: copying, 40 %: 10.0.1.1:6379 gets a snapshot" */
const char *split_sentence(struct arena *a, const struct split_status *s);

#endif

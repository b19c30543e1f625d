/* key_verdict.h - types for deciding which rack has the right value of a key.
 *
 * Threads:   any.
 * Ownership: a verdict borrows its key and its states.
 * Errors:    none; this header has only types.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_KEY_VERDICT_H
#define TWINRING_AGENT_CTL_REPAIR_KEY_VERDICT_H

#include "agent/ctl/repair/repair_ops.h"

enum repair_rule {
	REPAIR_FROM_FIRST, /* the first rack is right, whatever the others have */
	/* The first rack is right, unless it is contradicted by a majority of the racks, or by a
	 * record of a missed write. */
	REPAIR_SPARE_MAJORITY,
	/* No rack is preferred. The right rack is chosen separately for each key, from the records
	 * of missed writes or by a vote of the racks (verdict.h). */
	REPAIR_BY_KEY,
};

struct key_verdict {
	struct slice key;
	const struct rack_state *states; /* the key's state in each rack */
	bool is_changing;		 /* the key is changing, so a majority means nothing */
	/* The result. If `why_not` is NULL, `source` is the index of the rack with the right
	 * value. */
	uint32_t source;
	/* Why no rack could be chosen (static), or NULL. */
	const char *why_not;
};

#endif

/* key_verdict.h - which rack has the right value of a key: the question, and the answer.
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
	/* the first rack is right, unless a majority or a hint contradicts it */
	REPAIR_SPARE_MAJORITY,
	REPAIR_BY_KEY,
};

struct key_verdict {
	struct slice key;
	const struct rack_state *states; /* for each rack */
	bool is_changing;		 /* the key is changing, so a majority means nothing */
	/* The outcome: */
	uint32_t source;
	/* static; why no source was chosen. NULL: `source` is the rack with the right value */
	const char *why_not;
};

#endif

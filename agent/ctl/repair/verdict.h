/* verdict.h - which rack has the right copy of a key that differs.
 *
 * The rule is that of healing: common/proto/redis/redis_heal.h. This file gathers the evidence for
 * it, and says when a source without proof is good enough for a repair.
 *
 * Threads:   one; calls block.
 * Ownership: everything is borrowed for the call.
 * Errors:    false: the links have failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_VERDICT_H
#define TWINRING_AGENT_CTL_REPAIR_VERDICT_H

#include "agent/ctl/repair/repair_ops.h"

enum repair_rule {
	REPAIR_FROM_FIRST,     /* the first rack is right, whatever the others have */
	REPAIR_SPARE_MAJORITY, /* the same, but not against a majority or a note */
	REPAIR_BY_KEY,
};

struct key_verdict {
	struct slice key;
	const struct rack_state *states; /* for each rack */
	bool is_changing;		 /* then a majority means nothing */
	/* The outcome: */
	uint32_t source;
	const char *why_not; /* static; NULL: `source` is right */
};

/* Call notes_read_stores() before. */
bool verdicts_reach(struct racks *r, enum repair_rule rule, uint32_t tolerance_ms,
		    struct key_verdict *verdicts, size_t count);

#endif

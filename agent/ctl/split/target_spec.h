/* target_spec.h - makes the spec of the pool that takes over a database.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPLIT_TARGET_SPEC_H
#define TWINRING_AGENT_CTL_SPLIT_TARGET_SPEC_H

#include "agent/ctl/ctl.h"

struct split_order {
	const char *source, *target; /* names of pools */
	uint32_t database;
	const char *const
	    *instances; /* "HOST:PORT" or "HOST:PORT RACK"; the first is the primary */
	uint32_t instance_count;
	bool waits;
};

/* The new pool gets the options of `source`, whose spec must be valid and in force. */
enum ctl_exit target_spec_write(const struct split_order *order, const struct pool_view *source,
				struct scratch *text_out);

#endif

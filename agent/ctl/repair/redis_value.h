/* redis_value.h - read a Redis value in pages, to make a digest of it or to build it elsewhere.
 *
 * Equal values can have different dumps: the encoding, the order of a hash table and the version of
 * Redis all show in a dump. So the digest is made of the contents. Only for a module's type is the
 * digest made of the dump. No request makes Redis work on more than one page.
 *
 * Threads:   one. A reading continues in links_wait().
 * Ownership: the caller keeps the reading, and all that it points to, until that wait is over.
 * Errors:    they fail the links. A key that changes while it is read gets a meaningless digest.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_REDIS_VALUE_H
#define TWINRING_AGENT_CTL_REPAIR_REDIS_VALUE_H

#include "agent/ctl/repair/rack_state.h"
#include "agent/ctl/repair/racks.h"

/* Set the first five members, and zero the others. */
struct redis_reading {
	struct rack_node *node;
	struct slice key;
	struct rack_state *state_out;
	/* Also build a copy of the value on this server, under the key `staged`, which must not
	 * exist. NULL: only read. A value with state_out->needs_dump is not built. */
	struct store_link *builder;
	struct slice staged;

	const struct redis_type *type;
	char cursor[48]; /* where the next page begins; empty: at the start */
	uint64_t offset; /* where the next page begins, for types that are read by index */
	uint32_t page;	 /* elements in the next page */
	bool is_last;
	uint64_t timed_fields;
	double deadline_sum_ms;
};

void redis_value_read(struct redis_reading *r);

#endif

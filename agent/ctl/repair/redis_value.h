/* redis_value.h - reads a Redis value in pages, to compute a digest (a hash) of it, or to copy it
 * to another server. A page is the part of the value that one command such as HSCAN returns.
 *
 * The digest is computed from the contents, because equal values can have different dumps. A dump
 * depends on the encoding, the order of a hash table, and the version of Redis. The exception is a
 * value whose type comes from a Redis module: its digest is computed from its dump.
 *
 * Threads:   one. redis_value_read() only sends the first request; the rest runs in links_wait().
 * Ownership: the `struct redis_reading`, and all that it points to, must last until links_wait()
 *            returns.
 * Errors:    links_wait() returns false. A key that changes while it is read gets a meaningless
 *            digest.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_REDIS_VALUE_H
#define TWINRING_AGENT_CTL_REPAIR_REDIS_VALUE_H

#include "agent/ctl/repair/rack_state.h"
#include "agent/ctl/repair/racks.h"

/* The state of reading one value. The caller fills in the members from `node` to `staged`, and
 * zeroes the others. */
struct redis_reading {
	struct rack_node *node;
	struct slice key;
	struct rack_state *state_out;
	/* If `builder` is set, the value is also copied to that server, under the temporary key
	 * `staged`. That key must not exist yet. A value that only DUMP can copy is skipped, and
	 * state_out->needs_dump is set. */
	struct store_link *builder;
	struct slice staged;

	const struct redis_type *type;
	/* Where the next page begins, for sets, hashes and streams; empty at the start. */
	char cursor[48];
	uint64_t offset; /* where the next page begins, for types that are read by index */
	uint32_t page;	 /* how many elements to request for the next page */
	bool is_last;
	uint64_t timed_fields;
	double deadline_sum_ms;
};

void redis_value_read(struct redis_reading *r);

#endif

/* sweep.h - one pass over all keys of all racks, to count the keys that differ, or to repair them.
 * A rack is a pool that holds one replica of every key, and a node is one of its servers.
 *
 * The racks are listed one after the other. When a key is first listed, it is checked: its value
 * and TTL are compared in all racks. A write reaches the racks at different moments, so one check
 * proves nothing. A key counts as different only if all checks during `settle_ms` have found a
 * difference. `settle_ms` is the longest time for which a write can be in flight.
 *
 * For each key that differs, verdict.h chooses the source: the rack with the right value. A repair
 * copies the key from the source to the other racks. There are two cases:
 * - The key has not changed in any rack during `settle_ms`. Then no write is in flight, and the
 *   source's value is no older than any acknowledged write. The copy is conditional, so it does not
 *   overwrite a later write.
 * - The key keeps changing. It is copied anyway ("in haste"). A client's write may have reached the
 *   target but not yet the source, and the copy then overwrites that write. So the key is checked
 *   and copied again until it is equal. If a pass has copied any key in haste, the caller must wait
 *   `settle_ms` and then run another pass.
 *
 * The racks are equal when a pass finds no key that differs.
 *
 * The proxies record missed writes as hints, and repair most of them automatically. They "report"
 * the keys that they cannot repair (hints.h). A pass that repairs begins with those reported keys.
 * The pass reads a key's hints, and then checks the key. If the key is equal in all racks, the pass
 * deletes the hints. But if the pass has itself written the key, the hints stay until a later pass.
 *
 * Threads:   one; sweep_run() blocks.
 * Ownership: the caller frees the tally with sweep_tally_fini().
 * Errors:    the reason is in r->links.why.
 * Memory:    bounded. Listing pauses while many keys wait for their next check.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_SWEEP_H
#define TWINRING_AGENT_CTL_REPAIR_SWEEP_H

#include "agent/ctl/repair/verdict.h"

enum { SWEEP_TOLERANCE_MS = 2000 }; /* default `tolerance_ms`; memcached's TTLs are coarse */

enum sweep_scope {
	SWEEP_STORED, /* the keys that the servers have; no hint is read */
	SWEEP_ALL,    /* the stored keys, and the reported keys */
	/* The reported keys, and all keys of servers that had no room for more hints. */
	SWEEP_REPORTED,
};

struct rack_tally {
	uint64_t differences[DIFFERENCE_MAX]; /* compared with the first rack */
	uint64_t keys;	    /* keys that are on the node where the rack's ring puts them */
	uint64_t misplaced; /* keys on any other node; clients never see those */
	/* How many keys a repair would change in this rack. Counted only in a read-only pass whose
	 * `rule` is not REPAIR_FROM_FIRST. */
	uint64_t replaced, deleted, added;
	json_t *lost; /* the first few keys that the repair would replace or delete */
};

struct sweep_tally {
	uint64_t expected; /* estimated number of keys, from the fullest rack */
	uint64_t keys;	   /* keys checked so far */
	uint64_t waiting;  /* keys that wait for their next check */
	uint64_t differ;
	uint64_t changing;  /* keys in `differ` that changed between the checks */
	uint64_t repaired;  /* keys in `differ` that are equal now */
	uint64_t undecided; /* keys in `differ` for which no source could be chosen */
	uint64_t hasty;	    /* copies that were made in haste */
	struct rack_tally *racks;
	uint32_t rack_count;
	/* The first few keys that differ, as {"key", "rack", "why"}. A repair lists only those that
	 * still differ. */
	json_t *examples;
};

struct sweep_plan {
	const struct repair_ops *ops;
	enum sweep_scope scope;
	bool repairs;
	/* Delete the hints of equal keys; set this only if all racks take part. */
	bool clears_hints;
	enum repair_rule rule;
	uint32_t keys_per_s; /* 0: no limit */
	uint32_t settle_ms;
	uint32_t tolerance_ms; /* how far the expiry times of a key may differ */
	uint32_t examples_max;
	bool names_only_undecided;
	/* Called often. If it returns false, the pass takes no more keys. It only verifies the keys
	 * that it has already written, and then ends. */
	bool (*goes_on)(void *ctx);
	/* Called before each group of writes; may be NULL. To forbid the writes, it must call
	 * links_fail() and return false. */
	bool (*may_write)(void *ctx);
	void *ctx;
};

/* The operations of the racks' protocol. */
const struct repair_ops *sweep_ops(const struct racks *r);

/* Run one pass. *out is up to date whenever a callback of the plan is called. Returns false if a
 * connection or request has failed, or if `goes_on` has stopped the pass. */
bool sweep_run(struct racks *r, const struct sweep_plan *plan, struct sweep_tally *out);
void sweep_tally_fini(struct sweep_tally *t);

#endif

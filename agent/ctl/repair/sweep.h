/* sweep.h - one pass over all keys of all racks: count the keys that differ, or repair them.
 *
 * Each key is checked in all racks, when the first rack that has it lists it. A write reaches the
 * racks at different moments, so one check proves nothing. A key differs only if every check for
 * `settle_ms` has found a difference. That is the longest time for which a write is in flight.
 *
 * A repair copies the key to the other racks from the source that verdict.h chooses:
 *   - If the key has not changed in any rack during that time, no write is in flight. So the
 *     source's value is no older than any acknowledged write. The copy is conditional, so a later
 *     write wins.
 *   - A key that keeps changing is copied anyway ("in haste"). That may overwrite a write that has
 *     not reached the source yet. The sweep keeps checking the key, and copies it again, until it
 *     is equal. The caller must wait `settle_ms` after such a pass and then make another one.
 * The racks are equal when a pass finds no key that differs.
 *
 * A repair's pass begins with the keys that the proxies' healing could not resolve, and has
 * "reported" (hints.h). It reads their hints before it checks them, and deletes those hints if the
 * key is equal although this pass has not written it.
 *
 * Threads:   one; sweep_run() blocks.
 * Ownership: the caller frees the tally with sweep_tally_fini().
 * Errors:    in the racks' links.
 * Memory:    bounded. The pass lists no more keys while many wait for their next check.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_SWEEP_H
#define TWINRING_AGENT_CTL_REPAIR_SWEEP_H

#include "agent/ctl/repair/verdict.h"

enum { SWEEP_TOLERANCE_MS = 2000 }; /* memcached counts in whole seconds */

enum sweep_scope {
	SWEEP_STORED,	/* the keys that the servers have; no hint is read */
	SWEEP_ALL,	/* the stored keys, and the reported keys */
	SWEEP_REPORTED, /* the reported keys, and the ranges of the servers that hold a flag */
};

struct rack_tally {
	uint64_t differences[DIFFERENCE_MAX]; /* compared with the first rack */
	uint64_t keys;			      /* the keys that its nodes have and own */
	uint64_t misplaced; /* keys on a node that does not own them: no client sees those */
	/* Only in a pass that decides and does not repair: what a repair would do to this rack. */
	uint64_t replaced, deleted, added;
	json_t *lost; /* the first few keys that the repair would replace or delete */
};

struct sweep_tally {
	uint64_t expected; /* estimated number of keys: that of the fullest rack */
	uint64_t keys;	   /* looked at */
	uint64_t waiting;  /* for their next check */
	uint64_t differ;
	uint64_t changing;  /* of `differ`: they changed between the checks */
	uint64_t repaired;  /* of `differ`: they are equal now */
	uint64_t undecided; /* of `differ`: the plan's rule names no source */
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
	bool clears_hints; /* only if no rack is left out */
	enum repair_rule rule;
	uint32_t keys_per_s; /* 0: no limit */
	uint32_t settle_ms;
	uint32_t tolerance_ms; /* for deadlines */
	uint32_t examples_max;
	bool names_only_undecided;
	/* Called often. After it returns false, the pass only finishes the keys that it has
	 * written. */
	bool (*goes_on)(void *ctx);
	/* Called before each group of writes; may be NULL. If it returns false, it must also call
	 * links_fail(). */
	bool (*may_write)(void *ctx);
	void *ctx;
};

/* The operations of the racks' protocol. */
const struct repair_ops *sweep_ops(const struct racks *r);

/* *out is up to date whenever a function of the plan is called. False: the links have failed, or
 * the pass was stopped. */
bool sweep_run(struct racks *r, const struct sweep_plan *plan, struct sweep_tally *out);
void sweep_tally_fini(struct sweep_tally *t);

#endif

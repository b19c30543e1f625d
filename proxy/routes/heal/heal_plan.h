/* heal_plan.h - decides what healing does next with one key, after the key has been read in all
 * racks. heal_batch.h carries out the steps.
 *
 * A check reads a key's digest and its hints from all racks. Checks are a second apart. A key is
 * idle ("at rest") if it has not changed between two checks.
 *
 * Threads:   the worker's own.
 * Ownership: the key belongs to its batch.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_PLAN_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_PLAN_H

#include "proxy/routes/heal/healer.h"

struct batch_task {
	enum heal_job job;
	uint32_t target; /* the rack that is repaired, filled or compared */
	uint32_t source; /* JOB_FILL: the rack whose scan found the keys; or HEAL_NO_SOURCE */
	/* A rack that this walk has already scanned, or HEAL_NO_SOURCE. If a key exists both in
	 * that rack and on the target, the earlier scan has already handled the key, so the batch
	 * skips the key. */
	uint32_t known;
	bool is_repeat;	  /* JOB_FILL: an earlier walk may already have copied these keys */
	const char *mark; /* JOB_FILL: the target's mark when the walk began; the walk owns it */
};

/* The steps of a key. If the keys of a batch are at different steps, the batch runs the step that
 * comes first in this list.
 * - STEP_PUT writes the key's dump to the target.
 * - STEP_READ dumps the key at the source.
 * - STEP_FILTER asks whether the key can be skipped: see batch_task.known.
 * - STEP_CHECK is a check.
 * - STEP_REST waits for the next check. */
enum key_step { STEP_PUT, STEP_READ, STEP_FILTER, STEP_CHECK, STEP_REST, STEP_DONE };

/* One server's answer to a check of the key. heal_check.lua defines the format of the texts. */
struct checked_replica {
	struct heal_server *server;
	/* A digest of the key's dump, and its expiry; "" if the key does not exist. */
	char state[40];
	/* A digest of the value that does not depend on its encoding; 0 if it is not known. */
	uint64_t contents;
	uint64_t elements; /* like `contents`, but it ignores the order of a list */
	/* The value is too large to read, so `contents` and `elements` cover only its size. */
	bool is_rough;
	bool is_filling, has_restarted;
	/* 0 if the server has evicted nothing, 1 if it evicts only keys with a TTL, and 2 if it
	 * evicts any key. */
	uint8_t evicts;
	/* Two sets of racks. This server has a flag about the racks in `flagged`. Workers have told
	 * this server that writes to the racks in `awaited` are still in flight. */
	uint32_t flagged, awaited;
	struct scratch hints; /* its hints for the key, as RESP pairs: a rack and a hint */
};

struct checked_key {
	struct scratch name;
	enum key_step step;
	uint32_t due;	  /* the racks that are still to be asked in this step */
	uint32_t seen;	  /* racks that answered the last check */
	uint32_t changed; /* the racks whose answer differs from their previous one */
	uint32_t unasked; /* the racks that the last check skipped; their answer is older */
	uint32_t source;
	/* `checks` counts the checks so far, and `equal_checks` the consecutive checks that found
	 * all replicas equal. `waits` counts the checks that were repeated because a rack did not
	 * answer. */
	uint8_t checks, equal_checks, waits;
	/* The key is being copied although it may still be changing. Either it is not idle, or it
	 * is so large that a check cannot detect its changes. */
	bool is_busy;
	bool was_copied; /* a copy was attempted, even if the target refused it */
	bool is_written; /* the target has stored the copy, and the source has not changed since */
	bool is_ours;	 /* this batch has written some value of the key to the target */

	/* The result, at STEP_DONE. Both fields are sets of racks that hold a hint about the target
	 * for this key. The batch deletes the hints in the racks of `settled`, and turns the hints
	 * in the racks of `reported` into reports. */
	uint32_t settled, reported;
	bool is_gap; /* the key could not be handled, so the walk must be repeated */

	struct scratch dump;
	char ttl[24];
	struct checked_replica *replicas; /* for each rack */
};

/* Read the next hint from checked_replica.hints, and advance `*hints`. Returns false at the end. */
bool key_next_hint(const struct healer *h, struct slice *hints, uint32_t *rack_out,
		   struct slice *hint_out);

/* Call it when each rack has answered a check or has failed. Sets the key's next step, and may add
 * hints. */
void plan_key(struct healer *h, const struct batch_task *task, struct checked_key *k);

#endif

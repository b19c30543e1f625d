/* heal_plan.h - evaluates the checks of one key, and chooses its next step.
 *
 * Threads:   the worker's own.
 * Ownership: the key belongs to its batch.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_PLAN_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_PLAN_H

#include "proxy/routes/heal/healer.h"

struct batch_order {
	enum heal_job job;
	uint32_t target; /* a rack */
	uint32_t source; /* JOB_FILL: the rack that has listed the keys; or HEAL_NO_SOURCE */
	/* Leave out the keys that this rack and the target both have; or HEAL_NO_SOURCE. */
	uint32_t known;
	bool is_repeat;	  /* JOB_FILL: an earlier walk may have filled the keys */
	const char *mark; /* JOB_FILL: the target's mark when the walk began; the walk owns it */
};

/* A batch runs the first of these steps that any of its keys needs. */
enum key_step { STEP_PUT, STEP_READ, STEP_FILTER, STEP_LOOK, STEP_REST, STEP_DONE };

/* One server's answer about the key. The texts are those of heal_look.lua. */
struct looked_copy {
	struct heal_server *server;
	char state[40];
	uint64_t contents; /* a digest; 0: it is not known */
	uint64_t elements; /* a digest that ignores the order of a list */
	bool is_rough;	   /* that digest is only of the sizes */
	bool is_filling, has_restarted;
	uint8_t evicts;
	uint32_t flagged, awaited; /* racks */
	struct scratch hints;	   /* elements: rack, hint */
};

struct looked_key {
	struct scratch name;
	enum key_step step;
	uint32_t due;	  /* the racks that are still to be asked in this step */
	uint32_t seen;	  /* racks that answered the last check */
	uint32_t changed; /* racks whose answer has changed */
	uint32_t unasked; /* racks whose answer is from before the last wait */
	uint32_t source;
	uint8_t looks, equal_looks, waits;
	bool is_busy;	 /* it is copied although it keeps changing */
	bool was_copied; /* since the last idle check; even if the target refused it */
	bool is_written; /* the target has taken it, and the source has not changed since */
	bool is_ours;	 /* the target has taken some value from this batch */

	/* At STEP_DONE. The hints of these racks that name the target are deleted, or reported. */
	uint32_t settled, reported;
	bool is_gap;

	struct scratch dump;
	char ttl[24];
	struct looked_copy *copies; /* for each rack */
};

/* Read the next hint from looked_copy.hints. False: there is none. */
bool key_next_hint(const struct healer *h, struct slice *hints, uint32_t *rack_out,
		   struct slice *hint_out);

/* All racks have answered a check, or failed. Sets the key's next step, and may add hints. */
void plan_key(struct healer *h, const struct batch_order *order, struct looked_key *k);

#endif

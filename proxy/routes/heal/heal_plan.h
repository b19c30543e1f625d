/* heal_plan.h - what the looks at one key mean, and what is to be done with it next.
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

/* A batch does the first step for which it has a key. */
enum key_step { STEP_PUT, STEP_READ, STEP_FILTER, STEP_LOOK, STEP_REST, STEP_DONE };

/* What one store has said of the key. The texts are those of heal_look.lua. */
struct looked_copy {
	struct heal_server *server;
	char state[40];
	uint64_t contents; /* a digest; 0: it is not known */
	uint64_t elements; /* the same without the order of a list */
	bool is_rough;	   /* that digest is only of the sizes */
	bool is_filling, has_restarted;
	uint8_t evicts;
	uint32_t flagged, awaited; /* racks */
	struct scratch notes;	   /* elements: rack, note */
};

struct looked_key {
	struct scratch name;
	enum key_step step;
	uint32_t due;	  /* the racks that are still to be asked in this step */
	uint32_t seen;	  /* those that have answered the last look */
	uint32_t changed; /* those whose answer was not the same as before */
	uint32_t unasked; /* those whose answer is from before the last rest */
	uint32_t source;
	uint8_t looks, equal_looks, waits;
	bool is_busy;	 /* it is copied although it keeps changing */
	bool was_copied; /* after the last look at rest; also if the target has refused it */
	bool is_written; /* the target has taken it, and the source has not changed since */
	bool is_ours;	 /* the target has taken some value from this batch */

	/* At STEP_DONE. The notes of these racks that name the target are deleted, or reported. */
	uint32_t settled, reported;
	bool is_gap;

	struct scratch dump;
	char ttl[24];
	struct looked_copy *copies; /* for each rack */
};

/* The next note of such elements. False: there is none. */
bool key_next_note(const struct healer *h, struct slice *notes, uint32_t *rack_out,
		   struct slice *note_out);

/* All racks have answered a look, or failed. Sets the key's next step, and may add notes. */
void plan_key(struct healer *h, const struct batch_order *order, struct looked_key *k);

#endif

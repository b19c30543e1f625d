/* mover_report.h - how far a job is, for the coordinator and for operators.
 *
 * Threads:   the loop's.
 * Ownership: returned documents are new references.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REPORT_H
#define TWINRING_AGENT_MOVE_MOVER_REPORT_H

#include "agent/move/mover.h"

/* {kind, state, passes, scanned, found, moved, deleted, bytes, held, left, rate, eta_s, pace,
 * errors, last_error, big_key_count, big_keys: [{server, key, bytes, why}], change_eta_s,
 * servers_spared}, with failure_add_to(): a new reference. `left` and both times are estimates,
 * null as long as none can be made. `servers_spared` have clients, and the job takes only a share
 * of their time. */
json_t *mover_describe(const struct mover *m);

/* How far a job is. */
struct mover_progress {
	uint64_t worked; /* keys moved or deleted                                   */
	double share;	 /* of the keys to work on that are done: an estimate, 0..1 */
	/* Keys that were listed, or worked on without a failure, also if nothing had to be done. It
	 * stops growing when the job goes over the same keys again and again in vain. */
	uint64_t checked;
	uint64_t left;	  /* keys that are not moved, or never will be: an estimate */
	uint32_t unknown; /* servers whose keys are missing from `left`             */
	bool lacks_room;  /* it has stopped for good: see chores/room.h */
};

void mover_progress(const struct mover *m, struct mover_progress *out);
/* MOVE: about how many of the job's keys no other server has. */
uint64_t mover_keys_only_at(const struct mover *m, const struct server_spec *server);
/* SCRUB_SOURCES: set the ring names of the sources that have no old copies any more in the object
 * `swept`. A server that cannot list its keys is not among them. */
void mover_note_swept(const struct mover *m, json_t *swept);

#endif

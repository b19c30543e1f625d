/* mover_eta.h - how many keys a job has left, and how long it will take.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_state.h).
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_ETA_H
#define TWINRING_AGENT_MOVE_MOVER_ETA_H

#include "agent/move/mover.h"

/* Each is negative as long as no estimate can be made. */
struct mover_eta {
	double keys;
	double job_s;	 /* until the job ends */
	double change_s; /* MOVER_MOVE: until the jobs that follow it have ended, too */
};

struct mover_eta mover_eta(const struct mover *m);
/* About once a second: `seconds` have passed since the last call. */
void mover_eta_note(struct mover *m, double seconds);
/* The pace has changed: the past says nothing any more. */
void mover_eta_forget(struct mover *m);

#endif

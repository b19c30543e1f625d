/* mover_outcome.h - records how a job goes: its end, its errors, and the keys that cannot move.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    none of its own.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_OUTCOME_H
#define TWINRING_AGENT_MOVE_MOVER_OUTCOME_H

#include "agent/move/mover_impl.h"

/* May the job go on? Ask in every callback before anything else: the process may have been stopped
 * since the last turn, and another agent may lead the transition by now. */
bool mover_awake(struct mover *m);
/* The job is over; on_done is called in the next turn. */
void mover_fail(struct mover *m, const struct mover_node *n, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void mover_fail_by(struct mover *m, struct failure failure);
/* Something failed, and is tried again: for mover_describe(). */
void mover_error(struct mover_node *n, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void mover_error_by(struct mover_node *n, enum failure_code code, const char *why);
/* An answer without its line end, and not too long for a message. */
struct slice mover_text(struct slice answer);
/* As mover_error(): the server has given `answer` when it was asked to do `what`. */
void mover_refused(struct mover_node *n, const char *what, struct slice answer);
/* As mover_error(): the server `at` has given `answer` when it was asked to do `what` with a key.
 */
void mover_key_error(const struct mover_key *k, struct mover_node *at, const char *what,
		     struct slice answer);
/* The target cannot hold the key, and has said `why`. */
void mover_big(const struct mover_key *k, struct slice why);
/* Ends the job. on_done is called in the next turn. */
void mover_end(struct mover *m, bool ok);
/* How many keys of this round stay, because their targets cannot hold them. */
uint64_t mover_big_count(const struct mover *m);

#endif

/* outcome.h - records how a job goes: its end and its errors.
 *
 * Threads, ownership: as job.h.
 * Errors:    none of its own.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_OUTCOME_H
#define TWINRING_AGENT_MOVE_SERVERS_OUTCOME_H

#include "agent/move/servers/job.h"

/* Returns the time. */
uint64_t mover_begin_turn(struct mover_job *m);
/* May the job go on? A callback asks before it sends a request; the timers have asked already. The
 * process may have been stopped since the last turn, and another agent may lead by now. */
bool mover_awake(struct mover_job *m);
/* The job is over; on_done is called in the next turn. */
void mover_fail(struct mover_job *m, const struct mover_node *n, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void mover_fail_by(struct mover_job *m, struct failure failure);
/* Something failed, and is tried again: for mover_describe(). */
void mover_error(struct mover_node *n, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void mover_error_by(struct mover_node *n, enum failure_code code, const char *why);
/* An answer without its line end, and not too long for a message. */
struct slice mover_text(struct slice answer);
/* As mover_error(): the server has given `answer` when it was asked to do `what`. */
void mover_refused(struct mover_node *n, const char *what, struct slice answer);
/* Ends the job. on_done is called in the next turn. */
void mover_end(struct mover_job *m);

#endif

/* counting.h - the coordinator's part in maintaining the progress counter.
 *
 * The counter is a key that shows which instance is more up to date (progress.h). To "count" a
 * write is to raise the counter after it. Proxies and the mover count their own writes. The
 * coordinator creates the counter, and counts for all other writers, such as proxies of release
 * 0.2.0. It also records that such writers exist, because equal counters then do not prove equal
 * data. It writes nothing to an idle server.
 *
 * Threads, ownership, errors: as server_case.h. Call these functions only while the recorded
 * primary answers.
 */
#ifndef TWINRING_AGENT_PROMOTE_COUNTING_H
#define TWINRING_AGENT_PROMOTE_COUNTING_H

#include "agent/promote/server_case.h"

/* Compare the primary's last two views, to find writes that nobody has counted. */
void counting_watch(struct server_case *c);
/* Call it when the coordinator has raised the counter, and has polled the primary again. */
void counting_note_own(struct server_case *c);
/* True if the coordinator should raise the counter, because the primary may have uncounted writes.
 * The rules do not wait for that command. */
bool counting_is_due(const struct server_case *c);
/* Call it after sending the command that counting_is_due() has asked for. */
void counting_note_sent(struct server_case *c);
/* The next step for the counter. The primary must be active and take writes. False: there is
 * nothing to do now. */
bool counting_next(struct server_case *c, struct step *out);
/* The position just after the primary's last view. An instance that gets no more writes from the
 * primary cannot reach it. Zero: the counter does not exist yet. */
struct data_position counting_cutoff(const struct server_case *c);

#endif

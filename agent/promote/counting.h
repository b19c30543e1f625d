/* counting.h - the coordinator's part in the progress counter.
 *
 * Proxies and the mover raise the counter after their writes. The coordinator starts it, and raises
 * it after the writes of all others, such as proxies of release 0.2.0. It records that such writers
 * exist: equal counters then prove nothing. An idle server is left alone.
 *
 * Threads, ownership, errors: as server_case.h. The recorded primary answers.
 */
#ifndef TWINRING_AGENT_PROMOTE_COUNTING_H
#define TWINRING_AGENT_PROMOTE_COUNTING_H

#include "agent/promote/server_case.h"

/* Compare the primary's view with the one before. */
void counting_watch(struct server_case *c);
/* The coordinator has just raised the counter, and the primary's view is from after that. */
void counting_note_own(struct server_case *c);
/* True if the primary has writes that may not be counted. No order waits for that count. */
bool counting_is_due(const struct server_case *c);
/* That count has been sent. */
void counting_note_sent(struct server_case *c);
/* The primary is active, and takes writes. False: there is nothing to do now. */
bool counting_next(struct server_case *c, struct step *out);
/* A position that no instance can reach if the primary, by its last view, sends it nothing more.
 * Zero: the counter has not been started. */
struct data_position counting_cutoff(const struct server_case *c);

#endif

/* split_switch.h - fences the database, cuts the target off the source, and maps the database.
 *
 * Requests for the database wait while it is fenced. So each stage has a time limit, after which
 * the fence is lifted.
 *
 * Threads, ownership, errors: as split.h.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_SWITCH_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_SWITCH_H

#include "agent/coordinate/split/split.h"

/* The target is in sync: write the fence, when all hosts are ready for it. */
void split_switch_fence(struct split *s, const struct split_pass *pass);
/* The fence stands, and there was no cut yet. */
void split_switch_cut(struct split *s, const struct split_pass *pass);
/* The fence of the cut still stands. */
void split_switch_map(struct split *s, const struct split_pass *pass);

void split_switch_lift(struct split *s, const struct split_pass *pass, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif

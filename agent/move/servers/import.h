/* import.h - what the job's scripts at Redis have in common: their mark, and the list by tag.
 *
 * Threads:   the loop's.
 * Ownership: all is borrowed.
 * Errors:    reported through outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_IMPORT_H
#define TWINRING_AGENT_MOVE_SERVERS_IMPORT_H

#include "agent/move/servers/job.h"

struct redis_import mover_import(const struct mover_job *m);
/* The job fails: the server was restarted, or another transition has begun. */
void mover_mark_gone(struct mover_node *n);
/* Take keys that have left their sources off the list by tag at `n`: an entry can take more memory
 * than its key. */
void mover_unlist_keys(struct mover_node *n, struct redis_texts keys);

#endif

/* import.h - what the job's scripts at Redis have in common: their mark, and the list by tag.
 *
 * Threads, ownership, errors: as job.h.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_IMPORT_H
#define TWINRING_AGENT_MOVE_SERVERS_IMPORT_H

#include "agent/move/servers/job.h"

struct redis_import mover_import(const struct mover_job *m);
/* The job fails: the server was restarted, or another transition has begun. */
void mover_mark_gone(struct mover_node *n);
/* Sends `command` with one of our keys, whose name redis_import_put_name() makes of `prefix`. */
void mover_ask_about(struct mover_node *n, const char *command, const char *prefix, bool back,
		     server_answer_fn fn, void *ctx);
/* Take keys that have left their sources off the list by tag at `n`: an entry can take more memory
 * than its key. */
void mover_unlist_keys(struct mover_node *n, struct redis_texts keys);

#endif

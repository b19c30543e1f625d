/* dropping.h - a store's sources delete the copies that they kept, and show that no key has stayed.
 *
 * The sources of a store keep a copy of each moved key (common/proto/redis/redis_import.h) until
 * the targets have written it to disk. Then each source is scanned once more. The scan finds these
 * copies, which are deleted, and any moving key that has stayed, for which the job fails. It relies
 * on nothing that the move has relied on: also a source that gives no keys away is scanned.
 *
 * After an abort there may be copies of keys that have not come back, because the target has lost
 * them. These copies take the place of the keys.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a scan that fails begins anew.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_DROPPING_H
#define TWINRING_AGENT_MOVE_CHORES_DROPPING_H

#include "agent/move/chores/saving.h"

enum dropping_result {
	DROPPING_RUNS,
	DROPPING_DONE,
	DROPPING_REVIVED, /* copies have taken the place of lost keys: save, and drop again */
	DROPPING_FAILED,  /* moving keys have stayed. The job has failed; its next try moves them */
};

struct mover_dropping;

/* For free(). */
struct mover_dropping *mover_dropping_new(struct mover_job *m, const struct mover_saving *saving);
void mover_dropping_begin(struct mover_dropping *c);
enum dropping_result mover_dropping_turn(struct mover_dropping *c, uint64_t now_us);
/* Between two turns: go on with the scans of the servers that have time. */
void mover_dropping_more(struct mover_dropping *c);
void mover_dropping_on_down(struct mover_dropping *c, const struct mover_node *node);
void mover_dropping_on_new_limits(struct mover_dropping *c);
/* The keys that are still to be scanned at a server with `total` keys. */
double mover_dropping_keys_left(const struct mover_dropping *c, const struct mover_node *node,
				uint64_t total);

#endif

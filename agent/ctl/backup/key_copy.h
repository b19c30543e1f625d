/* key_copy.h - copies the keys of one database from the reader to their servers in the target.
 *
 * A key that the target has already is never replaced. Memory depends on the largest key, not on
 * the number of keys.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    fail the set of links.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_KEY_COPY_H
#define TWINRING_AGENT_CTL_BACKUP_KEY_COPY_H

#include "agent/ctl/backup/target.h"
#include "common/proto/redis/redis_replies.h"

struct key_counts {
	uint64_t copied;
	uint64_t present; /* the target had them already */
	uint64_t expired;
};

/* Adds to *counts. The target's links must have selected their database. With a NULL target, the
 * keys are only read and counted. */
void keys_copy(struct calls *c, struct store_link *reader, const struct info_database *database,
	       struct target *target, struct key_counts *counts);

#endif

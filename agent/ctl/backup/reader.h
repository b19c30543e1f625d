/* reader.h - a redis-server that has loaded one snapshot, on a Unix socket in a private folder.
 *
 * It runs as a replica without a primary. So it keeps the keys that have expired, and hides them,
 * which lets a restore count them. It never writes a file, and ends when twinringctl does.
 *
 * Threads:   one; calls block.
 * Ownership: reader_end() ends the process, and deletes the folder.
 * Errors:    fail the set of links.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_READER_H
#define TWINRING_AGENT_CTL_BACKUP_READER_H

#include <sys/types.h>

#include "agent/ctl/backup/calls.h"
#include "agent/ctl/backup/manifest.h"

struct snapshot_reader {
	struct store_link *link; /* NULL: it has not started */
	/* Private. */
	pid_t pid;
	const char *folder;
};

/* `program`: a command line without the options that this module adds. */
struct snapshot_reader reader_start(struct calls *c, const char *program, const char *backup,
				    const struct saved_shard *shard);
void reader_end(struct calls *c, struct snapshot_reader *r);

#endif

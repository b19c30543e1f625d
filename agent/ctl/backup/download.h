/* download.h - receives a Redis server's snapshot into a file, by SYNC.
 *
 * Threads:   one. download_begin() only asks; the rest runs in the turns of the link's loop.
 * Ownership: the struct must last until download_end().
 * Errors:    fail the link's set.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_DOWNLOAD_H
#define TWINRING_AGENT_CTL_BACKUP_DOWNLOAD_H

#include <stdio.h>

#include "agent/ctl/repair/link.h"

enum { DOWNLOAD_MARK_BYTES = 40 };

struct download {
	struct store_link *link;
	const char *path;
	const char *valkey_version; /* the server's; NULL: it is no Valkey */
	bool is_done;

	/* Private. */
	FILE *file;
	bool has_header;
	uint64_t left_bytes; /* without a mark */
	/* A server that does not know the size ends the snapshot with a mark. `held` has the bytes
	 * that may still be part of the header or the mark. */
	struct scratch mark, held;
};

/* Makes the file, which must not exist. The link is of no use afterwards. */
void download_begin(struct download *d);
/* Closes the link, and waits until the file is on the disk. Also needed after a failure. */
void download_end(struct download *d);

#endif

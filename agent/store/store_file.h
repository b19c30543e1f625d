/* store_file.h - the tree in a directory of files.
 *
 * Threads:   the loop's.
 * Ownership: the caller frees the store with store_free().
 * Errors:    *where_out says why the directory cannot be used.
 */
#ifndef TWINRING_AGENT_STORE_STORE_FILE_H
#define TWINRING_AGENT_STORE_STORE_FILE_H

#include "agent/store/store.h"

/* A node is either a file NAME or a directory NAME. A directory's data, if any, is in the file
 * NAME.data next to it. A spec written by hand may also be called spec.yml, spec.yaml or spec.json.
 * Ephemeral nodes live as long as this process. The hidden directory .twinring holds versions and
 * owners. Calls do their work before they return, and may block on the disk. `dir` is created if
 * its parent exists. */
enum err store_file_new(struct io_loop *l, const char *dir, const struct store_events *events,
			struct store **store_out, struct err_at *where_out);

#endif

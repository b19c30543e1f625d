/* store_file.h - the back end that stores the tree in a directory of files.
 *
 * Threads:   the event loop's thread.
 * Ownership: the caller frees the store with store_free().
 * Errors:    *where_out says why the directory cannot be used.
 */
#ifndef TWINRING_AGENT_STORE_STORE_FILE_H
#define TWINRING_AGENT_STORE_STORE_FILE_H

#include "agent/store/store.h"

/* Open the tree in `dir`. If `dir` is missing but its parent exists, `dir` is created.
 *
 * A node is either a file NAME or a directory NAME. A directory's data, if any, is in the file
 * NAME.data next to it. A spec written by hand may also be called spec.yml, spec.yaml or spec.json.
 * Ephemeral nodes live as long as this process. The hidden directory .twinring holds the nodes'
 * versions and owners.
 *
 * This store's functions access the files before they return, and may block on the disk. */
enum err store_file_new(struct io_loop *l, const char *dir, const struct store_events *events,
			struct store **store_out, struct err_at *where_out);

#endif

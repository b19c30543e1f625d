/* store_file.h - the tree in a directory of files.
 *
 * Threads:   the loop's.
 * Ownership: the caller frees the store with store_free().
 * Errors:    *where_out says why the directory cannot be used.
 */
#ifndef TWINRING_AGENT_STORE_STORE_FILE_H
#define TWINRING_AGENT_STORE_STORE_FILE_H

#include "agent/store/store.h"

/* A node is a file NAME, or a directory NAME with its data, if any, in NAME.data beside it; people
 * may also write spec.yml, spec.yaml or spec.json. Ephemeral nodes live as long as this process.
 * The hidden directory .twinring holds versions and owners. Calls do their work, which may wait
 * for the disk, before they return. The directory is made when only its last part is missing. */
enum err store_file_new(struct io_loop *l, const char *dir, const struct store_events *events,
			struct store **store_out, struct err_at *where_out);

#endif

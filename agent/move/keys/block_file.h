/* block_file.h - a queue of blocks of bytes in a temporary file.
 *
 * The file is made for the first block, in $TMPDIR, /var/tmp or /tmp. It has no name, so it
 * disappears with the process. Reads and writes block; they usually reach only the kernel's cache.
 *
 * Threads:   one.
 * Ownership: blocks are copied.
 * Errors:    false, with errno set.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_BLOCK_FILE_H
#define TWINRING_AGENT_MOVE_KEYS_BLOCK_FILE_H

#include "common/base/scratch.h"

/* All zero: empty. */
struct block_file {
	bool is_open;
	int fd;
	uint64_t read_at, write_at;
};

/* After a failure the queue is as before. */
bool block_file_put(struct block_file *f, struct slice block);
/* Append the oldest block to `out`; there must be one. After a failure the queue is empty. */
bool block_file_take(struct block_file *f, struct scratch *out);

static inline bool block_file_is_empty(const struct block_file *f)
{
	return f->read_at == f->write_at;
}

/* Forget all blocks, and give the disk space back. */
void block_file_clear(struct block_file *f);

#endif

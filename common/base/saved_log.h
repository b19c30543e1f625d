/* saved_log.h - a saved file (disk.h) to which changes are appended, so that a small change of a
 * large document costs a small write.
 *
 *	twinring-saved 1 CRC32 LENGTH\n BODY
 *	twinring-saved 2 CRC32 LENGTH\n CHANGE    any number of times
 *
 * A small document is always written whole. A large one is rewritten whole when its changes have
 * grown as large as its body. Programs that know only format 1 treat a file with changes as
 * damaged, and fall back to PATH.old. So PATH.old is deleted before the first change, or they would
 * start from an outdated body.
 *
 * Threads:   any; every call blocks until the disk is done.
 * Ownership: a zeroed struct saved_log knows no file; it needs no cleanup.
 * Errors:    as in disk.h.
 */
#ifndef TWINRING_COMMON_BASE_SAVED_LOG_H
#define TWINRING_COMMON_BASE_SAVED_LOG_H

#include "common/base/disk.h"

/* changes are appended only to a body of at least this size */
enum { SAVED_LOG_MIN_BYTES = 16 << 10 };

/* The file as this process has left it. */
struct saved_log {
	ino_t inode;
	size_t body_bytes; /* with its header; 0: the next write must be whole */
	size_t file_bytes;
	bool has_changes;
};

/* Replace the file. */
enum err saved_log_write(struct saved_log *log, const char *path, struct slice body,
			 struct err_at *where_out);
/* Merge the changes: replace the file with a single body that has the same content, so that older
 * programs can read it again. The file keeps its modification time, which tells how old its content
 * is. */
enum err saved_log_fold(struct saved_log *log, const char *path, struct slice body,
			struct err_at *where_out);

/* False: saved_log_append() would fail, whatever the change is. */
bool saved_log_is_open(const struct saved_log *log);
/* True when the change is on the disk. False: the caller must replace the file. */
bool saved_log_append(struct saved_log *log, const char *path, struct slice change);
/* Call it when a change was not saved. The next write must then replace the whole file. */
void saved_log_close(struct saved_log *log);

struct saved_log_reader {
	/* Gets the body, then each change. False: the data is unusable; nothing more is read. */
	bool (*take)(void *ctx, struct slice text, bool is_change);
	void *ctx;
};

/* Read one generation. ERR_UNKNOWN_NAME: there is no such file. ERR_INVALID: its body is damaged,
 * or was refused. If only a change is damaged or refused, the result is ERR_NONE, but the content
 * is out of date. That is logged, and saved_distrust() marks the file as too old. */
enum err saved_log_read(struct saved_log *log, const char *path, enum saved_generation g,
			const struct saved_log_reader *reader, uint64_t *age_s_out,
			struct err_at *where_out);

#endif

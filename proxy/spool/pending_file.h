/* pending_file.h - saves the pending deletes (pending_deletes.h) of a process in a file that
 * outlives the process.
 *
 * The file is FOLDER/ID.notes, and is locked while its process lives. A pending delete is appended
 * before the client gets the answer to its write. A record stays in the file after its delete has
 * succeeded, because repeating a delete only costs a miss. There is no fsync.
 *
 * Threads:   one at a time for each struct pending_file.
 * Ownership: pending_file_close() frees the struct's contents.
 * Errors:    go to the log, once a minute at most. The pending deletes are still in memory.
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_FILE_H
#define TWINRING_PROXY_SPOOL_PENDING_FILE_H

#include "proxy/spool/pending_record.h"

/* Zero it to start. */
struct pending_file {
	char *path; /* NULL: there is no file yet */
	int fd;
	uint64_t bytes, told_us;
};

/* Append whole records. The first call makes the file. */
bool pending_file_append(struct pending_file *f, const char *folder, struct slice records);

enum pending_file_end { PENDING_FILE_STAYS, PENDING_FILE_GOES };
void pending_file_close(struct pending_file *f, enum pending_file_end end);

/* False: the record is for a pool that this process does not have. */
typedef bool pending_record_fn(void *ctx, const struct pending_record *record);

/* Call `take` for each record in `*rest`, the contents of a file. Returns how many records `take`
 * accepted. Afterwards `*rest` has the bytes that could not be parsed. */
uint32_t pending_file_parse(struct slice *rest, pending_record_fn *take, void *ctx);
/* Like pending_file_parse(), for an open file. */
uint32_t pending_file_read(int fd, pending_record_fn *take, void *ctx);
/* Read each file in the folder whose process has exited. A file is deleted if any of its records is
 * accepted. The other files stay, because another process may have their pools. */
uint32_t pending_files_adopt(const char *folder, pending_record_fn *take, void *ctx);

#endif

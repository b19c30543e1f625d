/* note_file.h - saves the pending deletes of a process in a file that outlives it.
 *
 * It is FOLDER/ID.notes, and is locked while its process lives. A pending delete is appended before
 * its client gets an answer. Records are never removed: a repeated delete only costs a miss. There
 * is no fsync.
 *
 * Threads:   one at a time for each struct note_file.
 * Ownership: note_file_close() frees the struct's contents.
 * Errors:    go to the log, once a minute at most. The pending deletes are still in memory.
 */
#ifndef TWINRING_PROXY_SPOOL_NOTE_FILE_H
#define TWINRING_PROXY_SPOOL_NOTE_FILE_H

#include "proxy/spool/note_record.h"

/* Zero it to start. */
struct note_file {
	char *path; /* NULL: there is no file yet */
	int fd;
	uint64_t bytes, told_us;
};

/* Append whole records. The first call makes the file. */
bool note_file_append(struct note_file *f, const char *folder, struct slice records);

enum note_file_end { NOTE_FILE_STAYS, NOTE_FILE_GOES };
void note_file_close(struct note_file *f, enum note_file_end end);

/* False: the record is for a pool that this process does not have. */
typedef bool note_record_fn(void *ctx, const struct note_record *record);

/* Call `take` for each record in a file's bytes. Returns how many it accepted. *rest keeps the
 * bytes that could not be parsed. */
uint32_t note_file_parse(struct slice *rest, note_record_fn *take, void *ctx);
/* Like note_file_parse(), for an open file. */
uint32_t note_file_read(int fd, note_record_fn *take, void *ctx);
/* Read each file in the folder whose process has exited. A file is deleted if any of its records is
 * accepted. The other files stay, because another process may have their pools. */
uint32_t note_files_adopt(const char *folder, note_record_fn *take, void *ctx);

#endif

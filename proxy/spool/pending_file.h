/* pending_file.h - saves a process's pending deletes in a file, so that the next process can send
 * them. A pending delete (pending_deletes.h) removes a stale value from a server that has missed a
 * write.
 *
 * The file is FOLDER/ID.notes, and is locked for as long as the process that writes it is running.
 * Each pending delete is one record (pending_record.h). When a client's write causes a pending
 * delete, the record is appended before that client gets its answer. A record stays in the file
 * after its delete has succeeded. The next process may therefore repeat the delete, which only
 * costs a cache miss. The file is never synced to disk.
 *
 * Threads:   one at a time for each struct pending_file.
 * Ownership: pending_file_close() frees the struct's contents.
 * Errors:    go to the log, once a minute at most. The pending deletes are still in memory, but
 *            their clients get errors.
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_FILE_H
#define TWINRING_PROXY_SPOOL_PENDING_FILE_H

#include <time.h>

#include "proxy/spool/pending_record.h"

/* A zeroed struct is valid, and has no file yet. */
struct pending_file {
	char *path; /* NULL: there is no file yet */
	int fd;
	/* The size of the file, and when an error was last logged. */
	uint64_t bytes, told_us;
};

/* Append whole records. The first call makes the folder, and a file that begins with the records in
 * `first`. */
bool pending_file_append(struct pending_file *f, const char *folder, struct slice first,
			 struct slice records);
/* Call it once a second, so that the file's time tells when its process has exited. */
void pending_file_touch(const struct pending_file *f);

enum pending_file_end { PENDING_FILE_STAYS, PENDING_FILE_GOES };
void pending_file_close(struct pending_file *f, enum pending_file_end end);

/* Gets one record of a file. If the record is for a pool that this process does not have, the
 * callback rejects it by returning false. */
typedef bool pending_record_fn(void *ctx, const struct pending_record *record);

/* Call `take` for each record in `*rest`, the contents of a file. Returns how many records `take`
 * accepted. Afterwards `*rest` has the bytes that could not be parsed. */
uint32_t pending_file_parse(struct slice *rest, pending_record_fn *take, void *ctx);
/* Like pending_file_parse(), for an open file. */
uint32_t pending_file_read(int fd, pending_record_fn *take, void *ctx);

struct left_file {
	const char *path;
	struct slice text;
	time_t written;
	bool is_shared; /* other proxies may use its folder too */
};

/* Gets a file that an exited process has left. Returns true if the file is to be deleted. */
typedef bool left_file_fn(void *ctx, const struct left_file *file);

enum folder_kind { FOLDER_OWN, FOLDER_SHARED };

/* Call `take` for the file, unless it is missing or its process still runs. */
void pending_file_adopt(const char *path, enum folder_kind kind, left_file_fn *take, void *ctx);
/* The same for all files of pending deletes in the folder. */
void pending_files_adopt(const char *folder, enum folder_kind kind, left_file_fn *take, void *ctx);

#endif

/* pending_record.h - serializes one pending delete, for a file or for the next process. A pending
 * delete (pending_deletes.h) removes a stale value from a server that has missed a write.
 *
 * A file starts with PENDING_FILE_HEAD, which is followed by records. This layout belongs to
 * version 6 of Twinring's stored formats. A record has, in this order:
 * - the kind, the port, the length of the pool's name and the length of the host, as 16-bit
 *   little-endian numbers;
 * - the length of the key, as a 32-bit little-endian number;
 * - the pool's name and the host, each with a final NUL that counts in its length;
 * - the key.
 *
 * Since format 8, a file also names each process whose deletes it has. Such a record has the pool
 * PENDING_PROCESS, the process's client name in place of the host, and the kernel's boot id as its
 * key. A PENDING_OPTIONAL_KEY is stored as a PENDING_KEY with PENDING_OPTIONAL before its pool's
 * name. An older proxy skips an unknown pool, but would stop reading at an unknown kind.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a record that was read points into the bytes.
 * Errors:    a record that is cut off or damaged is not read.
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_RECORD_H
#define TWINRING_PROXY_SPOOL_PENDING_RECORD_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

#define PENDING_FILE_HEAD "twinring notes 6\n"
#define PENDING_PROCESS	  "a process" /* no pool can have this name */
#define PENDING_OPTIONAL  "optional " /* nor can a name begin like this */

enum pending_kind {
	PENDING_KEY,   /* deletes the key */
	PENDING_FLUSH, /* flushes the server, which has missed a flush */
	/* No command is sent for this kind. The entry detects whether the ring changes after a
	 * missed flush (missed_flush.h). In place of a key it stores the ring's version number. */
	PENDING_WATCH,
	PENDING_LOSS, /* only in files: pending deletes for this server were lost */
	/* Deletes the key's gutter value: the temporary value that this server has stored while the
	 * key's own server was down. */
	PENDING_GUTTER_VALUE,
	/* Becomes a PENDING_KEY in the table. Its write has failed, and the client knows that. So
	 * the loss of this delete needs no flush. */
	PENDING_OPTIONAL_KEY,
};

struct pending_name {
	enum pending_kind kind;
	struct slice key;
};

struct pending_record {
	const char *pool;
	struct endpoint server;
	struct pending_name name;
};

static inline bool pending_record_is_process(const struct pending_record *record)
{
	return strcmp(record->pool, PENDING_PROCESS) == 0;
}

void pending_record_put(const struct pending_record *record, struct scratch *out);
/* Parse the record at the start of *rest, and advance *rest past it. Returns false if there is no
 * complete, valid record. */
bool pending_record_next(struct slice *rest, struct pending_record *out);

#endif

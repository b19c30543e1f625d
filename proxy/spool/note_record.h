/* note_record.h - serializes one pending delete, for a file or for the next process.
 *
 * A file has NOTE_FILE_HEAD, and then records. A record has five numbers in little-endian order:
 * the kind, the port, and the lengths of pool and host in 16 bits each, and the length of the key
 * in 32 bits. Pool, host and key follow, the first two with a NUL. This is part of format 6.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a record that was read points into the bytes.
 * Errors:    a record that is cut off or damaged is not read.
 */
#ifndef TWINRING_PROXY_SPOOL_NOTE_RECORD_H
#define TWINRING_PROXY_SPOOL_NOTE_RECORD_H

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

#define NOTE_FILE_HEAD "twinring notes 6\n"

enum note_subject {
	NOTE_KEY,
	NOTE_FLUSH,
	NOTE_WATCH, /* missed_flush.h; its key is the ring's epoch */
	NOTE_LOSS,  /* only in records: pending deletes for this server are lost */
	NOTE_COPY,  /* the key's gutter value */
};

struct note_name {
	enum note_subject kind;
	struct slice key;
};

struct note_record {
	const char *pool;
	struct endpoint server;
	struct note_name name;
};

void note_record_put(const struct note_record *record, struct scratch *out);
/* Cut the next record off *rest. False: there is none. */
bool note_record_next(struct slice *rest, struct note_record *out);

#endif

/* pending_record.h - serializes one pending delete, for a file or for the next process.
 *
 * A file has PENDING_FILE_HEAD, and then records. A record has five numbers in little-endian order:
 * the kind, the port, and the lengths of pool and host in 16 bits each, and the length of the key
 * in 32 bits. Pool, host and key follow, the first two with a NUL. This is part of format 6.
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

enum pending_kind {
	PENDING_KEY,
	PENDING_FLUSH,
	PENDING_WATCH,	      /* missed_flush.h; its key is the ring's epoch */
	PENDING_LOSS,	      /* only in records: pending deletes for this server are lost */
	PENDING_GUTTER_VALUE, /* the key's gutter value */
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

void pending_record_put(const struct pending_record *record, struct scratch *out);
/* Cut the next record off *rest. False: there is none. */
bool pending_record_next(struct slice *rest, struct pending_record *out);

#endif

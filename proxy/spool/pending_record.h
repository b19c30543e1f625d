/* pending_record.h - serializes one pending delete (pending_deletes.h), for a file or for the next
 * process.
 *
 * A file has PENDING_FILE_HEAD, and then records. A record starts with five little-endian numbers:
 * the kind, the port, the length of the pool's name and the length of the host (16 bits each), and
 * the length of the key (32 bits). The pool's name, the host and the key follow. The name and the
 * host end with a NUL, which their lengths include. This layout is part of version 6 of the stored
 * formats.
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
	/* Detects a ring change (missed_flush.h); its key is the ring's epoch. */
	PENDING_WATCH,
	PENDING_LOSS,	      /* only in files: pending deletes for this server were lost */
	PENDING_GUTTER_VALUE, /* deletes the key's gutter value instead of the key */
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

/* spool_batch.h - deletes of one file that are sent together. Private to this folder.
 *
 * Threads:   main fills a batch, a worker sends it, and main reads the results. One at a time.
 * Ownership: the batch belongs to its file.
 * Errors:    each key has its result in `state`.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_BATCH_H
#define TWINRING_PROXY_SPOOL_SPOOL_BATCH_H

#include "proxy/spool/spool_line.h"

enum {
	BATCH_BYTES = 65536,
	KEYS_MAX = BATCH_BYTES / 32,
};

enum key_state {
	KEY_OPEN,    /* not sent, or its server did not answer: those behind it wait */
	KEY_REFUSED, /* to be tried again after all others of the file               */
	KEY_DONE,
};

struct batch_key {
	struct spool_batch *batch;
	struct slice line; /* in batch->text, with its newline */
	uint32_t key_at;   /* in batch->keys_text              */
	uint16_t key_bytes;
	uint8_t state; /* enum key_state */
	bool is_old;   /* kept for more than FORGET_S */
};

struct spool_batch {
	struct spool_file *file;
	struct kept_delete first; /* all have its pool and server */
	bool forwards;		  /* no pool has the server: only to the keys' present servers */
	char text[BATCH_BYTES + 1];
	uint32_t bytes; /* of `text` that the batch stands for */
	struct scratch keys_text;
	struct batch_key keys[KEYS_MAX];
	uint32_t count;
	/* The worker's, while it sends. */
	struct core *core;
	struct snapshot_view *view;	/* one reference */
	const struct server_pool *pool; /* whose ring says where keys are now; or NULL */
	struct dest *dest;		/* NULL: no pool has the server */
	uint32_t next, pending, at_once;
	bool stops;
};

#endif

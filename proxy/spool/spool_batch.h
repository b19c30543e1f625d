/* spool_batch.h - deletes of one file, or of one list of pending deletes, that are sent together.
 * Private to this folder.
 *
 * Threads:   main fills a batch, a worker sends it, and main reads the results. One at a time.
 * Ownership: the batch belongs to its file or list.
 * Errors:    each key has its result in `state`.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_BATCH_H
#define TWINRING_PROXY_SPOOL_SPOOL_BATCH_H

#include "proxy/spool/pending_record.h"
#include "proxy/spool/spool_line.h"

enum {
	BATCH_BYTES = 65536,
	KEYS_MAX = BATCH_BYTES / 32,
	SPOOL_COPIES_MAX = 32,
};

enum key_state {
	KEY_OPEN,    /* not sent, or its server did not answer: those behind it wait */
	KEY_REFUSED, /* to be tried again after all others of the file               */
	KEY_DONE,
};

enum spool_verdict {
	SPOOL_SETTLED,	 /* the server has no stale value of the key */
	SPOOL_DELETE,	 /* nobody knows: the key is to be deleted */
	SPOOL_NO_ANSWER, /* the server, or the replicas to compare with, are still unreachable */
};

struct batch_key;
typedef void spool_verdict_fn(struct batch_key *k, enum spool_verdict verdict);

/* The server's item for a key, while spool_compare() asks the other replicas. */
struct seen_item {
	spool_verdict_fn *fn;
	struct dest *witness; /* the server that is being asked */
	uint64_t digest, cas;
	int64_t ttl;
	uint32_t next_copy, tries;
	bool is_confirmed; /* another replica has the same item */
	bool must_wait;	   /* another replica has not answered */
};

struct batch_key {
	struct spool_batch *batch;
	struct slice line; /* in batch->text, with its newline */
	uint32_t key_at;   /* in batch->keys_text              */
	uint32_t key_bytes;
	uint32_t version; /* of its pending delete */
	uint8_t kind;	  /* enum pending_kind */
	uint8_t state;	  /* enum key_state */
	bool is_old;	  /* kept for more than FORGET_S */
	struct seen_item seen;
};

struct spool_batch {
	struct spool_file *file;   /* or ... */
	struct pending_list *list; /* ... the batch has pending deletes of this list */
	struct kept_delete first;  /* all have its pool and server */
	bool forwards;		   /* no pool has the server: only to the keys' present servers */
	bool is_late;		   /* from spool_keep_late() */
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
	bool is_outdated;				    /* a newer topology has ended it */
	const struct server_pool *copies[SPOOL_COPIES_MAX]; /* other pools with the same keys */
	uint32_t copy_count;
	bool has_silent_witness; /* one of their servers has not answered */
};

static inline struct slice batch_key_text(const struct batch_key *k)
{
	return (struct slice){ k->batch->keys_text.p + k->key_at, k->key_bytes };
}

#endif

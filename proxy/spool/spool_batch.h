/* spool_batch.h - a batch: deletes for one server that are sent together. The server has missed
 * writes of these keys, so its values are stale. The deletes come either from one in-memory list of
 * pending deletes (pending_deletes.h), or from one file of the spool. The spool is a queue of
 * deletes on disk (spool.h). This header is private to this folder.
 *
 * Threads:   one at a time. The main thread fills a batch, a worker sends it, and the main thread
 *            reads the results.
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
	SPOOL_REPLICAS_MAX = 32,
};

enum key_state {
	KEY_OPEN,    /* not sent yet, or not answered; the deletes after it wait */
	KEY_REFUSED, /* to be retried after all other deletes of the file */
	KEY_DONE,
};

enum spool_verdict {
	SPOOL_SETTLED,	 /* the server has no stale value of the key */
	SPOOL_DELETE,	 /* the value may be stale, so the key must be deleted */
	SPOOL_NO_ANSWER, /* the server, or the replicas to compare with, are still unreachable */
};

struct batch_key;
typedef void spool_verdict_fn(struct batch_key *k, enum spool_verdict verdict);

/* A route can write each key to several memcached pools. Here each of these pools is called a
 * replica. Before a delete from the spool is sent, spool_compare() reads the key's item from the
 * batch's server, and compares it with the items of the other replicas. If all are equal, the item
 * is not stale, and is not deleted. This struct has the item of the batch's server, and the
 * progress of the comparison. */
struct seen_item {
	spool_verdict_fn *fn;
	struct dest *witness; /* the server of another replica that is being read */
	uint64_t digest, cas;
	int64_t ttl;
	uint32_t next_replica, tries;
	bool is_confirmed; /* another replica has the same item */
	bool must_wait;	   /* another replica has not answered */
};

struct batch_key {
	struct spool_batch *batch;
	/* The key's line in the spool file, with the newline; points into batch->text. */
	struct slice line;
	uint32_t key_at; /* the offset of the key in batch->keys_text */
	uint32_t key_bytes;
	/* The version of the key's pending delete when the batch sent it. If the server misses
	 * another write meanwhile, the version changes, and the pending delete stays in its
	 * list. */
	uint32_t version;
	uint8_t kind;  /* enum pending_kind */
	uint8_t state; /* enum key_state */
	bool is_old;   /* it has been queued for over a week (FORGET_S in spool.c) */
	struct seen_item seen;
};

struct spool_batch {
	struct spool_file *file;   /* the file that the deletes come from, or NULL */
	struct pending_list *list; /* the list that they come from, or NULL */
	/* Names the pool and the server, which are the same for all deletes of the batch. */
	struct kept_delete first;
	/* The batch's server is no longer in any pool. So each delete goes only to the server that
	 * owns its key now. */
	bool forwards;
	/* The server did not miss the writes of these keys, but ran them late, perhaps after newer
	 * writes: see spool_keep_late(). */
	bool is_late;
	char text[BATCH_BYTES + 1];
	uint32_t bytes; /* how much of `text` the batch covers */
	struct scratch keys_text;
	struct batch_key keys[KEYS_MAX];
	uint32_t count;
	/* These fields belong to the worker while it sends the batch. */
	struct core *core;
	struct snapshot_view *view;	/* one reference */
	const struct server_pool *pool; /* the pool, to find each key's current server; or NULL */
	struct dest *dest;		/* the batch's server; NULL if no pool has it */
	/* The index of the next key to send, the number of requests in flight, and the limit for
	 * that number. */
	uint32_t next, pending, at_once;
	bool stops; /* no further delete of the batch is sent */
	/* The batch was aborted because the configuration has changed. */
	bool is_outdated;
	const struct server_pool *replicas[SPOOL_REPLICAS_MAX]; /* other pools with the same keys */
	uint32_t replica_count;
	bool has_silent_witness; /* a server of those pools has not answered */
};

static inline struct slice batch_key_text(const struct batch_key *k)
{
	return (struct slice){ k->batch->keys_text.p + k->key_at, k->key_bytes };
}

#endif

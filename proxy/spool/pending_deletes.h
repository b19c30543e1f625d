/* pending_deletes.h - the in-memory table of writes that servers with a gutter have missed.
 *
 * A pending delete says that a server may have a stale value of a key. It is removed when a delete
 * has reached the key's current server. Requests look these entries up, so they are kept in a hash
 * table. pending_file.h saves them to disk, and passes them to the next process.
 *
 * Each server has a list. Its `alarms` (core/server_pool.h) tell workers without a lock whether it
 * has any pending deletes. Main sends the lists in batches, as it sends the files of the spool.
 *
 * Threads:   any, under one lock. A request takes it only while its server has pending deletes or
 *            is unavailable. pending_list_get(), pending_deletes_next_batch(),
 *            pending_deletes_on_batch() and pending_deletes_tidy(): main.
 * Ownership: a list lives while it has references or pending deletes. Keys are copied.
 * Errors:    if the table is full, the pending delete is lost, and its list records the overflow.
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_DELETES_H
#define TWINRING_PROXY_SPOOL_PENDING_DELETES_H

#include "proxy/core/server_pool.h"
#include "proxy/spool/pending_record.h"

enum { PENDING_DELETES_BYTES_MAX = 64 << 20 };

struct pending_deletes;
struct spool_batch;

/* `main` gets MAIN_NOTES when a list has its first pending delete. `folder` may be NULL. */
struct pending_deletes *pending_deletes_new(struct mailbox *main, const char *folder);
/* Workers must have exited. Sets *all to NULL. Returns how many deletes of keys and flushes were
 * still pending.
 */
uint32_t pending_deletes_free(struct pending_deletes **all);

/* With a reference for the caller. */
struct pending_list *pending_list_get(struct pending_deletes *all, const char *pool,
				      const struct endpoint *server);
/* NULL is a no-op. */
void pending_list_unref(struct pending_list *list);
/* For pool_server.alarms. They live as long as the list. */
uint32_t *pending_list_alarms(struct pending_list *list);

/* --- one pending delete -------------------------------------------------------------------- */

enum pending_result { PENDING_IS_NEW, PENDING_IS_RENEWED, PENDING_IS_LOST };

/* If the entry exists, it is renewed, and a delete already in flight does not complete it.
 * `gutter_at` is the server that now gets the key's gutter value, or NULL. When the entry
 * completes, that gutter value gets a pending delete. */
enum pending_result pending_delete_add(struct pending_list *list, struct pending_name name,
				       struct pending_list *gutter_at);
bool pending_delete_exists(struct pending_list *list, struct pending_name name);

/* A carrier identifies the sender of a delete. This value stands for main's batches, and any other
 * for one connection. */
#define CARRIER_BATCH UINT32_MAX

enum pending_delete_claim {
	CLAIM_NEEDLESS, /* nothing is pending, or this carrier has sent the delete */
	CLAIM_GRANTED,	/* the caller sends the delete, and calls pending_delete_settle() */
	CLAIM_REFUSED,	/* the server has refused the delete, and only batches try again */
};

/* `carrier` is not 0. */
enum pending_delete_claim pending_delete_claim(struct pending_list *list, struct pending_name name,
					       uint32_t carrier, uint32_t *version_out);

enum pending_outcome { PENDING_DONE, PENDING_FAILED, PENDING_REFUSED };

void pending_delete_settle(struct pending_list *list, struct pending_name name, uint32_t version,
			   enum pending_outcome outcome);
/* The server has refused a client's delete of a key that has a pending delete. */
void pending_delete_on_refusal(struct pending_list *list, struct pending_name name);
/* The key now belongs to another server, which must get the delete. */
void pending_delete_pass_on(struct pending_list *list, struct pending_name name,
			    struct pending_list *to);

/* --- main ---------------------------------------------------------------------------------- */

/* The next batch to send, or NULL. A worker sends each batch (spool_send.h). The list of an
 * unavailable server is checked once for each `serial` of the snapshot. */
struct spool_batch *pending_deletes_next_batch(struct pending_deletes *all, uint64_t serial);
/* For MAIN_REPLAYED. Frees the batch. Failed deletes are retried after a second. */
void pending_deletes_on_batch(struct spool_batch *b);
/* Retry failed deletes without waiting for that second. */
void pending_deletes_hurry(struct pending_deletes *all);

struct pending_report {
	const char *pool;
	const struct endpoint *server;
	uint32_t count;
	uint32_t copy_count; /* of these: deletes of gutter values, which expire anyway */
	bool has_overflowed; /* entries were lost; the callback clears it once that is harmless */
	bool is_refusing;    /* the server answers, but has refused a delete for 10 s */
};

/* Call `fn` for each list that has entries or has lost some, or has had entries since
 * pending_deletes_tidy(). `fn` must call no function of this module. */
void pending_deletes_report(struct pending_deletes *all,
			    void (*fn)(void *ctx, struct pending_report *report), void *ctx);
/* Once a second: forget lists that are done, and keep the file short. */
void pending_deletes_tidy(struct pending_deletes *all);

bool pending_deletes_are_empty(struct pending_deletes *all);
/* Write all pending deletes to `fd`, in the format of pending_file_read(). As in the folder's file,
 * each gutter value gets a record of its own. */
bool pending_deletes_write(struct pending_deletes *all, int fd);
/* Add the pending delete of another process. */
void pending_deletes_adopt(struct pending_deletes *all, const struct pending_record *record);

#endif

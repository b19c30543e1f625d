/* pending_deletes.h - the in-memory table of pending deletes.
 *
 * In a pool with a gutter, other servers stand in for a server that is down (routes/gutter). They
 * store temporary values for the failed server's keys, called *gutter values*. Whenever the failed
 * server misses a write, its own value of the key becomes stale. So the proxy adds an entry to this
 * table: a *pending delete* of the key. The entry is removed when a delete has reached the key's
 * current server. The table is a hash table, because requests look their keys up in it.
 * pending_file.h saves the entries to disk, and passes them to the next process. There are also
 * other kinds of entries, for example for a flush that the server has missed (enum pending_kind).
 *
 * Each server has a list of its entries. The list's alarm bits (core/server_pool.h) are atomic, so
 * a worker needs no lock to see whether the list has entries. The main thread puts the entries into
 * batches, and a worker sends each batch.
 *
 * Threads:   any, under one lock. A request takes the lock only while its server has pending
 *            deletes or is unavailable. Only the main thread calls pending_list_get(),
 *            pending_deletes_next_batch(), pending_deletes_on_batch() and pending_deletes_tidy().
 * Ownership: a list lives while it has references or pending deletes. Keys are copied.
 * Errors:    if the table is full, the pending delete is lost, and its list records the overflow.
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_DELETES_H
#define TWINRING_PROXY_SPOOL_PENDING_DELETES_H

#include "proxy/core/server_pool.h"
#include "proxy/spool/pending_file.h"

enum { PENDING_DELETES_BYTES_MAX = 64 << 20 };

struct pending_deletes;
struct spool_batch;

struct pending_place {
	const char *folder;	       /* NULL: the deletes stay in memory */
	const char *process, *boot_id; /* for the file: pending_record.h */
};

/* When a list gets its first pending delete, the message MAIN_NOTES is posted to `main`, the main
 * thread's mailbox. The strings of `place` are copied. */
struct pending_deletes *pending_deletes_new(struct mailbox *main, struct pending_place place);
/* Call it after all workers have exited. Sets *all to NULL. With PENDING_FILE_STAYS, the pending
 * deletes are left in a file for the next process. Returns how many entries were still pending, and
 * are in no file. Optional entries, and those for gutter values, do not count. Each list that has
 * overflowed adds 1. */
uint32_t pending_deletes_free(struct pending_deletes **all, enum pending_file_end end);
/* True if the deletes are saved in a file. */
bool pending_deletes_have_folder(const struct pending_deletes *all);

/* Find or create the list of a server. The caller gets a reference. */
struct pending_list *pending_list_get(struct pending_deletes *all, const char *pool,
				      const struct endpoint *server);
/* NULL is a no-op. */
void pending_list_unref(struct pending_list *list);
/* The list's alarm bits, for pool_server.alarms. The pointer is valid as long as the list. */
uint32_t *pending_list_alarms(struct pending_list *list);
/* The same for pool_server.outage. */
struct server_outage *pending_list_outage(struct pending_list *list);

/* --- one pending delete -------------------------------------------------------------------- */

enum pending_result { PENDING_IS_NEW, PENDING_IS_RENEWED, PENDING_IS_LOST };

/* Add an entry. If the entry exists already, it is renewed. A renewed entry needs a new delete,
 * even if a delete is already in flight: that earlier delete may have run before the latest write.
 *
 * If another server now stores a gutter value for the key, pass that server's list as `gutter_at`;
 * otherwise pass NULL. Once the entry's delete has succeeded, the key's own server is in use again,
 * and the gutter value is obsolete. A pending delete for the gutter value is then added to
 * `gutter_at`. */
enum pending_result pending_delete_add(struct pending_list *list, struct pending_name name,
				       struct pending_list *gutter_at);
/* pending_delete_add() for a client's delete of the key. */
enum pending_result pending_delete_add_for_delete(struct pending_list *list, struct slice key);
/* Call it when the server has answered a delete that had timed out. Removes the entry, if it stands
 * only for that delete. A second delete could remove a lock that another client has taken since. */
void pending_delete_on_late_delete(struct pending_list *list, struct slice key);
/* False if the entry exists, but the disk has failed to save it. The caller must then not
 * acknowledge the write. The next pending_delete_add() tries the disk again. */
bool pending_delete_is_saved(struct pending_list *list, struct pending_name name);
bool pending_delete_exists(struct pending_list *list, struct pending_name name);
/* True if the key has an entry that was only ever added as PENDING_OPTIONAL_KEY. */
bool pending_delete_is_optional(const struct pending_list *list, struct slice key);

/* A carrier is a number that identifies the sender of a delete. CARRIER_BATCH stands for the
 * batches. Any other nonzero value stands for one connection, which sends the delete ahead of a
 * client's request (delete_ahead.h). */
#define CARRIER_BATCH UINT32_MAX

enum pending_delete_claim {
	/* The entry does not exist, or this carrier already has the delete in flight. A batch also
	 * gets this result if any other carrier has the delete in flight. */
	CLAIM_NEEDLESS,
	CLAIM_GRANTED, /* the caller must send the delete, and call pending_delete_settle() */
	CLAIM_REFUSED, /* the server has refused the delete; only batches retry it */
};

/* Ask whether `carrier` must send the delete. With CLAIM_GRANTED, `*version_out` is set, for
 * pending_delete_settle(). `carrier` must not be 0. */
enum pending_delete_claim pending_delete_claim(struct pending_list *list, struct pending_name name,
					       uint32_t carrier, uint32_t *version_out);

enum pending_outcome { PENDING_DONE, PENDING_FAILED, PENDING_REFUSED };

/* Report the outcome of a delete that was claimed. PENDING_DONE removes the entry, unless the entry
 * has been renewed since the claim. */
void pending_delete_settle(struct pending_list *list, struct pending_name name, uint32_t version,
			   enum pending_outcome outcome);
/* Call it when the server has refused a client's delete of the key. If the key has a pending
 * delete, that entry is marked as refused too. */
void pending_delete_on_refusal(struct pending_list *list, struct pending_name name);
/* Move the entry to the list `to`, because the key now belongs to that list's server. */
void pending_delete_pass_on(struct pending_list *list, struct pending_name name,
			    struct pending_list *to);

/* --- for the main thread ------------------------------------------------------------------- */

/* Returns the next batch for a worker to send (spool_send.h), or NULL. `serial` is the serial
 * number of the current configuration snapshot. The entries of a server that is down are normally
 * not sent. But a new snapshot may assign some of their keys to other servers, which can take the
 * deletes. So after each new snapshot, those entries go into batches once. */
struct spool_batch *pending_deletes_next_batch(struct pending_deletes *all, uint64_t serial);
/* Call it when a worker has finished the batch (MAIN_REPLAYED). Frees the batch. Failed deletes are
 * retried after a second. */
void pending_deletes_on_batch(struct spool_batch *b);
/* Retry failed deletes now, instead of after a second. */
void pending_deletes_hurry(struct pending_deletes *all);

struct pending_report {
	const char *pool;
	const struct endpoint *server;
	uint32_t count;
	/* How many of `count` are for gutter values, which expire anyway. */
	uint32_t gutter_value_count;
	uint32_t optional_count; /* how many of `count` are optional */
	/* Entries were lost because the table was full. The callback of pending_deletes_report()
	 * may clear this field once the loss is harmless. */
	bool has_overflowed;
	bool is_refusing; /* the server answers, but has refused deletes for 10 s */
};

/* Call `fn` for each list that has entries, has lost entries, or has become empty since the last
 * pending_deletes_tidy(). `fn` must call no function of this module. */
void pending_deletes_report(struct pending_deletes *all,
			    void (*fn)(void *ctx, struct pending_report *report), void *ctx);
/* Call it once a second. Releases the lists that have become empty, and compacts the file in which
 * the deletes are saved. */
void pending_deletes_tidy(struct pending_deletes *all);

bool pending_deletes_are_empty(struct pending_deletes *all);
/* Write all pending deletes to `fd`, in the format that pending_file_read() reads. An entry that
 * was added with a `gutter_at` list becomes two records: a delete of the key, and a delete of its
 * gutter value. */
bool pending_deletes_write(struct pending_deletes *all, int fd);
/* Add a pending delete that another process has recorded. */
void pending_deletes_adopt(struct pending_deletes *all, const struct pending_record *record);
/* Record in the file that it now has all deletes of that process. */
void pending_deletes_add_process(struct pending_deletes *all, const char *process);

#endif

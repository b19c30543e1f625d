/* notes.h - the in-memory table of writes that servers with a gutter have missed.
 *
 * A pending delete says that a server may have a stale value of a key. It is removed when a delete
 * has reached the key's current server. Requests look these entries up, so they are kept in a hash
 * table. note_file.h saves them to disk, and passes them to the next process.
 *
 * Each server has a list. Its `alarms` (core/server_pool.h) tell workers without a lock whether it
 * has any pending deletes. Main sends the lists in batches, as it sends the files of the spool.
 *
 * Threads:   any, under one lock. A request takes it only while its server has pending deletes or
 *            is away. note_list_get(), notes_next_batch(), notes_on_batch() and notes_tidy(): main.
 * Ownership: a list lives while it has references or pending deletes. Keys are copied.
 * Errors:    if the table is full, the pending delete is lost, and its list records the overflow.
 */
#ifndef TWINRING_PROXY_SPOOL_NOTES_H
#define TWINRING_PROXY_SPOOL_NOTES_H

#include "proxy/core/server_pool.h"
#include "proxy/spool/note_record.h"

enum { NOTES_BYTES_MAX = 64 << 20 };

struct note_book;
struct spool_batch;

/* `main` gets MAIN_NOTES when a list has its first pending delete. `folder` may be NULL. */
struct note_book *notes_new(struct mailbox *main, const char *folder);
/* Workers must have exited. Sets *all to NULL. Returns how many deletes of keys and flushes were
 * still pending.
 */
uint32_t notes_free(struct note_book **all);

/* With a reference for the caller. */
struct note_list *note_list_get(struct note_book *all, const char *pool,
				const struct endpoint *server);
/* NULL is a no-op. */
void note_list_unref(struct note_list *list);
/* For pool_server.alarms. They live as long as the list. */
uint32_t *note_list_alarms(struct note_list *list);

/* --- one pending delete -------------------------------------------------------------------- */

enum note_result { NOTE_IS_NEW, NOTE_IS_RENEWED, NOTE_IS_LOST };

/* If the entry exists, it is renewed, and a delete already in flight does not complete it.
 * `copy_at` is the server that now gets the key's gutter value, or NULL. When the entry completes,
 * that gutter value gets a pending delete. */
enum note_result note_add(struct note_list *list, struct note_name name, struct note_list *copy_at);
bool note_exists(struct note_list *list, struct note_name name);

/* A carrier identifies the sender of a delete. This value stands for main's batches, and any other
 * for one connection. */
#define CARRIER_BATCH UINT32_MAX

enum note_claim {
	CLAIM_NEEDLESS, /* nothing is pending, or this carrier has sent the delete */
	CLAIM_GRANTED,	/* the caller sends the delete, and calls note_settle() */
	CLAIM_REFUSED,	/* the server has refused the delete, and only batches try again */
};

/* `carrier` is not 0. */
enum note_claim note_claim(struct note_list *list, struct note_name name, uint32_t carrier,
			   uint32_t *version_out);

enum note_outcome { NOTE_DONE, NOTE_FAILED, NOTE_REFUSED };

void note_settle(struct note_list *list, struct note_name name, uint32_t version,
		 enum note_outcome outcome);
/* The server has refused a client's delete of a key that has a pending delete. */
void note_on_refusal(struct note_list *list, struct note_name name);
/* The key now belongs to another server, which must get the delete. */
void note_pass_on(struct note_list *list, struct note_name name, struct note_list *to);

/* --- main ---------------------------------------------------------------------------------- */

/* The next batch to send, or NULL. A worker sends each batch (spool_send.h). The list of an
 * unavailable server is checked once for each `serial` of the snapshot. */
struct spool_batch *notes_next_batch(struct note_book *all, uint64_t serial);
/* For MAIN_REPLAYED. Frees the batch. Failed deletes are retried after a second. */
void notes_on_batch(struct spool_batch *b);
/* Retry failed deletes without waiting for that second. */
void notes_hurry(struct note_book *all);

struct note_report {
	const char *pool;
	const struct endpoint *server;
	uint32_t count;
	uint32_t copy_count; /* of these: deletes of gutter values, which expire anyway */
	bool has_overflowed; /* entries were lost; the callback clears it once that is harmless */
	bool is_refusing;    /* the server answers, but has refused a delete for 10 s */
};

/* Call `fn` for each list that has entries or has lost some, or has had entries since notes_tidy().
 * `fn` must call no function of this module. */
void notes_report(struct note_book *all, void (*fn)(void *ctx, struct note_report *report),
		  void *ctx);
/* Once a second: forget lists that are done, and keep the file short. */
void notes_tidy(struct note_book *all);

bool notes_are_empty(struct note_book *all);
/* Write all pending deletes to `fd`, in the format of note_file_read(). As in the folder's file,
 * each gutter value gets a record of its own. */
bool notes_write(struct note_book *all, int fd);
/* Add the pending delete of another process. */
void notes_adopt(struct note_book *all, const struct note_record *record);

#endif

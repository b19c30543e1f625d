/* notes.h - the changes that servers of pools with a gutter have missed, in memory.
 *
 * A note says that a server may have an old value of a key. It ends when a delete has reached the
 * key's present server. Requests look notes up, so they are kept in a table; note_file.h puts
 * them on the disk, and passes them to the next process.
 *
 * Each server has a list. Its `alarms` (core/server_pool.h) tell workers without a lock whether it
 * has any notes. Main sends the lists in batches, as it sends the files of the spool.
 *
 * Threads:   any, under one lock. A request takes it only while its server has notes or is away.
 *            note_list_get(), notes_next_batch(), notes_on_batch() and notes_tidy(): main.
 * Ownership: a list lives while it has references or notes. Keys are copied.
 * Errors:    a note that finds no room is lost; its list says so.
 */
#ifndef TWINRING_PROXY_SPOOL_NOTES_H
#define TWINRING_PROXY_SPOOL_NOTES_H

#include "proxy/core/server_pool.h"
#include "proxy/spool/note_record.h"

enum { NOTES_BYTES_MAX = 64 << 20 };

struct note_book;
struct spool_batch;

/* `main` gets MAIN_NOTES when a list has its first note. `folder` may be NULL. */
struct note_book *notes_new(struct mailbox *main, const char *folder);
/* Workers must have ended. Sets *all to NULL. Returns how many notes of keys and flushes were left.
 */
uint32_t notes_free(struct note_book **all);

/* With a reference for the caller. */
struct note_list *note_list_get(struct note_book *all, const char *pool,
				const struct endpoint *server);
/* NULL is a no-op. */
void note_list_unref(struct note_list *list);
/* For pool_server.alarms. They live as long as the list. */
uint32_t *note_list_alarms(struct note_list *list);

/* --- one note ------------------------------------------------------------------------------ */

enum note_result { NOTE_IS_NEW, NOTE_IS_RENEWED, NOTE_IS_LOST };

/* A delete that is under way does not end a note that is renewed. `copy_at`: the server that gets a
 * copy of the key now, or NULL. When the note ends, that copy gets a note. */
enum note_result note_add(struct note_list *list, struct note_name name, struct note_list *copy_at);
bool note_exists(struct note_list *list, struct note_name name);

/* The carrier of the deletes that main has sent. Any other number stands for one connection. */
#define CARRIER_BATCH UINT32_MAX

enum note_claim {
	CLAIM_NEEDLESS, /* there is no such note, or this carrier has its delete already */
	CLAIM_GRANTED,	/* the caller sends the delete, and calls note_settle() */
	CLAIM_REFUSED,	/* the server has refused the delete, and only batches try again */
};

/* `carrier` is not 0. */
enum note_claim note_claim(struct note_list *list, struct note_name name, uint32_t carrier,
			   uint32_t *version_out);

enum note_outcome { NOTE_DONE, NOTE_FAILED, NOTE_REFUSED };

void note_settle(struct note_list *list, struct note_name name, uint32_t version,
		 enum note_outcome outcome);
/* The server has refused a client's delete of this noted key. */
void note_on_refusal(struct note_list *list, struct note_name name);
/* The note's key has another server now, which has to get the delete. */
void note_pass_on(struct note_list *list, struct note_name name, struct note_list *to);

/* --- main ---------------------------------------------------------------------------------- */

/* What is to be sent now; NULL: nothing. A worker sends each batch (spool_send.h). The notes of a
 * server that is away are looked at once for each `serial` of the snapshot. */
struct spool_batch *notes_next_batch(struct note_book *all, uint64_t serial);
/* For MAIN_REPLAYED. Frees the batch. What has failed is tried again after a second ... */
void notes_on_batch(struct spool_batch *b);
/* ... or after this call. */
void notes_hurry(struct note_book *all);

struct note_report {
	const char *pool;
	const struct endpoint *server;
	uint32_t count;
	uint32_t copy_count; /* of those: notes of copies, which end by themselves */
	bool has_overflowed; /* notes are lost; the callback clears it when that does no harm any
				more */
	bool is_refusing;    /* the server answers, but has refused a delete for 10 s */
};

/* Call `fn` for each list that has notes or lost ones, or has had some since notes_tidy(). It must
 * call no function of this module. */
void notes_report(struct note_book *all, void (*fn)(void *ctx, struct note_report *report),
		  void *ctx);
/* Once a second: forget lists that are done, and keep the file short. */
void notes_tidy(struct note_book *all);

bool notes_are_empty(struct note_book *all);
/* Write all notes to `fd`, as note_file_read() takes them. Each copy gets a note there, as in
 * the folder. */
bool notes_write(struct note_book *all, int fd);
/* Add the note of another process. */
void notes_adopt(struct note_book *all, const struct note_record *record);

#endif

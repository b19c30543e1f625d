/* spool.h - deletes that did not reach their server, kept in files until it is back.
 *
 * A server that was cut off for a while still has the values that were to be deleted. So a worker
 * writes such a delete to a file before its client gets an answer, and the main thread has it sent
 * again until it succeeds: also after a restart, and for a process that was killed. A delete that
 * is done twice costs a miss. Nobody waits for the disk, so a crash of the host can lose deletes.
 *
 * The folder has:
 *	SERVER@POOL.deletes  lines (spool_line.h) for one server; removed when all are done
 *	late+...deletes      the same for writes that the server has not missed, but run late
 *	ID.pending           one for each worker, locked while it lives: requests on their way whose
 *	                     clients may have an answer already. Those of a dead process are kept
 *	DATE-TIME/...        files of a real mcrouter; their lines are copied to ours
 *
 * Several processes can share the folder: each sends what is for servers of its own pools.
 *
 * Threads:   spool_keep(), spool_keep_late() and spool_has_deletes(): any. Functions that get a
 *            core: its worker. All else: main.
 * Ownership: batches belong to the spool.
 * Errors:    go to the log, once a minute at most.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_H
#define TWINRING_PROXY_SPOOL_SPOOL_H

#include "proxy/core/request.h"
#include "proxy/spool/spool_line.h"

struct spool;
/* Deletes of one file that are sent together. */
struct spool_batch;

/* Makes the folder if it is missing. NULL: it cannot be used, and the log says why. */
struct spool *spool_open(const char *folder, enum spool_format format, uint32_t worker_count);
/* Workers must have ended. Sets *s to NULL. */
void spool_free(struct spool **s);

/* The server of this name in the pool, or in what the pool is to become; NULL: there is none. */
const struct server_spec *spool_find_server(const struct server_pool *pool, const char *name);

/* False: the delete is lost, as the disk is full or broken. `s` may be NULL: nothing is kept. */
bool spool_keep(struct spool *s, const struct kept_delete *d);

/* As spool_keep(), for a copy that has run a write late, and perhaps behind a newer one. The key is
 * deleted only if it differs from the other copies. */
bool spool_keep_late(struct spool *s, const struct kept_delete *d);

/* Do deletes of missed writes wait for the server and the pool of `d`? */
bool spool_has_deletes(const struct spool *s, const struct kept_delete *d);

/* The delete is to be kept if this process dies before spool_forget(). Returns the number of the
 * note; 0: it could not be written, or there is no spool. */
uint32_t spool_note(const struct core *core, const struct kept_delete *d);
void spool_forget(const struct core *core, uint32_t note);
/* Keep the note's delete `d`, count it, and forget the note; but in a later turn. A silent server
 * can fail 100,000 requests at once, and clients must not wait until all of those are written. */
void spool_keep_note(struct core *core, uint32_t note, const struct kept_delete *d);
/* After the worker's last request: keep what spool_keep_note() still has. */
void spool_end_worker(const struct core *core);

/* What is to be sent now; NULL: nothing. A worker sends each batch (spool_send.h). */
struct spool_batch *spool_next(struct spool *s);
/* For MAIN_REPLAYED: what has failed is tried again later. */
void spool_finished(struct spool_batch *b);

#endif

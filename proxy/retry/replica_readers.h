/* replica_readers.h - the clients whose reads need the primary for now: replica_reads.h says when.
 *
 * Threads:   the worker's own.
 * Ownership: the worker has the table from its first pool that reads replicas on.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_RETRY_REPLICA_READERS_H
#define TWINRING_PROXY_RETRY_REPLICA_READERS_H

#include "proxy/server/destination.h"

/* The worker has a pool that reads replicas. Until then the other functions do nothing. */
void replica_readers_begin(struct core *core);
void replica_readers_fini(struct core *core);
/* Once a second: forget clients that no longer need an entry. */
void replica_readers_sweep(struct core *core);

/* The primary is about to answer `req`. The second after a write begins now. */
void replica_readers_on_reply(struct core *core, const struct request *req);

/* `client`: its id, which is request.lane. */
void replica_readers_note_write(struct core *core, uint32_t client);
void replica_readers_note_watch(struct core *core, uint32_t client, bool is_watching);

/* A replica has answered `command`, because the primary has failed. The reply is passed on next. */
typedef void replica_answer_fn(struct core *core, uint32_t client, const struct server_pool *pool,
			       struct slice command);
/* The client begins a read that it may cache. NULL: the client no longer tracks keys. */
void replica_readers_note_tracking(struct core *core, uint32_t client, replica_answer_fn *fn);

struct reading_client {
	uint32_t id;
	uint64_t primary_until_us;
	bool is_watching;
	uint64_t tracked_until_us;
	replica_answer_fn *on_fallback; /* NULL: it does not track keys */
	UT_hash_handle hh;
};

/* NULL: nothing is known of the client. Only after replica_readers_begin(). */
struct reading_client *replica_readers_find(const struct core *core, uint32_t id);
/* True if the client's later reads must see what this request does. */
bool replica_readers_must_see(const struct request *req);

#endif

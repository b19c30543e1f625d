/* replica_readers.h - a table of the clients that must currently read from the primary, and not
 * from a replica.
 *
 * A client is listed if it has written within the last second, watches keys with WATCH, or uses
 * CLIENT TRACKING. replica_reads.h has the rules.
 *
 * Threads:   the worker's own.
 * Ownership: a worker creates its table with replica_readers_begin().
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_RETRY_REPLICA_READERS_H
#define TWINRING_PROXY_RETRY_REPLICA_READERS_H

#include "proxy/server/destination.h"

/* Creates the table. Call it when the worker has a pool that reads from replicas, or a Redis pool
 * with a gutter. Before this call, the other functions do nothing, except replica_readers_find(),
 * which must not be called. */
void replica_readers_begin(struct core *core);
void replica_readers_fini(struct core *core);
/* Call it once a second. Removes the clients that no longer need an entry. */
void replica_readers_sweep(struct core *core);

/* Call it when the primary's reply to `req` is about to be delivered. If `req` is a write, the
 * client's reads go to the primary for a second from now. */
void replica_readers_on_reply(struct core *core, const struct request *req);

/* `client` is the client's id, as in request.lane. */
void replica_readers_record_write(struct core *core, uint32_t client);
void replica_readers_record_watch(struct core *core, uint32_t client, bool is_watching);

/* A callback for a client with CLIENT TRACKING. Such a client's reads go to the primary first. If
 * the primary fails and a replica answers the read `command` instead, the callback runs just before
 * the client gets that reply. */
typedef void replica_answer_fn(struct core *core, uint32_t client, const struct server_pool *pool,
			       struct slice command);
/* Call it when a client with CLIENT TRACKING sends a read whose reply the client may cache. Pass
 * NULL for `fn` when the client stops tracking. */
void replica_readers_record_tracking(struct core *core, uint32_t client, replica_answer_fn *fn);

struct reading_client {
	uint32_t id;
	uint64_t primary_until_us;
	bool is_watching;
	uint64_t tracked_until_us;
	replica_answer_fn *on_fallback; /* NULL: the client does not use CLIENT TRACKING */
	UT_hash_handle hh;
};

/* Returns NULL if the client has no entry. Call it only after replica_readers_begin(). */
struct reading_client *replica_readers_find(const struct core *core, uint32_t id);
/* True if the request may change data. The client's later reads must then see that change. */
bool replica_readers_must_see(const struct request *req);

#endif

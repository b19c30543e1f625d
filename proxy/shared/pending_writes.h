/* pending_writes.h - a table of writes that no client waits for any more, but that may still run.
 *
 * Suppose that a write times out, or that its client disconnects before the write has run. The
 * application may then reconnect, perhaps to another worker, and write the same key again. That
 * later write must not overtake the first one, so it waits until the write in this table has ended.
 *
 * Threads:   any. One lock guards the table; pending_writes_exist() takes none.
 * Ownership: the worker that has added a write to the table frees that entry.
 * Errors:    none. If two keys have the same hash, the only harm is that a write waits needlessly.
 */
#ifndef TWINRING_PROXY_SHARED_PENDING_WRITES_H
#define TWINRING_PROXY_SHARED_PENDING_WRITES_H

#include <stdbool.h>
#include <stdint.h>

/* A value of write_ticket.server that matches every server. Use it if the write's server is not
 * known, because the write is not sent yet or may be sent again. */
#define ANY_SERVER UINT64_MAX

/* Describes a write, either to add it to the table or to ask whether it must wait. */
struct write_ticket {
	const uint64_t *keys; /* a hash of the pool and the key, for each key */
	uint32_t key_count;
	uint64_t client;  /* the client's id, unique in the process */
	uint64_t came_us; /* when the write reached the proxy, by the monotonic clock */
	uint64_t server;  /* pool_server.id of the write's server */
	/* True if the write's client has disconnected, and the proxy may therefore drop the write
	 * if it is delayed for long. If two writes both have this flag, neither waits for the
	 * other. */
	bool may_be_dropped;
};

struct pending_write;

extern uint32_t pending_write_count; /* atomic: the number of writes in the table */

struct pending_write *pending_write_new(const struct write_ticket *write);
/* Sets *pending to NULL; does nothing for NULL. */
void pending_write_free(struct pending_write **pending);
/* True if `write` must wait, because the table has an earlier write of another client for one of
 * its keys. */
bool pending_writes_precede(const struct write_ticket *write);

static inline bool pending_writes_exist(void)
{
	return __atomic_load_n(&pending_write_count, __ATOMIC_RELAXED) > 0;
}

#endif

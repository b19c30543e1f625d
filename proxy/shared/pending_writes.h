/* pending_writes.h - a table of writes that no client waits for any more, but that may still run.
 *
 * The application may already have reconnected, perhaps to another worker, and written the same key
 * again. That later write must wait until the write in this table has ended.
 *
 * Threads:   any. One lock guards the table; pending_writes_exist() takes none.
 * Ownership: the worker that has the write frees its record.
 * Errors:    none. If two keys have the same digest, a write only waits needlessly.
 */
#ifndef TWINRING_PROXY_SHARED_PENDING_WRITES_H
#define TWINRING_PROXY_SHARED_PENDING_WRITES_H

#include <stdbool.h>
#include <stdint.h>

/* For write_ticket.server: the write is not sent yet, or may be sent again. */
#define ANY_SERVER UINT64_MAX

/* The facts about a write that decide its order. */
struct write_ticket {
	const uint64_t *keys; /* digests of the pool and each key */
	uint32_t key_count;
	uint64_t client;  /* unique in the process */
	uint64_t came_us; /* by the monotonic clock */
	uint64_t server;  /* pool_server.id of the write's server */
	/* Its client has disconnected, so the write is dropped if it waits for long. Two such
	 * writes therefore do not wait for each other. */
	bool may_be_dropped;
};

struct pending_write;

extern uint32_t pending_write_count; /* atomic */

struct pending_write *pending_write_new(const struct write_ticket *write);
/* Sets *pending to NULL; does nothing for NULL. */
void pending_write_free(struct pending_write **pending);
/* True if the table has an earlier write of another client for one of these keys. */
bool pending_writes_precede(const struct write_ticket *write);

static inline bool pending_writes_exist(void)
{
	return __atomic_load_n(&pending_write_count, __ATOMIC_RELAXED) > 0;
}

#endif

/* pending_writes.h - writes that no client waits for any more, and that may still run.
 *
 * The application may already have continued on a connection of another worker. So a write of the
 * same key that came later must wait until the listed one has ended.
 *
 * Threads:   any. One lock guards the table; pending_writes_exist() takes none.
 * Ownership: the worker that has the write frees its record.
 * Errors:    none. Two keys with one digest only make a write wait without need.
 */
#ifndef TWINRING_PROXY_SHARED_PENDING_WRITES_H
#define TWINRING_PROXY_SHARED_PENDING_WRITES_H

#include <stdbool.h>
#include <stdint.h>

/* A listed write that is not sent yet, or may be sent again. */
#define ANY_SERVER UINT64_MAX

/* A write, as far as its order matters. */
struct write_ticket {
	const uint64_t *keys; /* digests of the pool and each key */
	uint32_t key_count;
	uint64_t client;  /* unique in the process */
	uint64_t came_us; /* by the monotonic clock */
	uint64_t server;  /* pool_server.id of the write's server */
	/* Its client has left, and it ends if it waits for long. So two such writes do not wait for
	 * each other. */
	bool may_be_dropped;
};

struct pending_write;

extern uint32_t pending_write_count; /* atomic */

struct pending_write *pending_write_new(const struct write_ticket *write);
/* Sets *pending to NULL; does nothing for NULL. */
void pending_write_free(struct pending_write **pending);
/* True if an earlier write of another client has one of these keys. */
bool pending_writes_precede(const struct write_ticket *write);

static inline bool pending_writes_exist(void)
{
	return __atomic_load_n(&pending_write_count, __ATOMIC_RELAXED) > 0;
}

#endif

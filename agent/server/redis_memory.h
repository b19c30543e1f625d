/* redis_memory.h - how much memory a Redis server has, and how much of that memory is used by a
 * pool's keys.
 *
 * Redis does not report the memory of one database. So this module assumes that all keys of the
 * server have the same size, and splits the memory among the databases in proportion to their key
 * counts.
 *
 * Threads:   the event loop's thread.
 * Ownership: plain data, which must last until the answers have come or the connection is freed.
 * Errors:    `is_known` stays false.
 */
#ifndef TWINRING_AGENT_SERVER_REDIS_MEMORY_H
#define TWINRING_AGENT_SERVER_REDIS_MEMORY_H

#include "common/client/server_conn.h"
#include "common/model/pool/topology.h"

#define REDIS_MEMORY_ALL_DATABASES UINT32_MAX /* as `database` */

struct redis_memory {
	bool is_known;
	char run_id[48];
	uint64_t used_bytes;  /* the memory that Redis counts against maxmemory */
	uint64_t limit_bytes; /* maxmemory; 0 if there is no limit */
	bool evicts;	      /* its maxmemory-policy is not noeviction */
	/* The server's policy can evict most of its keys: it is allkeys-*, or most keys have a TTL.
	 * This field needs a full INFO reply; `INFO memory` is not enough. */
	bool evicts_most;
	/* The keys in the pool's database, and their estimated memory. */
	uint64_t keys, data_bytes;
	uint32_t name_bytes; /* the average length of a key's name */
	/* The fraction of keys, 0 to 1, that have a hash tag. A ring change keeps a list of such
	 * keys, and that list takes memory. */
	double tagged_part;
	uint64_t commands_per_s;
	/* The CPU use between the last two INFO replies, in percent of one core. It is 0 until the
	 * second reply. */
	uint32_t cpu_percent;

	/* Private. */
	uint64_t cpu_us, read_us;
	uint32_t database;
	char tag_opener[2];
};

/* Prepare `m` for one of the servers of a pool that changes from `ring` to `next`. */
void redis_memory_init(struct redis_memory *m, const struct pool_spec *ring,
		       const struct pool_spec *next);
/* Send the requests that fill in `m`. There is no callback: `m` is complete once any later request
 * on `c` has been answered. */
void redis_memory_ask(struct redis_memory *m, struct server_conn *c);
/* Send only INFO again, to measure `cpu_percent`. */
void redis_memory_ask_again(struct redis_memory *m, struct server_conn *c);
/* Parse a reply to INFO. `INFO memory` is enough for `used_bytes`, `limit_bytes` and `evicts`. */
void redis_memory_read(struct redis_memory *m, struct slice reply);
/* Returns the memory use at which a cache's ring change must stop moving keys to this server. The
 * limit is a little below maxmemory, because a full Redis refuses writes if it cannot evict enough
 * keys. If the server has no maxmemory, or `evicts_most` is true, no limit is needed and the result
 * is 0. */
uint64_t redis_memory_fill_limit(const struct redis_memory *m);

#endif

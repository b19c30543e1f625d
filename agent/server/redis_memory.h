/* redis_memory.h - how much memory a Redis server has, and how much of it the keys of a pool take.
 *
 * Redis does not report the memory of one database. So each key of the server is assumed to have
 * the same size.
 *
 * Threads:   the loop's.
 * Ownership: plain data, which must last until the answers have come or the connection is freed.
 * Errors:    `is_known` stays false.
 */
#ifndef TWINRING_AGENT_SERVER_REDIS_MEMORY_H
#define TWINRING_AGENT_SERVER_REDIS_MEMORY_H

#include "common/client/server_conn.h"
#include "common/model/pool/topology.h"

struct redis_memory {
	bool is_known;
	char run_id[48];
	uint64_t used_bytes;  /* as it counts them against maxmemory */
	uint64_t limit_bytes; /* maxmemory; 0: none */
	bool evicts;	      /* its maxmemory-policy is not noeviction */
	/* it evicts, and the policy covers most of its keys; needs the whole INFO */
	bool evicts_most;
	/* Of the pool's database. */
	uint64_t keys, data_bytes;
	uint32_t name_bytes; /* of a key, on average */
	double tagged_part;  /* the fraction of keys, 0..1, that a ring change lists by hash tag */
	uint64_t commands_per_s;
	/* of one core, between the last two answers; 0 after only one answer */
	uint32_t cpu_percent;

	/* Private. */
	uint64_t cpu_us, read_us;
	uint32_t database;
	char tag_opener[2];
};

/* Prepare `m` for a server of the change from `ring` to `next`. */
void redis_memory_init(struct redis_memory *m, const struct pool_spec *ring,
		       const struct pool_spec *next);
/* `m` is complete when a request that is sent after this call is answered. */
void redis_memory_ask(struct redis_memory *m, struct server_conn *c);
/* Send only INFO again, to measure `cpu_percent`. */
void redis_memory_ask_again(struct redis_memory *m, struct server_conn *c);
/* Parse a reply to INFO. `INFO memory` is enough for `used_bytes`, `limit_bytes` and `evicts`. */
void redis_memory_read(struct redis_memory *m, struct slice reply);
/* How far a move may fill a cache's server, so that it still takes writes. 0: there is no limit. */
uint64_t redis_memory_fill_limit(const struct redis_memory *m);

#endif

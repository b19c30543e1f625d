/* peaks.h - estimates the most memory that each Redis server will use while keys move (its "peak"),
 * and whether that fits into its maxmemory.
 *
 * Keys move from a source server to a target server. Besides the keys themselves, a move needs
 * memory for these things:
 * - Records: for each moved key, the target stores a record which says that the key has arrived.
 * - Kept copies: in a storage pool, the source keeps a backup of each moved key, under a longer
 *   name. So the source frees no memory at first.
 * - The list by hash tag: before a proxy runs a script, it must move all keys that have the
 *   script's hash tag. To make that possible, the target stores the names of the tagged keys that
 *   have not arrived yet.
 *
 * When a server is nearly full, the coordinator runs a "checkpoint": the servers save to disk, and
 * then delete their records and kept copies (redis_checkpoint.h).
 *
 * The estimates assume that a source's keys all have the same size and are evenly spread, and that
 * clients add no keys.
 *
 * Threads:   any. Pure.
 * Ownership: the result points into the pools; peaks_fini() frees it.
 * Errors:    a server whose memory is not known has no peak, and its keys are ignored.
 */
#ifndef TWINRING_AGENT_VIEW_PEAKS_H
#define TWINRING_AGENT_VIEW_PEAKS_H

#include <jansson.h>

#include "agent/server/redis_memory.h"
#include "common/base/scratch.h"

enum peak_verdict {
	PEAK_FITS,
	/* A storage pool's server has too little memory, so the change waits. This verdict applies
	 * if the server gains more data than it loses, or if it is configured to evict keys. If the
	 * change is being aborted, the verdict is PEAK_FULL instead, because an abort never
	 * waits. */
	PEAK_LACKS_ROOM,
	/* A storage pool's server has too little memory, but the change continues. This verdict
	 * applies if the change takes data off a server that does not evict, or if the change is
	 * being aborted. */
	PEAK_FULL,
	PEAK_EVICTS,   /* a cache server will evict keys */
	PEAK_GIVES_UP, /* a cache server cannot evict, so some keys will not be moved */
};

struct peak {
	const struct server_spec *server;
	uint64_t used_bytes, peak_bytes, limit_bytes;
	uint64_t needed_bytes; /* the maxmemory that would be enough */
	enum peak_verdict verdict;
	uint32_t cpu_percent; /* a source's CPU use, in percent of one core; 0 for other servers */
};

struct peaks {
	struct peak *items; /* the servers that give or get keys */
	uint32_t count;
};

struct peak_question {
	/* in an abort, `from` is the next ring and `to` the old one */
	const struct pool_spec *from, *to;
	bool is_store, is_abort;
	/* Returns the memory figures of `server`, which belongs to `from` or `to`. Returns NULL if
	 * the figures are not known, or if the server is a source whose keys will not be moved. */
	const struct redis_memory *(*memory_of)(void *ctx, const struct server_spec *server,
						bool is_source);
	void *ctx;
};

void peaks_find(const struct peak_question *q, struct peaks *out);
void peaks_fini(struct peaks *p);
/* Append what is wrong with a server that does not fit: a sentence without its full stop. */
void peak_text(const struct peak *p, struct scratch *out);
/* Append each server's peak and limit, such as "s0 (10.0.0.1:6379) 12.5mb of 16.0mb". */
void peaks_text(const struct peaks *p, struct scratch *out);
/* [{"server", "address", "used_bytes", "peak_bytes", "maxmemory", "needed_maxmemory", "fits"}]: a
 * new reference. */
json_t *peaks_json(const struct peaks *p);

#endif

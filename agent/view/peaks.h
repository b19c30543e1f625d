/* peaks.h - the most memory that each Redis server will use while keys move, and whether it fits.
 *
 * A target needs memory for its new keys, and for a record that each key has moved. A storage
 * pool's source frees nothing at first, because it keeps each moved key under a longer name (a
 * "kept copy"). Checkpoints (redis_checkpoint.h) free records and kept copies when a server is
 * nearly full. These are estimates: they assume that a source's keys have one size and are evenly
 * spread, and that clients add none.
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
	/* a storage pool's server is too small, and gains keys or would evict some: the change
	 * waits */
	PEAK_LACKS_ROOM,
	/* a storage pool's server is too small, but the change relieves it, and so continues */
	PEAK_FULL,
	PEAK_EVICTS,   /* a cache server will evict keys */
	PEAK_GIVES_UP, /* a cache server cannot evict, so some keys will not be moved */
};

struct peak {
	const struct server_spec *server;
	uint64_t used_bytes, peak_bytes, limit_bytes;
	uint64_t needed_bytes; /* the maxmemory that is enough */
	enum peak_verdict verdict;
	uint32_t cpu_percent; /* of a source: see struct redis_memory. Else 0 */
};

struct peaks {
	struct peak *items; /* the servers that give or get keys */
	uint32_t count;
};

struct peak_question {
	const struct pool_spec *from, *to; /* in an abort: the next ring, and the one in force */
	bool is_store, is_abort;
	bool has_old_proxies; /* so a storage pool has no checkpoints */
	/* `server` belongs to `from` or `to`. NULL: its memory is not known, or it is a source
	 * whose keys will not be moved. */
	const struct redis_memory *(*memory_of)(void *ctx, const struct server_spec *server,
						bool is_source);
	void *ctx;
};

void peaks_find(const struct peak_question *q, struct peaks *out);
void peaks_fini(struct peaks *p);
/* Append what is wrong with a server that does not fit: a sentence without its full stop. */
void peak_text(const struct peak *p, struct scratch *out);
/* Append "s0 12.5 MiB of 16.0, s1 20.1 MiB". */
void peaks_text(const struct peaks *p, struct scratch *out);
/* [{"server", "address", "used_bytes", "peak_bytes", "maxmemory", "needed_maxmemory", "fits"}]: a
 * new reference. */
json_t *peaks_json(const struct peaks *p);

#endif

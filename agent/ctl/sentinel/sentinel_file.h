/* sentinel_file.h - makes the text of a Sentinel's configuration file name the current primaries.
 *
 * Sentinel stores what it has learnt in that file. If it starts with an old file, it turns today's
 * primary into a replica of the primary that it remembers. The new text keeps the operator's
 * settings, and has none of the old replicas and epochs.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results are in the arena.
 * Errors:    none; lines that are not understood are kept.
 */
#ifndef TWINRING_AGENT_CTL_SENTINEL_SENTINEL_FILE_H
#define TWINRING_AGENT_CTL_SENTINEL_SENTINEL_FILE_H

#include "common/base/arena.h"
#include "common/model/pool/endpoint.h"

struct monitored_master {
	const char *name;
	struct endpoint primary; /* the caller sets it */
};

struct monitored_masters {
	struct monitored_master *items;
	size_t count;
};

/* The names in the lines `sentinel monitor`. */
struct monitored_masters sentinel_file_masters(struct arena *a, struct slice text);
/* `masters` are those of this text. `epoch` must be higher than any epoch of the old files: a
 * Sentinel that starts with an old file then takes over the new address from the others. */
const char *sentinel_file_refresh(struct arena *a, struct slice text,
				  struct monitored_masters masters, uint64_t epoch);

#endif

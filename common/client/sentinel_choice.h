/* sentinel_choice.h - which of the masters that Sentinels name do we follow?
 *
 * The highest config-epoch wins, so a stale Sentinel cannot lead us back to an old master. But
 * Sentinels that are set up again restart at epoch 0. We accept their epoch
 *
 *   at once     if all agree, and they name our master, or have our epoch, or our master says that
 *               it is a replica;
 *   after 3 s   if all agree: by then a new Sentinel has heard of a higher epoch, if there is one;
 *   after 10 s  if most agree, and the others are silent or our master does not work.
 *
 * If a pool has only one Sentinel, only the first rule can lead us back to a master that we have
 * left. A Sentinel that was outvoted does not count until it agrees with the others.
 *
 * Threads:   any; nothing is shared.
 * Ownership: a zeroed choice is empty; sentinel_choice_fini() frees what it has.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_CLIENT_SENTINEL_CHOICE_H
#define TWINRING_COMMON_CLIENT_SENTINEL_CHOICE_H

#include <jansson.h>

#include "common/client/sentinel_probe.h"

enum { SENTINELS_ALL_AGREE_MS = 3000, SENTINELS_MOST_AGREE_MS = 10000, FORMER_MASTERS_MAX = 8 };

struct sentinel_choice {
	struct endpoint master; /* host NULL: none yet */
	uint64_t epoch;
	uint32_t outvoted; /* a bit for each Sentinel; the owner clears it when the list changes */

	/* Private. */
	uint32_t former[FORMER_MASTERS_MAX]; /* hashes of masters that we have left, newest first */
	uint32_t rival;			     /* hash of the master that most Sentinels name */
	/* since when they name it without a higher epoch; 0: there is no rival */
	uint64_t rival_us;
};

/* What the chosen master itself says. */
enum master_state { MASTER_SILENT, MASTER_WORKS, MASTER_IS_REPLICA };

/* Call it after each round of answers. `count` is at most SENTINELS_MAX. */
void sentinel_choice_hear(struct sentinel_choice *c, const struct sentinel_probe *sentinels,
			  uint32_t count, enum master_state state, uint64_t now_us);
void sentinel_choice_set(struct sentinel_choice *c, const struct endpoint *master, uint64_t epoch);
/* For another process: add the outvoted Sentinels and the former masters to the object `memory`. */
void sentinel_choice_save(const struct sentinel_choice *c, json_t *memory);
void sentinel_choice_recall(struct sentinel_choice *c, const json_t *memory);
void sentinel_choice_fini(struct sentinel_choice *c);

#endif

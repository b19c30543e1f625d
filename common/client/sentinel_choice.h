/* sentinel_choice.h - decide which master to follow when Redis Sentinels name different ones.
 *
 * The highest config-epoch wins, so a stale Sentinel cannot lead us back to an old master. "Our"
 * master and epoch are those that we have chosen so far.
 *
 * Sentinels that are reinstalled start again at epoch 0. If we always demanded a higher epoch, we
 * would then ignore them. So in three cases we adopt the Sentinels' master and epoch although their
 * epoch is not higher than ours. Below, Sentinels "agree" if they name the same master.
 * 1. At once, if all Sentinels agree and one of these holds: they name our current master (so only
 *    our epoch changes), they have our epoch, or our master reports that it is a replica.
 * 2. When all Sentinels have agreed for 3 s. That is long enough for a reinstalled Sentinel to
 *    learn of a higher epoch, if any other Sentinel still has one.
 * 3. When most Sentinels have agreed for 10 s. But if our master works, and some Sentinel still
 *    names that master with our epoch, we keep it.
 *
 * If a pool has a single Sentinel, rule 2 never leads us back to a master that we have left.
 *
 * When we follow a majority, the other Sentinels are "outvoted". Each of them is ignored until it
 * reports the chosen master and epoch.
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
	struct endpoint master; /* the chosen master; its host is NULL if there is none yet */
	uint64_t epoch;
	/* A bit for each outvoted Sentinel. The caller clears all bits when the list of Sentinels
	 * changes. */
	uint32_t outvoted;

	/* Private. */
	uint32_t former[FORMER_MASTERS_MAX]; /* hashes of masters that we have left, newest first */
	uint32_t rival;			     /* hash of the master that most Sentinels name */
	/* The time since which the majority has named `rival`, with an epoch that is not higher
	 * than ours; 0: there is no rival. */
	uint64_t rival_us;
};

/* What the chosen master itself says. */
enum master_state { MASTER_SILENT, MASTER_WORKS, MASTER_IS_REPLICA };

/* Update the choice after each round of answers. `count` is at most SENTINELS_MAX. */
void sentinel_choice_hear(struct sentinel_choice *c, const struct sentinel_probe *sentinels,
			  uint32_t count, enum master_state state, uint64_t now_us);
void sentinel_choice_set(struct sentinel_choice *c, const struct endpoint *master, uint64_t epoch);
/* Add the outvoted Sentinels and the former masters to the JSON object `memory`, so that another
 * process can continue with sentinel_choice_recall(). */
void sentinel_choice_save(const struct sentinel_choice *c, json_t *memory);
void sentinel_choice_recall(struct sentinel_choice *c, const json_t *memory);
void sentinel_choice_fini(struct sentinel_choice *c);

#endif

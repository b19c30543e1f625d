/* heal_missed.h - which racks have missed a write of a key, as far as this worker knows.
 *
 * The worker learns this from the hints that polls read from the servers. It also remembers the
 * hints that it has created itself for a few seconds, until the polls return them. healer.h defines
 * the terms.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_MISSED_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_MISSED_H

#include "proxy/routes/heal/healer.h"

/* Remember a hint that this worker has created. `bits` comes from heal_bits(). */
void missed_add(struct healer *h, struct slice key, uint64_t bits);

/* What is known about a key. Each field is a set of racks. */
struct key_missed {
	/* According to a hint or a flag, they have missed a write (`lacking`), or may differ for
	 * another reason (`unverified`). */
	uint32_t lacking, unverified;
	/* Those of `lacking` that have a hint for this key, not just a flag. */
	uint32_t listed;
	uint32_t filling;
	uint32_t restarted; /* they restarted with data, and are not compared yet */
	uint32_t unknown;   /* they were unreachable, and no poll has shown yet what they missed */
	uint32_t down;
};

/* Add what is known about this key to `sum`. */
void missed_of_key(const struct healer *h, struct slice key, struct key_missed *sum);
/* The racks that may answer in place of a rack that has missed a write of the key. */
uint32_t missed_stand_ins(const struct healer *h, const struct key_missed *missed);

void missed_on_tick(struct healer *h);
/* Update core.heal.is_wary, which makes requests call missed_of_key(). It becomes false only if no
 * rack has to be avoided for any key. */
void missed_update_wary(struct core *core);

#endif

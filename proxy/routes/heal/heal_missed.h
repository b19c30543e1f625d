/* heal_missed.h - which racks have missed a write of a key, as far as this worker knows.
 *
 * The worker learns this from the polls. It also remembers its own hints for some seconds, until
 * the polls return them.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_MISSED_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_MISSED_H

#include "proxy/routes/heal/healer.h"

/* `bits`: heal_bits() */
void missed_add(struct healer *h, struct slice key, uint64_t bits);

/* Sets of racks. */
struct key_missed {
	uint32_t lacking, doubted; /* a hint or a flag names them */
	uint32_t listed;	   /* a hint for this very key says that they missed a write */
	uint32_t filling;
	uint32_t restarted; /* with data, and they are not compared yet */
	uint32_t unknown;   /* they were unreachable, and no poll has shown yet what they missed */
	uint32_t down;
};

/* Add what is known about this key to `sum`. */
void missed_of_key(const struct healer *h, struct slice key, struct key_missed *sum);
/* The racks that may answer in place of a rack that has missed a write of the key. */
uint32_t missed_stand_ins(const struct healer *h, const struct key_missed *missed);

void missed_on_tick(struct healer *h);
/* Set core.heal.is_wary. It is false only if missed_of_key() finds no rack to avoid. */
void missed_update_wary(struct core *core);

#endif

/* heal_lacks.h - which racks lack a write of a key, as far as this worker knows.
 *
 * It learns that from its own writes and from polls. What no poll repeats is forgotten after 2 s.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_LACKS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_LACKS_H

#include "proxy/routes/heal/healer.h"

void lacks_add(struct healer *h, uint32_t rack, struct slice key);
/* The rack lacks keys, and it is not known which. */
void lacks_add_any(struct healer *h, uint32_t rack);

struct key_lacks {
	uint32_t noted;	   /* a note names the key */
	uint32_t behind;   /* they lack many keys, or their store has restarted */
	uint32_t emptied;  /* of those, the ones that have lost all their data */
	uint32_t doubtful; /* they were away, and no poll has told yet what they lack */
};

/* Add what is known of this key. */
void lacks_of_key(const struct healer *h, struct slice key, struct key_lacks *sum);
/* The racks that must not answer. Never all: weak evidence counts only while it leaves a rack. */
uint32_t lacks_to_avoid(const struct healer *h, const struct key_lacks *lacks);

void lacks_on_tick(struct healer *h);
/* Set core.heal.is_wary. It is false only if lacks_of_key() finds nothing for any key. */
void lacks_update_wary(struct core *core);

#endif

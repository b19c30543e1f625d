/* heal_missed.h - which racks have missed a write of a key, as far as this worker knows.
 *
 * The worker learns about missed writes from the hints that polls read from the servers. A hint
 * that the worker has created itself takes a moment to appear in a poll, so the worker also
 * remembers its own hints for a few seconds.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_MISSED_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_MISSED_H

#include "proxy/routes/heal/healer.h"

/* Remember a hint that this worker has created. `bits` is a result of heal_bits(), which says which
 * racks the hint is about. */
void missed_add(struct healer *h, struct slice key, uint64_t bits);

/* What is known about a key. Each field is a set of racks. Below, a rack's "owner" is the server
 * that owns the key in that rack. */
struct key_missed {
	/* The racks in `lacking` have missed a write of the key, according to a hint or a flag.
	 * Those in `unverified` may differ from the other racks, but nothing proves which rack is
	 * right. */
	uint32_t lacking, unverified;
	/* A subset of `lacking`: the racks that are known to have missed a write of this very key.
	 * A flag does not count, because it names no keys. */
	uint32_t listed;
	uint32_t filling; /* the racks whose owner is being filled */
	/* The racks whose owner has restarted with data, and has not yet been compared with the
	 * other racks. */
	uint32_t restarted;
	/* The racks whose owner is or was unreachable, and may have missed writes that no poll has
	 * reported yet. */
	uint32_t unknown;
	uint32_t down;
};

/* Add what is known about this key to `sum`. */
void missed_of_key(const struct healer *h, struct slice key, struct key_missed *sum);
/* The racks that may answer in place of a rack that has missed a write of the key. */
uint32_t missed_stand_ins(const struct healer *h, const struct key_missed *missed);

void missed_on_tick(struct healer *h);
/* Update core.heal.is_wary. While `is_wary` is true, each request calls missed_of_key() to find the
 * racks to avoid. `is_wary` is false only if all racks are up to date for all keys. */
void missed_update_wary(struct core *core);

#endif

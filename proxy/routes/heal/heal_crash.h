/* heal_crash.h - make notes of the writes that a dead proxy had under way.
 *
 * The copies that had confirmed such a write are its sources. A node that does not heal may have
 * written the key since, and left no note for the dead node's store. So all other nodes are asked
 * first, and the notes are only doubts unless each that answers heals.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H

#include "proxy/routes/heal/healer.h"

void crashes_look(struct healer *h);

#endif

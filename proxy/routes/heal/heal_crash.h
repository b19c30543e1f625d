/* heal_crash.h - make notes of the writes that a dead proxy had under way.
 *
 * The copies that had confirmed such a write are its sources. A node that does not heal may have
 * written the key since, and left no note for the dead node's store. So all other nodes are asked
 * first, and the journal is dropped unless each that answers heals.
 *
 * Threads:   the worker's own.
 * Ownership: the state is part of the healer.
 * Errors:    the log tells of a dropped journal.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_CRASH_H

#include "proxy/routes/heal/healer.h"

/* A node that heals answers this command with +OK, at its port for other nodes. */
#define HEAL_QUESTION "twinring_heals"

void crashes_look(struct healer *h);

#endif

/* other_ring.h - would other ring settings find more of a pool's keys than the settings in the
 * proxy's configuration file?
 *
 * It tries every distribution with every hash, and the usual hash tags. The servers' names also
 * shape the ring. So the search tries the names in the file, no names, and HOST:PORT as each name.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_OTHER_RING_H
#define TWINRING_AGENT_CTL_DOCTOR_OTHER_RING_H

#include "agent/ctl/doctor/found_keys.h"

/* Returns a new reference to {settings, in_place}. `settings` describes the best ring; it lists
 * only the settings that differ from the file's. `in_place` is the number of keys that this ring
 * finds. Returns NULL if no other settings are clearly better. */
json_t *other_ring_find(const struct found_keys *keys);

#endif

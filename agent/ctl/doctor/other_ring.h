/* other_ring.h - searches for ring settings that match the placement of a pool's keys better than
 * the file's settings do.
 *
 * It tries every distribution with every hash, the usual hash tags, and other names of the servers.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_OTHER_RING_H
#define TWINRING_AGENT_CTL_DOCTOR_OTHER_RING_H

#include "agent/ctl/doctor/found_keys.h"

/* {settings, in_place}: the settings that differ from the file's, and how many of the keys are in
 * place with them. A new reference; NULL: no other settings are clearly better. */
json_t *other_ring_find(const struct found_keys *keys);

#endif

/* leftovers.h - finds the keys that were written while a server was out of the ring.
 *
 * Such a key is where the ring without that server puts it. At that time the server was either
 * ejected or not added yet. The keys do not show which.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_LEFTOVERS_H
#define TWINRING_AGENT_CTL_DOCTOR_LEFTOVERS_H

#include "agent/ctl/doctor/found_keys.h"

/* Changes the class of such keys from KEY_UNEXPLAINED to KEY_LEFTOVER, and sets was_out[i] for each
 * server i that was out. `ring_fits`: the pool's ring explains the keys as a whole. Returns true if
 * most misplaced keys also exist on the servers that own them now. */
bool leftovers_mark(struct found_keys *keys, bool ring_fits, bool *was_out);

#endif

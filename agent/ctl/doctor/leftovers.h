/* leftovers.h - finds "leftovers": keys that were written while a server was out of the ring.
 *
 * A leftover is still on the server that owned the key during that time. The missing server was
 * either ejected or not added yet; the keys do not show which of the two.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_LEFTOVERS_H
#define TWINRING_AGENT_CTL_DOCTOR_LEFTOVERS_H

#include "agent/ctl/doctor/found_keys.h"

/* Change the class of leftovers from KEY_UNEXPLAINED to KEY_LEFTOVER, and set was_out[i] for each
 * server i that was out. `ring_fits` says whether the pool's ring finds clearly more keys than it
 * would by chance. `duplicate_part` comes from found_share_duplicates(). */
void leftovers_mark(struct found_keys *keys, bool ring_fits, double duplicate_part, bool *was_out);

#endif

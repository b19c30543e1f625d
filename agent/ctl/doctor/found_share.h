/* found_share.h - estimates which share of a pool's keys the proxy would find.
 *
 * A "duplicate" is a misplaced key that also exists on the server where the proxy looks for it. The
 * proxy finds such a key, so a duplicate is no loss.
 *
 * Threads:   one.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_FOUND_SHARE_H
#define TWINRING_AGENT_CTL_DOCTOR_FOUND_SHARE_H

#include "agent/ctl/doctor/found_keys.h"

/* The part of the misplaced keys that are duplicates, from 0 to 1. It is 0 if the samples are too
 * small to show any. Keys that no route leads to the pool are left out. */
double found_share_duplicates(const struct found_keys *keys);
/* From 0 to 1, without the keys of other pools. Each server counts by its number of keys, not by
 * the size of its sample. `duplicate_part` comes from found_share_duplicates(). */
double found_share(const struct found_keys *keys, double duplicate_part);

#endif

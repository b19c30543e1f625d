/* slot.h - the slot of a key in a Redis Cluster.
 *
 * It is the CRC-16 (XMODEM) of the key's hash tag, or of the whole key, modulo 16384.
 *
 * Threads:   any; the function is pure.
 * Ownership: nothing is kept.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_RING_SLOT_H
#define TWINRING_COMMON_RING_SLOT_H

#include "common/base/slice.h"

enum { SLOT_COUNT = 16384 };

uint32_t slot_of_key(struct slice key);

#endif

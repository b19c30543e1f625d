/* redis_copies.h - compare and copy the keys of Redis stores.
 *
 * A copy is a transaction at the target, under WATCH. It restores the source's dump. A large value,
 * or one whose dump the target cannot read, is first built in pages under a name of ours; the
 * transaction then renames it. Keys that begin with "twinring:" are left alone.
 *
 * Threads, ownership and errors: as copy_ops.h says.
 */
#ifndef TWINRING_AGENT_CTL_COPIES_REDIS_COPIES_H
#define TWINRING_AGENT_CTL_COPIES_REDIS_COPIES_H

#include "agent/ctl/copies/copy_ops.h"

extern const struct copy_ops redis_copy_ops;

#endif

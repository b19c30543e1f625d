/* redis_racks.h - compare and copy the keys of Redis servers.
 *
 * A copy is a transaction at the target, under WATCH. It restores the source's dump. A large value,
 * or one whose dump the target cannot read, is first built page by page under a temporary key. The
 * transaction then renames that key. Keys that begin with "twinring:" are left alone.
 *
 * Threads, ownership and errors: as repair_ops.h says.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_REDIS_RACKS_H
#define TWINRING_AGENT_CTL_REPAIR_REDIS_RACKS_H

#include "agent/ctl/repair/repair_ops.h"

extern const struct repair_ops redis_repair_ops;

/* Sends a script without keys; an error fails the links. Its arguments are `first`, which ends in
 * NULL, and the `rest_count` bulk strings of `rest`. */
void redis_ask_script(struct store_link *link, const char *script, const char *const *first,
		      struct slice rest, uint64_t rest_count);

#endif

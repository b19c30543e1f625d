/* redis_racks.h - lists, compares and copies Redis keys for the repair of racks.
 *
 * A key is copied from a source server to a target by DUMP and RESTORE. The target writes it in a
 * transaction under WATCH, so that a client's concurrent write is not overwritten.
 *
 * If a value is large, or the target cannot read its dump, the value is instead copied a few
 * elements at a time (in "pages"). The value is assembled on the target under a temporary
 * ("staged") key. The transaction then renames that key.
 *
 * Keys that begin with "twinring:" are left alone.
 *
 * Threads, ownership and errors: as repair_ops.h says.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_REDIS_RACKS_H
#define TWINRING_AGENT_CTL_REPAIR_REDIS_RACKS_H

#include "agent/ctl/repair/repair_ops.h"

extern const struct repair_ops redis_repair_ops;

/* Send a script that takes no keys. Its arguments are the strings in `first`, which ends in NULL,
 * followed by the `rest_count` RESP bulk strings in `rest`. An error reply fails the whole set of
 * connections to which `link` belongs (link.h). */
void redis_ask_script(struct store_link *link, const char *script, const char *const *first,
		      struct slice rest, uint64_t rest_count);

#endif

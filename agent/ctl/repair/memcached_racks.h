/* memcached_racks.h - lists, compares and copies memcached items for the repair of racks.
 *
 * It needs `lru_crawler metadump` and the meta commands of memcached 1.6. When an item is copied to
 * a target server, a client's newer write is never overwritten. If the target did not have the item
 * at the last comparison, the item is stored as by `add`. Otherwise it is stored as by `cas`, with
 * the cas token from that comparison.
 *
 * Threads, ownership and errors: as repair_ops.h says.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_MEMCACHED_RACKS_H
#define TWINRING_AGENT_CTL_REPAIR_MEMCACHED_RACKS_H

#include "agent/ctl/repair/repair_ops.h"

extern const struct repair_ops memcached_repair_ops;

#endif

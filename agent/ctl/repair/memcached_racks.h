/* memcached_racks.h - compare and copy the items of memcached servers.
 *
 * It needs `lru_crawler metadump` and the meta commands of memcached 1.6. A copy is an add, or a
 * set with the cas that the last check has read.
 *
 * Threads, ownership and errors: as repair_ops.h says.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_MEMCACHED_RACKS_H
#define TWINRING_AGENT_CTL_REPAIR_MEMCACHED_RACKS_H

#include "agent/ctl/repair/repair_ops.h"

extern const struct repair_ops memcached_repair_ops;

#endif

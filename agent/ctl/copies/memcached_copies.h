/* memcached_copies.h - compare and copy the items of memcached servers.
 *
 * It needs `lru_crawler metadump` and the meta commands of memcached 1.6. A copy is an add, or a
 * store under the cas that the last look has seen.
 *
 * Threads, ownership and errors: as copy_ops.h says.
 */
#ifndef TWINRING_AGENT_CTL_COPIES_MEMCACHED_COPIES_H
#define TWINRING_AGENT_CTL_COPIES_MEMCACHED_COPIES_H

#include "agent/ctl/copies/copy_ops.h"

extern const struct copy_ops memcached_copy_ops;

#endif

/* heal_memory.h - saves each Redis server's run id and token range in a file that outlives the
 * proxy.
 *
 * A proxy reads the file when it starts. The run ids show which servers have restarted while the
 * proxy was down; those servers may have lost data. In a proxy that runs as Dynomite, the ranges
 * show which servers own more keys than before. Those servers must be filled: they get their keys
 * from the other racks. A rack is a pool that holds one replica of each key.
 *
 * Threads:   the first worker's own.
 * Ownership: healer.memory_path.
 * Errors:    are ignored. Without the file, the proxy cannot detect these changes.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_MEMORY_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_MEMORY_H

#include "proxy/routes/heal/healer.h"

/* Read the file. Call it before the servers are first polled. `racks` is a number that identifies
 * the set of racks, and becomes part of the file's name. */
void memory_load(struct healer *h, const char *folder, uint64_t racks);
/* Write the file, if a run id or a range has changed (healer.has_news). */
void memory_save(struct healer *h);

#endif

/* heal_memory.h - saves each server's run id and token range in a file that outlives the proxy.
 *
 * With that file, a proxy that starts detects that a server has restarted meanwhile. A Dynomite
 * node also detects which servers now own different keys.
 *
 * Threads:   the first worker's own.
 * Ownership: healer.memory_path.
 * Errors:    none; without the file nothing is known.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_MEMORY_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_MEMORY_H

#include "proxy/routes/heal/healer.h"

/* Call it before the first poll. `racks` identifies the set of racks, as for journal_open(). */
void memory_load(struct healer *h, const char *folder, uint64_t racks);
/* Write the file if healer.has_news is set. */
void memory_save(struct healer *h);

#endif

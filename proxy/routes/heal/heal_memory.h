/* heal_memory.h - the run id of each store, in a file that outlives the proxy.
 *
 * With it, a proxy that starts notices that a store has restarted meanwhile. A node also
 * notices which stores have other keys now.
 *
 * Threads:   the first worker's own.
 * Ownership: healer.memory_path.
 * Errors:    none; without the file nothing is known.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_MEMORY_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_MEMORY_H

#include "proxy/routes/heal/healer.h"

/* Before the first poll. `racks`: a number that only proxies of the same racks have. */
void memory_load(struct healer *h, const char *folder, uint64_t racks);
/* Write the file if healer.has_news. */
void memory_save(struct healer *h);

#endif

/* serial_memory.h - remembers the highest serial number that this agent has seen in each pool's
 * node pools/P/primaries.
 *
 * That node names the primary of each server with replicas, and each write increments the node's
 * serial. Every agent watches these nodes, and keeps the serials in a file. If the tree later has a
 * lower serial than the file, the tree was restored from a backup.
 *
 * The nodes also have the term in which each primary took over. A term is a number that grows with
 * each promotion. The agent passes the primaries and these terms to its host's proxies. So even a
 * proxy that cannot reach the new primary learns of a promotion.
 *
 * Threads:   the event loop's thread; saving a new serial blocks on the disk.
 * Ownership: the store is borrowed. Call serial_memory_free() after the store is freed.
 * Errors:    a file that cannot be read or written is logged, and the module continues without it.
 */
#ifndef TWINRING_AGENT_PROMOTE_SERIAL_MEMORY_H
#define TWINRING_AGENT_PROMOTE_SERIAL_MEMORY_H

#include "agent/store/store.h"
#include "common/model/pool/topology.h"

struct serial_memory;

/* `on_terms` is called when a primary or its term may have changed. */
struct serial_memory *serial_memory_new(struct io_loop *loop, struct store *store,
					const char *state_dir, void (*on_terms)(void *ctx),
					void *ctx);
/* Watch those pools of `t` that have replicas. `t` is borrowed for the call. */
void serial_memory_follow(struct serial_memory *m, const struct topology *t);
/* Call it when the tree reports a change of `path`. If `path` is NULL, any node may have
 * changed. */
void serial_memory_changed(struct serial_memory *m, const char *path);
/* Call it when the tree is reachable again. A replica may have been promoted meanwhile. */
void serial_memory_refresh(struct serial_memory *m);
/* True from serial_memory_refresh() until all terms have been read again. False for NULL. */
bool serial_memory_is_refreshing(const struct serial_memory *m);
/* Returns the highest serial seen for this pool in the fleet with the id `cluster`. Returns 0 if
 * none was seen, or if `m` is NULL. */
uint64_t serial_memory_highest(const struct serial_memory *m, const char *cluster,
			       const char *pool);
/* Both are borrowed, and NULL if `m` is NULL. The first is {POOL: {SERVER: PRIMARY_SINCE}}. The
 * second is {POOL: {SERVER: {process, unverified}}}: the primary's run_id, and whether its record
 * may come from a backup. */
json_t *serial_memory_terms(const struct serial_memory *m);
json_t *serial_memory_primaries(const struct serial_memory *m);
/* Sets *m to NULL; does nothing for NULL. */
void serial_memory_free(struct serial_memory **m);

#endif

/* serial_memory.h - the highest serial of each pools/P/primaries that this agent has seen.
 *
 * Every agent that may coordinate watches these nodes, and keeps the serials in a file. A lower
 * serial in the tree shows that the tree comes from a backup. The agent also passes the terms in
 * these nodes to its host's proxies. So a proxy learns of a promotion even if it cannot reach the
 * new primary.
 *
 * Threads:   the loop's; saving a new serial blocks on the disk.
 * Ownership: the store is borrowed. Free the memory after the store.
 * Errors:    a file that cannot be read or written is logged, and the module continues without it.
 */
#ifndef TWINRING_AGENT_PROMOTE_SERIAL_MEMORY_H
#define TWINRING_AGENT_PROMOTE_SERIAL_MEMORY_H

#include "agent/store/store.h"
#include "common/model/pool/topology.h"

struct serial_memory;

/* `on_terms`: serial_memory_terms() may have changed. */
struct serial_memory *serial_memory_new(struct io_loop *loop, struct store *store,
					const char *state_dir, void (*on_terms)(void *ctx),
					void *ctx);
/* Watch the pools of this topology that have replicas. It is borrowed for the call. */
void serial_memory_follow(struct serial_memory *m, const struct topology *t);
/* Call it when the tree reports a change of `path`. NULL: any node may have changed. */
void serial_memory_changed(struct serial_memory *m, const char *path);
/* 0: no serial was seen for this fleet id (`cluster`) and pool, or `m` is NULL. */
uint64_t serial_memory_highest(const struct serial_memory *m, const char *cluster,
			       const char *pool);
/* {POOL: {SERVER: TERM}}, borrowed. NULL if `m` is NULL. */
json_t *serial_memory_terms(const struct serial_memory *m);
/* Sets *m to NULL; does nothing for NULL. */
void serial_memory_free(struct serial_memory **m);

#endif

/* hints.h - reads and deletes the records that healing keeps in the racks' servers.
 *
 * A rack is a pool that holds one replica of every key, and a node is one server of a rack. Healing
 * is the proxies' automatic repair of writes that a rack has missed. Its records are:
 * - A hint says that a rack has missed a write to a key.
 * - A report is a hint that healing could not resolve.
 * - A flag says that a server had no room for more hints about a rack. That rack may then have
 *   missed a write to any key that the server owns.
 * - A mark says that a server has restarted, or is being filled from other racks.
 *
 * common/proto/redis/redis_heal.h has the details. These records exist only for Redis, and only
 * with at most HEAL_RACKS_MAX racks.
 *
 * Threads:   one; calls block, except hints_ask().
 * Ownership: the caller frees the hints of a key with hints_free().
 * Errors:    functions return false if a connection or request has failed. r->links.why has the
 *            reason.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_HINTS_H
#define TWINRING_AGENT_CTL_REPAIR_HINTS_H

#include "agent/ctl/repair/racks.h"
#include "common/proto/redis/redis_heal.h"

/* One hint or report that a node may hold for a key. */
struct key_hint {
	struct rack_node *node; /* NULL ends a list */
	/* Rack indexes: the rack of `node`, and the rack that the hint is about. */
	uint32_t holder, named;
	bool is_report;
	struct scratch value; /* empty if the node has no such hint */
};

static inline bool racks_have_hints(const struct racks *r)
{
	return r->items[0].pool->protocol == PROTOCOL_REDIS && r->count <= HEAL_RACKS_MAX;
}

/* Read each node's run id, marks and flags into its `facts`. Call this before each scan of the
 * keys. */
bool hints_read_servers(struct racks *r);
/* The racks that may have missed a write to this key, according to flags. One bit for each rack. */
uint32_t hints_flagged(const struct racks *r, struct slice key);

/* Request all hints and reports for `key`. In each rack, the node that owns the key is asked. If
 * `holder` is not NULL, that node is asked in place of the owner in its rack. The values in the
 * returned list are filled in during links_wait(). */
struct key_hint *hints_ask(struct racks *r, struct slice key, struct rack_node *holder);
void hints_free(struct key_hint *hints);

/* Queue the deletion of `hints`; hints_flush() sends it. A hint that has changed since it was read
 * is not deleted. */
void hints_clear(const struct racks *r, struct slice key, const struct key_hint *hints);
bool hints_flush(struct racks *r);
/* Call this after a complete scan of the keys. If none of a node's keys differed between the racks,
 * the node's flags are deleted. Then hints_read_servers() is called again. A flag that has changed
 * since it was read is kept. */
bool hints_clear_flags(struct racks *r);

#endif

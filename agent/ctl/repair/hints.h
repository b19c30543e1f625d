/* hints.h - read and delete what healing keeps in the servers: marks, flags, hints and reports.
 *
 * Healing is the proxies' automatic repair of missed writes. A hint says that a rack has missed a
 * write to a key. A report is a hint that healing could not resolve. A flag says that a server
 * could not store more hints, so it stands for all keys of that server. A mark says that a server
 * has restarted or is being filled. common/proto/redis/redis_heal.h has the details. memcached has
 * none of them, nor does a setup with more racks than healing supports.
 *
 * Threads:   one; calls block, except hints_ask().
 * Ownership: the caller frees the hints of a key with hints_free().
 * Errors:    false: the links have failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_HINTS_H
#define TWINRING_AGENT_CTL_REPAIR_HINTS_H

#include "agent/ctl/repair/racks.h"
#include "common/proto/redis/redis_heal.h"

/* A place where a server may have a hint for a key. */
struct key_hint {
	struct rack_node *node; /* NULL ends a list */
	uint32_t holder, named; /* the rack of that node, and the rack that the hint is about */
	bool is_report;
	struct scratch value; /* empty: there is no hint */
};

static inline bool racks_have_hints(const struct racks *r)
{
	return r->items[0].pool->protocol == PROTOCOL_REDIS && r->count <= HEAL_RACKS_MAX;
}

/* Sets `facts` of every node. Call it before a pass. */
bool hints_read_servers(struct racks *r);
/* The racks that may have missed a write to this key, according to flags. One bit for each rack. */
uint32_t hints_flagged(const struct racks *r, struct slice key);

/* Request the hints and reports for this key from its owner in each rack. The returned list has its
 * values after links_wait(). `holder`, unless NULL, is asked instead of the owner in its own
 * rack. */
struct key_hint *hints_ask(struct racks *r, struct slice key, struct rack_node *holder);
void hints_free(struct key_hint *hints);

/* Delete the hints with the next hints_flush(), unless they have changed since they were read. */
void hints_clear(const struct racks *r, struct slice key, const struct key_hint *hints);
bool hints_flush(struct racks *r);
/* Call it after a complete pass. It deletes a node's flags if no key of that node's range has
 * differed, and the flags have not changed. It then reads the servers again. */
bool hints_clear_flags(struct racks *r);

#endif

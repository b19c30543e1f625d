/* sample.h - find the nodes that are missing most of their keys, by a sample.
 *
 * A node's key count is no evidence, because hash tags and some hashes fill nodes unevenly.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept but the counts in each struct rack_node.
 * Errors:    false: the links have failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_SAMPLE_H
#define TWINRING_AGENT_CTL_REPAIR_SAMPLE_H

#include "agent/ctl/repair/repair_ops.h"

/* sampled keys needed to tell a flushed node from one that has deleted some */
enum { SAMPLE_ENOUGH = 20 };

enum sample_pairs {
	/* Look up the other racks' keys in the first rack, and the first rack's keys in the
	 * others. */
	SAMPLE_WITH_FIRST,
	SAMPLE_ALL_PAIRS,
};

/* Sets `sampled` and `lacking` of every node. */
bool sample_racks(struct racks *r, const struct repair_ops *ops, enum sample_pairs pairs);

static inline bool node_needs_filling(const struct rack_node *n)
{
	return 2 * n->lacking > n->sampled;
}

/* True if an operator or a large enough sample says that the node is being filled. This does not
 * look at healing's marks. */
static inline bool node_seems_filling(const struct rack_node *n)
{
	return n->link->is_filling || n->rack_pool->filling ||
	       (node_needs_filling(n) && n->sampled >= SAMPLE_ENOUGH);
}

static inline bool node_is_nearly_empty(const struct rack_node *n)
{
	return 10 * n->lacking > 9 * n->sampled;
}

#endif

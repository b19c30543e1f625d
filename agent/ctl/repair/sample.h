/* sample.h - find the nodes that are missing most of their keys, by a sample.
 *
 * The number of keys of a node does not tell: hash tags and some hashes fill nodes unevenly.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept but the counts in each struct rack_node.
 * Errors:    false: the links have failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_SAMPLE_H
#define TWINRING_AGENT_CTL_REPAIR_SAMPLE_H

#include "agent/ctl/repair/repair_ops.h"

enum { SAMPLE_ENOUGH = 20 }; /* keys, to tell a flushed node from one that has deleted some */

enum sample_pairs {
	/* The nodes of the first rack are asked for keys of the other racks, and those for keys of
	 * the first. */
	SAMPLE_WITH_FIRST,
	SAMPLE_ALL_PAIRS,
};

/* Sets `sampled` and `lacking` of every node. */
bool sample_racks(struct racks *r, const struct repair_ops *ops, enum sample_pairs pairs);

static inline bool node_needs_filling(const struct rack_node *n)
{
	return 2 * n->lacking > n->sampled;
}

/* True if the node has no healing mark, but an operator or a large enough sample says that it is
 * filling. */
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

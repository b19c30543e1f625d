/* sample.h - finds the servers of a rack ("nodes") that are missing most of their keys. It lists a
 * sample of each node's keys, and looks them up in the other racks.
 *
 * Comparing key counts would not work, because hash tags and some hash functions spread keys
 * unevenly.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept but the counts in each struct rack_node.
 * Errors:    sample_racks() returns false if a connection or request has failed.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_SAMPLE_H
#define TWINRING_AGENT_CTL_REPAIR_SAMPLE_H

#include "agent/ctl/repair/repair_ops.h"

/* This many sampled keys are needed to tell a flushed node from one on which clients have only
 * deleted some keys. */
enum { SAMPLE_ENOUGH = 20 };

enum sample_pairs {
	/* Look up the other racks' keys in the first rack, and the first rack's keys in the
	 * others. */
	SAMPLE_WITH_FIRST,
	SAMPLE_ALL_PAIRS,
};

/* Take the sample. In each node, `sampled` counts the keys that were looked up there, and `lacking`
 * those that were missing. */
bool sample_racks(struct racks *r, const struct repair_ops *ops, enum sample_pairs pairs);

static inline bool node_needs_filling(const struct rack_node *n)
{
	return 2 * n->lacking > n->sampled;
}

/* True if the node seems to be "filling": it is still waiting for its keys to be copied from the
 * other racks. Any one of these signs is enough:
 * - The node's proxy refuses reads, which a proxy does while its node is filling.
 * - The node's pool has the option `filling`.
 * - At least SAMPLE_ENOUGH keys were looked up on the node, and most were missing.
 *
 * This function ignores the "filling" mark that the proxies may have stored in the server
 * (hints.h). */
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

/* split_node.h - the node pools/P/split, which records how far a split of pool P has come.
 *
 *	{"format": 1, "database": 3, "pool": "jobs", "instances": ["10.0.1.1:6379"],
 *	 "process": RUN_ID, "ring_epoch": 17}
 *
 * The node is written before the coordinator changes any instance of the target. The last two
 * members are added by the cut. The node is deleted when the split has ended, or was undone.
 *
 * Threads:   the agent's loop.
 * Ownership: plain values. The pool outlives the store's calls.
 * Errors:    after a failed write, the next pass reads the node again, and decides anew.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_NODE_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_NODE_H

#include "agent/coordinate/pool/managed_pool.h"

struct split_record {
	uint32_t database; /* 0: there is no split */
	char pool[LABEL_NAME_MAX];
	/* The target's instances. They were empty, so they may be overwritten. */
	char instances[INSTANCES_MAX][INSTANCE_ADDRESS_SIZE];
	uint32_t instance_count;
	/* The run_id of the first instance, when it had all writes before the fence... */
	char process[INSTANCE_PROCESS_SIZE];
	uint64_t ring_epoch; /* ... of this epoch. 0: there was no cut yet */
};

struct split_node {
	struct managed_pool *mp;
	struct split_record record; /* as last read */
	int32_t version;	    /* below 0: there is no node */
	bool is_writing;
};

enum split_node_state { SPLIT_NODE_READ, SPLIT_NODE_PENDING, SPLIT_NODE_INVALID };

enum split_node_state split_node_read(struct split_node *n);
/* Both use compare-and-set. The node is pending until it has been read again. */
void split_node_write(struct split_node *n, const struct split_record *record);
void split_node_delete(struct split_node *n);

#endif

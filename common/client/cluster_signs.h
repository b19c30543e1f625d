/* cluster_signs.h - detect cheaply whether the slot map of a Redis Cluster has changed. "Signs" are
 * the few values of a node that reveal such a change.
 *
 * CLUSTER INFO shows failures, elections and new nodes. But its reply stays the same when a slot
 * begins to migrate, or migrates to a node that already has slots. To notice those changes, we
 * count the slot commands in the node's INFO commandstats.
 *
 * Threads:   any; a call touches only its arguments.
 * Errors:    an error reply to CLUSTER INFO gives a `state` hash that differs from the hash of any
 *            successful reply.
 */
#ifndef TWINRING_COMMON_CLIENT_CLUSTER_SIGNS_H
#define TWINRING_COMMON_CLIENT_CLUSTER_SIGNS_H

#include "common/base/slice.h"

struct cluster_signs {
	/* A hash of fields of CLUSTER INFO. All nodes of a stable Cluster have the same hash. */
	uint64_t state;
	uint64_t commands; /* the node's count of slot commands, such as CLUSTER SETSLOT */
	uint64_t epoch;	   /* cluster_current_epoch */
	bool is_down;	   /* cluster_state:fail */
};

/* Set `state`, `epoch` and `is_down` from the reply to CLUSTER INFO. */
void cluster_signs_read_state(struct cluster_signs *signs, struct slice reply);
/* Set `commands` from the reply to INFO commandstats. Returns false if the reply has no
 * counters. */
bool cluster_signs_read_commands(struct cluster_signs *signs, struct slice reply);

#endif

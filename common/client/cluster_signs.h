/* cluster_signs.h - "signs" are cheap queries to a node that show whether the map of its Cluster
 * has changed.
 *
 * CLUSTER INFO shows failures, elections and new nodes. It does not show that a slot begins to
 * move, nor that a slot moves to a node that already has some. The node's counters of the commands
 * that move slots do show it.
 *
 * Threads:   any; a call touches only its arguments.
 * Errors:    an error reply to CLUSTER INFO gives a digest that matches no real state.
 */
#ifndef TWINRING_COMMON_CLIENT_CLUSTER_SIGNS_H
#define TWINRING_COMMON_CLIENT_CLUSTER_SIGNS_H

#include "common/base/slice.h"

struct cluster_signs {
	uint64_t state;	   /* a digest; all nodes of a stable Cluster have the same */
	uint64_t commands; /* how often this node was told to change its slots */
	uint64_t epoch;	   /* cluster_current_epoch */
	bool is_down;	   /* cluster_state:fail */
};

/* `reply`: to CLUSTER INFO. */
void cluster_signs_read_state(struct cluster_signs *signs, struct slice reply);
/* `reply`: to INFO commandstats. False: the node does not report its counters. */
bool cluster_signs_read_commands(struct cluster_signs *signs, struct slice reply);

#endif

/* mover_nodes.h - the servers of both rings: owners of keys, and connections.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_NODES_H
#define TWINRING_AGENT_MOVE_MOVER_NODES_H

#include "agent/move/mover_impl.h"

/* False: no memory for the rings, or they cannot be built. */
bool mover_nodes_build(struct mover *m, const struct mover_plan *plan);
void mover_nodes_free(struct mover *m);
/* False: it does not move, or nobody owns it. */
bool mover_key_moves(const struct mover *m, struct slice key, struct mover_node **src_out,
		     struct mover_node **dst_out);
void mover_node_connect(struct mover_node *n);
/* Is it known of every node which server it is? Then nodes that are the same server become one; the
 * job fails when both are in one ring. */
bool mover_nodes_ready(struct mover *m);
/* n->identity or its address has become known. The job fails when it runs already, and another node
 * is the same server. */
void mover_node_check(struct mover_node *n);
/* Set gives_keys and takes_keys of all nodes. Only when the job is ready. */
void mover_nodes_find_handovers(struct mover *m);
/* False: the rings show that no key of this server is one for the job, so it need not be listed. */
bool mover_node_may_have_keys(const struct mover_node *n);
/* May keys be listed from it in this job? */
bool mover_node_is_listed(const struct mover_node *n);
/* Of the servers that the job talks to: it lives, and was in the pool before; it was not. */
bool mover_node_is_old(const struct mover_node *n);
bool mover_node_is_new(const struct mover_node *n);
/* Redis: does it get function libraries and settings from other servers in this job? */
bool mover_node_gets_set_up(const struct mover_node *n);
/* Do keys move there from servers that live? */
bool mover_node_gets_keys(const struct mover_node *n);

#endif

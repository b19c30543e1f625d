/* nodes.h - the servers of both rings: owners of keys, and connections.
 *
 * Threads, ownership, errors: as job.h.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_NODES_H
#define TWINRING_AGENT_MOVE_SERVERS_NODES_H

#include "agent/move/servers/job.h"

/* False: no memory for the rings, or they cannot be built. */
bool mover_nodes_build(struct mover_job *m, const struct mover_plan *plan);
/* Connects to the servers that the job needs. False: it lists the keys of none. */
bool mover_nodes_connect(struct mover_job *m, const struct mover_plan *plan);
/* No answer and no event comes any more. */
void mover_nodes_close(struct mover_job *m);
void mover_nodes_free(struct mover_job *m);
/* False: it does not move, or nobody owns it. */
bool mover_key_moves(const struct mover_job *m, struct slice key, struct mover_node **src_out,
		     struct mover_node **dst_out);
void mover_node_connect(struct mover_node *n);
/* Is it known of every node which server it is? Then nodes that are the same server become one; the
 * job fails when both are in one ring. */
bool mover_nodes_ready(struct mover_job *m);
/* Set gives_keys and takes_keys of all nodes. Only when the job is ready. */
void mover_nodes_find_handovers(struct mover_job *m);
/* False: the rings show that no key of this server is one for the job, so it need not be listed. */
bool mover_node_may_have_keys(const struct mover_node *n);
/* May keys be listed from it in this job? */
bool mover_node_is_listed(const struct mover_node *n);
/* Of the servers that the job talks to: it lives, and was in the pool before; it was not. */
bool mover_node_is_old(const struct mover_node *n);
bool mover_node_is_new(const struct mover_node *n);

#endif

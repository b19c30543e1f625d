/* mc_list.h - lists the keys of a memcached server.
 *
 * Threads, ownership: as pipeline_state.h.
 * Errors: a list that fails is made again.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_MC_LIST_H
#define TWINRING_AGENT_MOVE_KEYS_MC_LIST_H

#include "agent/move/keys/pipeline_state.h"

/* See struct mover_ops. */
void mc_list(struct key_server *n);
bool mc_again(const struct key_server *n);

#endif

/* redis_list.h - lists the keys of a Redis server.
 *
 * SCAN returns every key that is there from its beginning to its end, and no new moving key comes
 * to a source while its keys are moved; so none is left after one whole SCAN whose keys were all
 * moved. A server that was restarted may have other cursors: with a new connection the scan begins
 * again.
 *
 * Threads, ownership: as pipeline_state.h.
 * Errors: a list that fails is made again.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_REDIS_LIST_H
#define TWINRING_AGENT_MOVE_KEYS_REDIS_LIST_H

#include "agent/move/keys/pipeline_state.h"

/* See struct mover_ops. */
void redis_list(struct key_server *n);
void redis_more(struct key_server *n);
bool redis_again(const struct key_server *n);

#endif

/* left.h - how many keys a job has left.
 *
 * Threads, ownership, errors: as pipeline_state.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_LEFT_H
#define TWINRING_AGENT_MOVE_KEYS_LEFT_H

#include "agent/move/keys/pipeline_state.h"

/* Update n->left: how many moving keys of this server are not moved. */
void mover_node_estimate(struct key_server *n);
/* How much of the first round over this server is done, 0..1? A later round only finds what was
 * written meanwhile. */
double mover_node_share(const struct key_server *n);
/* The keys that this pass has still to work on. Negative: not known yet. */
double mover_node_keys_left(const struct key_server *n);

#endif

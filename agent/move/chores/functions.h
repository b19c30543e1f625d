/* functions.h - a Redis server that gets keys has the pool's function libraries.
 *
 * Otherwise FCALL would fail for these keys, or run code that clients have deleted or replaced.
 * A library that a client loads during the change reaches the servers of both rings.
 *
 * The mover deletes a library only if a note (script_markers.h) proves that the mover has loaded
 * this very code there, and if nobody else uses the server. Any other library that the pool lacks
 * may be an operator's, or one that clients have deleted. The job then fails, and says what to do.
 *
 * Threads, ownership: as chore.h.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_FUNCTIONS_H
#define TWINRING_AGENT_MOVE_CHORES_FUNCTIONS_H

#include "agent/move/chores/roles.h"

struct mover_functions;

struct mover_functions *mover_functions_new(struct mover_job *m, struct mover_roles *roles);
void mover_functions_free(struct mover_functions *c);
/* When the servers have their roles. */
enum chore_result mover_functions_turn(struct mover_functions *c);

#endif

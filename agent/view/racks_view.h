/* racks_view.h - prints the racks of a status document in one table. A rack, as in Dynomite, is a
 * pool that holds a full copy of the data.
 *
 * Threads:   one.
 * Ownership: documents are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_RACKS_VIEW_H
#define TWINRING_AGENT_VIEW_RACKS_VIEW_H

#include "agent/view/view.h"

/* If the pool `v` is a rack, add "rack", "site" and "filling" to `pool`, its entry in the status
 * document. */
void racks_view_add(const struct pool_view *v, json_t *pool);
/* Print a table with one line for each pool that is a rack. Prints nothing if there is none. */
void racks_view_print(const json_t *pools);

#endif

/* racks_view.h - the racks among the pools of a report, side by side.
 *
 * Threads:   one.
 * Ownership: documents are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_RACKS_VIEW_H
#define TWINRING_AGENT_VIEW_RACKS_VIEW_H

#include "agent/view/view.h"

/* Gives the pool's document "rack", "site" and "filling", if the pool is a rack. */
void racks_view_add(const struct pool_view *v, json_t *pool);
/* A table with a line for each rack; nothing if no pool is one. */
void racks_view_print(const json_t *pools);

#endif

/* last_good_spec.h - finds the last good spec of a pool. If the spec in the tree is deleted, or is
 * refused by the coordinator, the last good spec stays in force.
 *
 * The spec is first looked up in the pool's history. But the history has only the specs that
 * twinringctl has written or replaced. A spec is missing there if somebody wrote it into the tree
 * by hand, and later overwrote it by hand too. In that case the spec is reconstructed from the
 * options and servers that are in force.
 *
 * Threads:   one; calls block.
 * Ownership: the result is a new reference.
 * Errors:    if the spec cannot be read, the result is NULL.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_LAST_GOOD_SPEC_H
#define TWINRING_AGENT_CTL_SPEC_LAST_GOOD_SPEC_H

#include "agent/view/view.h"

/* Returns the spec as an entry in the format of history_read(). Returns NULL if the spec in the
 * tree is valid, or if the last good one cannot be found. `v` must have been read with its spec,
 * state and status.
 *
 * A reconstructed entry has a null "time". If its servers came from DNS, the DNS name cannot be
 * reconstructed, and the entry has the member "lacks_dns". */
json_t *last_good_spec(struct store_client *c, const struct pool_view *v, const json_t *history);

#endif

/* last_good_spec.h - the spec that stays in force while the one in the tree is refused or deleted.
 *
 * The history has only specs that twinringctl wrote or replaced. A spec that was written by hand,
 * and then overwritten by hand, is reconstructed from the options and the servers in force.
 *
 * Threads:   one; calls block.
 * Ownership: the result is a new reference.
 * Errors:    a spec that cannot be read is not known.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_LAST_GOOD_SPEC_H
#define TWINRING_AGENT_CTL_SPEC_LAST_GOOD_SPEC_H

#include "agent/view/view.h"

/* Returns an entry in the format of history_read(). A reconstructed entry has a null "time". It
 * also has "lacks_dns" if its servers came from DNS, because the tree does not keep the DNS name.
 * NULL: the spec in the tree is valid, or the spec in force is not known. `v` must have spec, state
 * and status. */
json_t *last_good_spec(struct store_client *c, const struct pool_view *v, const json_t *history);

#endif

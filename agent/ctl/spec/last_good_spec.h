/* last_good_spec.h - the spec that stays in force while the one in the tree is refused or deleted.
 *
 * The history has only specs that twinringctl wrote or replaced. One that was written by hand, and
 * then overwritten by hand, is reconstructed from the options and the servers in force.
 *
 * Threads:   one; calls block.
 * Ownership: the result is a new reference.
 * Errors:    a spec that cannot be read is not known.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_LAST_GOOD_SPEC_H
#define TWINRING_AGENT_CTL_SPEC_LAST_GOOD_SPEC_H

#include "agent/view/view.h"

/* An entry as history_read() gives them. One that was reconstructed has a null "time"; it has
 * "lacks_dns" if its servers came from DNS, whose name the tree does not keep. NULL: the spec in
 * the tree is good, or the one in force is not known. `v` has spec, state and status. */
json_t *last_good_spec(struct store_client *c, const struct pool_view *v, const json_t *history);

#endif

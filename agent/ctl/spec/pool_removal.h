/* pool_removal.h - deletes a pool's nodes, and leaves its tombstone (spec_change.h).
 *
 * Threads:   one; calls block.
 * Ownership: the view stays the caller's. It is read again, and keeps its parsed spec.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_POOL_REMOVAL_H
#define TWINRING_AGENT_CTL_SPEC_POOL_REMOVAL_H

#include "agent/ctl/ctl.h"

/* CTL_CONFLICT: keys have just begun to move, and `lose` is false. The pool then stays. */
enum ctl_exit pool_removal_run(struct ctl *c, struct pool_view *v, bool lose);

#endif

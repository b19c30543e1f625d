/* added_options.h - the options that twinringctl writes into the spec of a new pool.
 *
 * The options' own defaults cannot change, because stored and imported pools rely on them.
 *
 * Threads:   one; calls block.
 * Ownership: `text` is a spec, which is edited in place. All else is borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_ADDED_OPTIONS_H
#define TWINRING_AGENT_CTL_SPEC_ADDED_OPTIONS_H

#include "agent/ctl/ctl.h"
#include "agent/view/view.h"

/* Add the options that `text` does not set. `p`: the parsed text. `now`: the pool in the tree,
 * which may have no spec yet. */
enum ctl_exit added_options_write(struct ctl *c, const struct pool_view *now,
				  const struct pool_spec *p, struct scratch *text);
/* Call it when `text` replaces the whole spec of the pool `now`. It carries over the timeout that
 * added_options_write() once added. */
enum ctl_exit added_options_keep_timeout(const struct pool_view *now, struct scratch *text);

#endif

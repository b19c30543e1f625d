/* added_options.h - the options that twinringctl writes into the spec of a new pool.
 *
 * For some options, the built-in default is not the best value for a new pool. The defaults cannot
 * change, because existing and imported pools rely on them. So twinringctl writes the better values
 * into the spec.
 *
 * Threads:   one; calls block.
 * Ownership: `text` is a spec, which is edited in place. All else is borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_ADDED_OPTIONS_H
#define TWINRING_AGENT_CTL_SPEC_ADDED_OPTIONS_H

#include "agent/ctl/ctl.h"
#include "agent/view/view.h"

/* Add the options to the spec `text`, except those that it already sets. `p` is the parsed form of
 * `text`. `now` is the pool as it is in the tree, and may have no spec yet. */
enum ctl_exit added_options_write(struct ctl *c, const struct pool_view *now,
				  const struct pool_spec *p, struct scratch *text);
/* Call this when `text` replaces the whole spec of the pool `now`. It copies the old spec's timeout
 * to `text`, unless `text` sets its own. A timeout is copied only if it has a value that
 * twinringctl would have added. */
enum ctl_exit added_options_keep_timeout(const struct pool_view *now, struct scratch *text);

#endif

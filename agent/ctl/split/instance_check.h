/* instance_check.h - asks the source's primary and the new instances whether a split can succeed.
 * It changes nothing. The coordinator repeats the checks, and waits until they pass.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    the first obstacle is printed on stderr, and CTL_REFUSED is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPLIT_INSTANCE_CHECK_H
#define TWINRING_AGENT_CTL_SPLIT_INSTANCE_CHECK_H

#include "agent/ctl/ctl.h"

enum ctl_exit instances_check(struct ctl *c, const struct pool_view *source,
			      const struct spec *target);

#endif

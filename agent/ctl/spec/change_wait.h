/* change_wait.h - --wait: follow a change of a pool until it is done.
 *
 * The wait ends when the change is done, or when it cannot be done without an operator: the spec is
 * refused or gone, the state is broken, or no agent has coordinated for a minute. Until then it
 * prints every few seconds what it waits for. With --json that goes to stderr.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_CHANGE_WAIT_H
#define TWINRING_AGENT_CTL_SPEC_CHANGE_WAIT_H

#include "agent/ctl/ctl.h"

/* Wait until the pool's spec with this modification id, or a later one, is in force and no key
 * moves any more. Returns CTL_FAILED if the change is aborted, and after Ctrl-C. Ctrl-C does not
 * stop the change. `is_quiet`: print nothing on stdout. */
enum ctl_exit change_wait(struct ctl *c, const char *pool, int64_t spec_version, bool is_quiet);
/* As change_wait(), for an edit of the replicas of `server`. It does not wait for a transition to
 * end. */
enum ctl_exit change_wait_replicas(struct ctl *c, const char *pool, int64_t spec_version,
				   const char *server);

#endif

/* change_wait.h - implements --wait: waits until a change of a pool's spec is done.
 *
 * The wait also ends if the change cannot finish without an operator. That is so if the spec is
 * refused or deleted, if the pool's state in the tree is invalid, or if there has been no
 * coordinator for a minute.
 *
 * Every few seconds, the command prints what it is waiting for. With --json those lines go to
 * stderr.
 *
 * Threads:   one; calls block.
 * Ownership: nothing is kept.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_CHANGE_WAIT_H
#define TWINRING_AGENT_CTL_SPEC_CHANGE_WAIT_H

#include "agent/ctl/ctl.h"

/* Wait until the spec with `spec_version`, or a later one, is in force, and all keys have moved.
 * `spec_version` is the modification id of the spec's node in the tree. Returns CTL_FAILED if the
 * change is aborted, or after Ctrl-C. Ctrl-C ends only the wait, not the change. With `is_quiet`,
 * nothing is printed on stdout. */
enum ctl_exit change_wait(struct ctl *c, const char *pool, int64_t spec_version, bool is_quiet);
/* As change_wait(), for an edit of the replicas of `server`. It does not wait for a transition to
 * end. */
enum ctl_exit change_wait_replicas(struct ctl *c, const char *pool, int64_t spec_version,
				   const char *server);

/* As change_wait(), and then until the pool's split has ended, or needs an operator. */
enum ctl_exit change_wait_split(struct ctl *c, const char *pool, int64_t spec_version);

#endif

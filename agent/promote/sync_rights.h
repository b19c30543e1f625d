/* sync_rights.h - revokes the right to send SYNC and PSYNC from a primary's ACL users, and later
 * restores that right.
 *
 * WAIT counts any replica, even one that the coordinator does not know and would never promote. So
 * only the coordinator's own replicas may replicate from a primary. Those replicas log in with ACL
 * users that the coordinator has created. All other users lose SYNC and PSYNC.
 *
 * For each user that loses these rights, the coordinator creates a "marker" on the same Redis. A
 * marker is a disabled ACL user whose name encodes the former rights. A later coordinator can
 * restore the rights from the marker. And if the reduced rights are saved to an ACL file, the
 * marker is saved with them.
 *
 * The pool's own user, with which Twinring logs in, needs no marker. That user always gets both
 * rights back, because backup tools often log in as that user.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns the batch.
 * Errors:    if `user_rules` is not a reply to ACL LIST, only the pool's user changes.
 */
#ifndef TWINRING_AGENT_PROMOTE_SYNC_RIGHTS_H
#define TWINRING_AGENT_PROMOTE_SYNC_RIGHTS_H

#include "agent/promote/command_batch.h"

/* Both functions append commands to `out`. `user_rules` is the Redis's reply to ACL LIST, and
 * `own_user` is the pool's user. */
void sync_rights_take(struct slice user_rules, const char *own_user, struct batch *out);
void sync_rights_give_back(struct slice user_rules, const char *own_user, struct batch *out);

#endif

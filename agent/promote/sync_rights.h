/* sync_rights.h - take SYNC and PSYNC from the users of a primary, and give them back.
 *
 * WAIT counts any replica, so only the coordinator's users may replicate from a primary. The rights
 * that a user had are recorded on that Redis, in the name of a disabled marker user. So another
 * coordinator can give them back, and an ACL file that saves the reduced rights also saves the
 * marker. The pool's own user always gets both rights back, because backups use it unless they have
 * a user of their own.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns the batch.
 * Errors:    if `user_rules` is not a reply to ACL LIST, only the pool's user changes.
 */
#ifndef TWINRING_AGENT_PROMOTE_SYNC_RIGHTS_H
#define TWINRING_AGENT_PROMOTE_SYNC_RIGHTS_H

#include "agent/promote/command_batch.h"

/* Both append commands. `user_rules`: the instance's reply to ACL LIST. */
void sync_rights_take(struct slice user_rules, const char *own_user, struct batch *out);
void sync_rights_give_back(struct slice user_rules, const char *own_user, struct batch *out);

#endif

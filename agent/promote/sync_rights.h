/* sync_rights.h - take SYNC and PSYNC from the users of a primary, and give them back.
 *
 * WAIT counts any replica, so only the coordinator's users may replicate from a primary. What a
 * user had is recorded at that Redis, in the name of a user that is switched off. So another
 * coordinator can give it back, and a file that saves the loss also saves that record. The pool's
 * own user always gets both rights back: it takes the backups unless there is another one.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns the batch.
 * Errors:    if `user_rules` is no reply to ACL LIST, only the pool's user changes.
 */
#ifndef TWINRING_AGENT_PROMOTE_SYNC_RIGHTS_H
#define TWINRING_AGENT_PROMOTE_SYNC_RIGHTS_H

#include "agent/promote/command_batch.h"

/* Both append commands. `user_rules`: the instance's reply to ACL LIST. */
void sync_rights_take(struct slice user_rules, const char *own_user, struct batch *out);
void sync_rights_give_back(struct slice user_rules, const char *own_user, struct batch *out);

#endif

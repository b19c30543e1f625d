/* rights.h - checks whether a Redis allows the commands that Twinring sends to a primary.
 *
 * The check uses ACL DRYRUN, which does not run the commands. So the check also works on a Redis
 * that is paused or read-only. Redis 6.2 does not have ACL DRYRUN.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns all.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_RIGHTS_H
#define TWINRING_AGENT_PROMOTE_RIGHTS_H

#include "agent/promote/step_commands.h"

/* Append one ACL DRYRUN for each needed command. */
void rights_ask(const char *user, struct batch *out);
/* Reads the reply to ACL DRYRUN number `row`. If the Redis forbids or does not know that command,
 * adds the command's name to the list `denied`. Returns false if ACL DRYRUN itself has failed, so
 * that nothing is known. */
bool rights_read(uint32_t row, struct slice reply, char denied[INSTANCE_WHY_SIZE]);

#endif

/* rights.h - whether an instance allows the commands that a primary needs. ACL DRYRUN tells that
 * without running them, so an instance that is paused or read-only can be asked too. Redis 6.2 does
 * not have it.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the caller owns all.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_PROMOTE_RIGHTS_H
#define TWINRING_AGENT_PROMOTE_RIGHTS_H

#include "agent/promote/orders.h"

/* Append one ACL DRYRUN for each needed command. */
void rights_ask(const char *user, struct batch *out);
/* Reads the reply to ACL DRYRUN number `row`. If the instance forbids or does not know that
 * command, adds its name to the list `denied`. False: ACL DRYRUN itself has failed, so nothing is
 * known. */
bool rights_read(uint32_t row, struct slice reply, char denied[COPY_WHY_SIZE]);

#endif

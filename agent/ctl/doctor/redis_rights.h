/* redis_rights.h - finds out with ACL DRYRUN which features the pool's user cannot use.
 *
 * Threads:   one.
 * Ownership: the visit must last until its connection is freed.
 * Errors:    go into the visit's sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_REDIS_RIGHTS_H
#define TWINRING_AGENT_CTL_DOCTOR_REDIS_RIGHTS_H

#include "agent/ctl/doctor/visit.h"

/* Calls `then` when the sample has the result, or when the server has refused ACL DRYRUN. */
void redis_rights_ask(struct sample_visit *v, void (*then)(struct sample_visit *v));

#endif

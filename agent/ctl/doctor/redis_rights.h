/* redis_rights.h - uses ACL DRYRUN to find the features of Twinring for which the pool's Redis user
 * lacks permissions. The results go into v->sample.
 *
 * Threads:   one.
 * Ownership: the `struct sample_visit` must last until its connection is freed.
 * Errors:    are stored in v->sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_REDIS_RIGHTS_H
#define TWINRING_AGENT_CTL_DOCTOR_REDIS_RIGHTS_H

#include "agent/ctl/doctor/visit.h"

/* Calls the callback `then` when the sample has the result, or when the server has refused ACL
 * DRYRUN. */
void redis_rights_ask(struct sample_visit *v, void (*then)(struct sample_visit *v));

#endif

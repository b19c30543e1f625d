/* redis_sample.h - asks a Redis for its settings and the first keys of a SCAN.
 *
 * It sends only INFO, HELLO, DBSIZE, SCAN and ACL DRYRUN. None reads a value or touches the LRU.
 *
 * Threads:   one.
 * Ownership: the visit must last until its connection is freed.
 * Errors:    go into the visit's sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_REDIS_SAMPLE_H
#define TWINRING_AGENT_CTL_DOCTOR_REDIS_SAMPLE_H

#include "agent/ctl/doctor/visit.h"

/* Send the first requests. v->state changes when the last reply has arrived. */
void redis_sample_ask(struct sample_visit *v);

#endif

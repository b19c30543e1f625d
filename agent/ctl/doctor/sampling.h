/* sampling.h - takes the samples of many servers at the same time, and shows the progress.
 *
 * Threads:   one; the call blocks.
 * Ownership: the samples are the caller's.
 * Errors:    go into each sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_SAMPLING_H
#define TWINRING_AGENT_CTL_DOCTOR_SAMPLING_H

#include "agent/ctl/doctor/sample.h"

/* Skips the samples that have already failed. No server gets a second attempt, so a silent one
 * costs `timeout_ms` once. The wait for a memcached whose crawler is busy has the same limit. */
void sampling_run(struct server_sample *samples, uint32_t count, uint32_t timeout_ms);

#endif

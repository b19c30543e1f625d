/* sampling.h - takes the samples of many servers at the same time, and shows the progress.
 *
 * Threads:   one; the call blocks.
 * Ownership: the samples are the caller's.
 * Errors:    go into each sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_SAMPLING_H
#define TWINRING_AGENT_CTL_DOCTOR_SAMPLING_H

#include "agent/ctl/doctor/sample.h"

/* Passes over the samples that have failed already. No server gets a second attempt, so a silent
 * one costs `timeout_ms` once. A server with a busy crawler is waited for just as long. */
void sampling_run(struct server_sample *samples, uint32_t count, uint32_t timeout_ms);

#endif

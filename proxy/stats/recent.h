/* recent.h - the latency of a server or pool in the last minute.
 *
 * Time passes in steps of 2 s. In the percentiles, each step that had replies has the same weight,
 * however many replies it had. This matters when a server becomes slow: its clients wait for their
 * replies and send few requests, so there are few slow replies. If each reply had the same weight,
 * the slow replies would vanish among the many earlier quick ones.
 *
 * Threads:   main only.
 * Ownership: a struct stats_server or stats_pool owns its struct recent, a single block that is
 *            allocated at the first reply. The functions that read it accept NULL.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_STATS_RECENT_H
#define TWINRING_PROXY_STATS_RECENT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/metric.h"

struct recent;

struct recent_figures {
	/* There were replies in the last minute; if not, the other fields are 0. */
	bool has_replies;
	uint32_t p50_us, p99_us;
	uint64_t replied_us; /* the end of the latest step that had replies */
	uint32_t mean_us;    /* the mean latency in that step */
};

/* End a step. `all` is the histogram of all replies since the process started, or NULL if there is
 * no new reply. `now_us` is monotonic. */
void recent_step(struct recent **r, const struct hist *all, uint64_t now_us);
/* Returns the `sum_us` of the histogram that recent_step() last got. If the current sum is the
 * same, there are no new replies, and the caller need not build a histogram. */
uint64_t recent_sum_us(const struct recent *r);
struct recent_figures recent_figures(const struct recent *r);

#endif

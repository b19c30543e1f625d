/* recent.h - the latency of a server or pool in the last minute.
 *
 * Each step of 2 s with replies has the same weight, however many replies it had. The reason: a
 * slow server answers few requests, because its clients wait. If each reply had the same weight,
 * the slow replies would vanish among the many quick ones before them.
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
	bool has_replies; /* in the last minute; without them all else is 0 */
	uint32_t p50_us, p99_us;
	uint64_t replied_us; /* the end of the latest step with replies ... */
	uint32_t mean_us;    /* ... and the mean of that step */
};

/* End a step. `all` has the replies since the start, or is NULL if there is no new reply. `now_us`
 * is monotonic. */
void recent_step(struct recent **r, const struct hist *all, uint64_t now_us);
/* The hist.sum_us of the last step, to see cheaply whether there are new replies. */
uint64_t recent_sum_us(const struct recent *r);
struct recent_figures recent_figures(const struct recent *r);

#endif

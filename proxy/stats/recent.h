/* recent.h - the latency of a server or pool in the last minute.
 *
 * Each step of 2 s with replies weighs the same, however many replies it had. A slow server answers
 * few requests, as its clients wait. By their number they would vanish among the quick ones before.
 *
 * Threads:   main only.
 * Ownership: a struct stats_server or stats_pool owns its struct recent, a single block that begins
 *            with its first reply. The readers take NULL.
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

/* End a step. `all` has the replies since the start; NULL: there is no new one. `now_us` is
 * monotonic. */
void recent_step(struct recent **r, const struct hist *all, uint64_t now_us);
/* The hist.sum_us of the last step, to see cheaply whether there are new replies. */
uint64_t recent_sum_us(const struct recent *r);
struct recent_figures recent_figures(const struct recent *r);

#endif

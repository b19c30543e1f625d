#include "proxy/stats/user_stats.h"

#include <stdlib.h>

#include "common/base/clock.h"

enum { SECOND_US = 1000000 };

const struct metric_info stats_user_metrics[USER_METRIC_MAX] = {
	[USER_requests] = { "requests", METRIC_COUNTER, "requests of the user's connections" },
	[USER_errors] = { "errors", METRIC_COUNTER,
			  "requests that got an error, including the user's own mistakes" },
	[USER_request_bytes] = { "request_bytes", METRIC_COUNTER, "bytes of the requests" },
	[USER_response_bytes] = { "response_bytes", METRIC_COUNTER,
				  "bytes written to the user's connections" },
	[USER_delays] = { "delays", METRIC_COUNTER,
			  "times that a connection had to wait for the user's `rate`" },
};

struct stats_user *stats_user_get(struct stats_pool *pool, const char *name)
{
	struct stats_user *u = NULL;
	HASH_FIND_STR(pool->users, name, u);
	if (u == NULL) {
		u = stats_alloc(1, sizeof(*u) + pool->workers * sizeof(u->slots[0]));
		u->name = xstrdup(name);
		u->pool = pool;
		u->samples[0].at_us = clock_now_us();
		HASH_ADD_KEYPTR(hh, pool->users, u->name, strlen(u->name), u);
	}
	u->refs++;
	return u;
}

void stats_user_unref(struct stats_user *u)
{
	if (--u->refs > 0) return;
	HASH_DEL(u->pool->users, u);
	free(u->name);
	free(u);
}

uint64_t stats_user_sum(const struct stats_user *u, enum user_metric m)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < u->pool->workers; w++) sum += metric_get(&u->slots[w].m[m]);
	return sum;
}

void stats_users_step(struct stats_pool *pool, uint64_t now_us)
{
	for (struct stats_user *u = pool->users; u != NULL; u = u->hh.next) {
		if (now_us / COMMAND_NOTE_US == u->samples[0].at_us / COMMAND_NOTE_US) continue;
		memmove(u->samples + 1, u->samples, sizeof(u->samples) - sizeof(u->samples[0]));
		u->samples[0].at_us = now_us;
		for (int m = 0; m < USER_METRIC_MAX; m++) u->samples[0].m[m] = stats_user_sum(u, m);
	}
}

double stats_user_per_s(const struct stats_user *u, enum user_metric m, uint64_t now_us)
{
	const struct user_sample *oldest = &u->samples[COMMAND_NOTES - 1];
	while (oldest > u->samples && oldest->at_us == 0) oldest--;
	const uint64_t us = now_us > oldest->at_us + SECOND_US ? now_us - oldest->at_us : SECOND_US;
	return (double)(stats_user_sum(u, m) - oldest->m[m]) * SECOND_US / (double)us;
}

#include "proxy/stats/command_times.h"

#include <stdlib.h>

#include "common/proto/redis/resp_commands.h"

/* A sample: the counters at one moment. */
struct command_sample {
	uint64_t at_us, slow_requests;
	uint32_t count;
	struct command_time list[]; /* only the commands that were used, sorted by id */
};

/* The proxy runs a transaction as one of two internal commands. Workers count the time under that
 * internal command, but count the call under EXEC. This function moves the time to EXEC too. */
static void give_time_to_exec(struct command_time *all)
{
	all[RESP_EXEC].time_us +=
	    all[RESP_TRANSACTION].time_us + all[RESP_TRANSACTION_PARTS].time_us;
	all[RESP_TRANSACTION].time_us = all[RESP_TRANSACTION_PARTS].time_us = 0;
}

/* Returns an array with op_count entries, which the caller frees. */
static struct command_time *read_counters(const struct stats_pool *pool)
{
	struct command_time *all = xcalloc(pool->codec->op_count, sizeof(*all));
	for (uint32_t id = 0; id < pool->codec->op_count; id++) {
		all[id] = (struct command_time){ .id = id, .calls = stats_pool_commands(pool, id) };
		for (uint32_t w = 0; w < pool->workers; w++)
			all[id].time_us += metric_get(&pool->slots[w].command_us[id]);
	}
	if (pool->codec->protocol == PROTOCOL_REDIS) give_time_to_exec(all);
	return all;
}

/* Move the commands that were used to the front. Returns their number. */
static uint32_t keep_used(struct command_time *all, uint32_t count)
{
	uint32_t used = 0;
	for (uint32_t id = 0; id < count; id++)
		if (all[id].calls > 0 || all[id].time_us > 0) all[used++] = all[id];
	return used;
}

static struct command_sample *sample_new(const struct stats_pool *pool, uint64_t now_us)
{
	const bool is_used = stats_pool_sum(pool, POOL_client_requests) > 0;
	struct command_time *all = is_used ? read_counters(pool) : NULL;
	const uint32_t count = is_used ? keep_used(all, pool->codec->op_count) : 0;
	struct command_sample *sample =
	    xcalloc(1, sizeof(*sample) + count * sizeof(sample->list[0]));
	sample->at_us = now_us;
	sample->slow_requests = stats_pool_sum(pool, POOL_slow_requests);
	sample->count = count;
	for (uint32_t i = 0; i < count; i++) sample->list[i] = all[i];
	free(all);
	return sample;
}

void command_times_step(struct stats_pool *pool, uint64_t now_us, uint64_t step_us)
{
	struct command_sample **samples = pool->command_notes;
	if (samples[0] == NULL) { /* the pool is new, so its counters began at 0 */
		samples[0] = xcalloc(1, sizeof(*samples[0]));
		samples[0]->at_us = now_us - step_us;
	}
	if (now_us / COMMAND_NOTE_US == samples[0]->at_us / COMMAND_NOTE_US) return;
	free(samples[COMMAND_NOTES - 1]);
	for (uint32_t i = COMMAND_NOTES - 1; i > 0; i--) samples[i] = samples[i - 1];
	samples[0] = sample_new(pool, now_us);
}

struct command_minute command_times_read(const struct stats_pool *pool, uint64_t now_us)
{
	struct command_minute out = { .seconds = 1,
				      .slow_requests = stats_pool_sum(pool, POOL_slow_requests),
				      .list = read_counters(pool) };
	const struct command_sample *oldest = NULL;
	for (uint32_t i = 0; i < COMMAND_NOTES && pool->command_notes[i] != NULL; i++)
		oldest = pool->command_notes[i];
	if (oldest != NULL) {
		if (now_us > oldest->at_us + 1000000)
			out.seconds = (double)(now_us - oldest->at_us) / 1e6;
		out.slow_requests -= oldest->slow_requests;
		for (uint32_t i = 0; i < oldest->count; i++) {
			out.list[oldest->list[i].id].calls -= oldest->list[i].calls;
			out.list[oldest->list[i].id].time_us -= oldest->list[i].time_us;
		}
	}
	out.count = keep_used(out.list, pool->codec->op_count);
	return out;
}

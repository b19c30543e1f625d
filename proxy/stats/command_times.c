#include "proxy/stats/command_times.h"

#include <stdlib.h>

#include "common/proto/redis/resp_commands.h"

enum { NOTE_US = 10000000 };

/* A sample: the counters at one moment. */
struct command_note {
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

static struct command_note *note_new(const struct stats_pool *pool, uint64_t now_us)
{
	const bool is_used = stats_pool_sum(pool, POOL_client_requests) > 0;
	struct command_time *all = is_used ? read_counters(pool) : NULL;
	const uint32_t count = is_used ? keep_used(all, pool->codec->op_count) : 0;
	struct command_note *note = xcalloc(1, sizeof(*note) + count * sizeof(note->list[0]));
	note->at_us = now_us;
	note->slow_requests = stats_pool_sum(pool, POOL_slow_requests);
	note->count = count;
	for (uint32_t i = 0; i < count; i++) note->list[i] = all[i];
	free(all);
	return note;
}

void command_times_step(struct stats_pool *pool, uint64_t now_us, uint64_t step_us)
{
	struct command_note **notes = pool->command_notes;
	if (notes[0] == NULL) { /* the pool is new, so its counters began at 0 */
		notes[0] = xcalloc(1, sizeof(*notes[0]));
		notes[0]->at_us = now_us - step_us;
	}
	if (now_us / NOTE_US == notes[0]->at_us / NOTE_US) return;
	free(notes[COMMAND_NOTES - 1]);
	for (uint32_t i = COMMAND_NOTES - 1; i > 0; i--) notes[i] = notes[i - 1];
	notes[0] = note_new(pool, now_us);
}

struct command_minute command_times_read(const struct stats_pool *pool, uint64_t now_us)
{
	struct command_minute out = { .seconds = 1,
				      .slow_requests = stats_pool_sum(pool, POOL_slow_requests),
				      .list = read_counters(pool) };
	const struct command_note *oldest = NULL;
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

#include "proxy/redis/command_stats.h"

#include <stdlib.h>

#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/stats/error_counts.h"
#include "proxy/stats/since_reset.h"

typedef unsigned long long ull;

/* A few commands have two rows in the proxy's command table. For example, XREAD has a second row
 * for XREAD with BLOCK. Returns the id of the second row, or `id` if there is none. */
static uint32_t other_row(uint32_t id)
{
	switch (id) {
	case RESP_XREAD: return RESP_XREAD_BLOCK;
	case RESP_XREADGROUP: return RESP_XREADGROUP_BLOCK;
	case RESP_EXEC: return RESP_TRANSACTION;
	default: return id;
	}
}

static void put_command(const struct stats_pool *pool, uint32_t id, struct scratch *out)
{
	const struct op_info *info = &resp_command_at(id)->op;
	uint64_t calls = since_reset_commands(pool, id), failed = error_counts_of_command(pool, id);
	if (other_row(id) != id) {
		calls += since_reset_commands(pool, other_row(id));
		failed += error_counts_of_command(pool, other_row(id));
	}
	if (id == RESP_EXEC) failed += error_counts_of_command(pool, RESP_TRANSACTION_PARTS);
	if (calls == 0) return;
	const bool is_refused = info->route == OP_REFUSED;
	scratch_printf(out,
		       "cmdstat_%s:calls=%llu,usec=0,usec_per_call=0.00,rejected_calls=%llu,"
		       "failed_calls=%llu\r\n",
		       info->name, (ull)(is_refused ? 0 : calls), (ull)(is_refused ? calls : 0),
		       (ull)(is_refused ? 0 : failed));
}

void command_stats_put(const struct stats_pool *pool, struct scratch *out)
{
	/* The rows from RESP_NOT_KNOWN on are internal, and have no name in Redis. */
	for (uint32_t id = 0; id < RESP_NOT_KNOWN; id++) put_command(pool, id, out);
}

/* Returns the servers' mean time per call of one command. `name` is the command's field in INFO,
 * such as "cmdstat_get". */
static double mean_us(struct slice name, struct slice servers)
{
	const struct slice value = redis_info_field(servers, name);
	const uint64_t calls = redis_info_part(value, "calls");
	return calls > 0 ? (double)redis_info_part(value, "usec") / (double)calls : 0;
}

void command_stats_put_timed(struct slice own, struct slice servers, struct scratch *out)
{
	const struct slice behind = SLICE(",rejected_calls=");
	for (struct info_line line; redis_info_next(&own, &line);) {
		const char *tail = memmem(line.value.p, line.value.n, behind.p, behind.n);
		if (!tail) continue;
		const uint64_t calls = redis_info_part(line.value, "calls");
		const double us = mean_us(line.name, servers);
		scratch_puts(out, line.name);
		scratch_printf(out, ":calls=%llu,usec=%.0f,usec_per_call=%.2f%.*s\r\n", (ull)calls,
			       us * (double)calls, us, (int)(line.value.p + line.value.n - tail),
			       tail);
	}
}

void command_stats_put_errors(const struct stats_pool *pool, struct scratch *out)
{
	struct error_code_count *codes = xcalloc(ERROR_CODES_MAX, sizeof(*codes));
	const uint32_t count = error_counts_by_code(pool, codes);
	for (uint32_t i = 0; i < count; i++)
		scratch_printf(out, "errorstat_%s:count=%llu\r\n", codes[i].code,
			       (ull)codes[i].count);
	free(codes);
}

uint64_t command_stats_error_total(const struct stats_pool *pool)
{
	uint64_t sum = 0;
	for (uint32_t id = 0; id < RESP_COUNT; id++) sum += error_counts_of_command(pool, id);
	return sum;
}

/* turn_budget.h - limits how many bytes the cache gives one client in one loop iteration.
 *
 * Replies from a server arrive gradually, so the client can read them as they come. Without a
 * limit, the cache would produce the replies for a whole pipeline at once, which could take a lot
 * of memory. So once a client has reached the limit, its further reads go to the server.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_CACHE_TURN_BUDGET_H
#define TWINRING_PROXY_CACHE_TURN_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TURN_BUDGET_BYTES = 1 << 20, TURN_BUDGETS = 128 };

/* Clients whose ids are equal modulo TURN_BUDGETS share a budget. Zero it to start. */
struct turn_budgets {
	struct {
		uint64_t turn_us;
		size_t bytes;
	} by_client[TURN_BUDGETS];
};

/* Charges `bytes` to the client's budget for the loop iteration that began at `turn_us`. Returns
 * false if the budget was already used up. */
static inline bool turn_budget_take(struct turn_budgets *all, uint32_t client, uint64_t turn_us,
				    size_t bytes)
{
	const uint32_t i = client % TURN_BUDGETS;
	const size_t before = all->by_client[i].turn_us == turn_us ? all->by_client[i].bytes : 0;
	all->by_client[i].turn_us = turn_us;
	all->by_client[i].bytes = before + bytes;
	return before < TURN_BUDGET_BYTES;
}

#endif

#include "agent/ctl/spec/tokens.h"

#include <stdlib.h>

#include "common/base/memory.h"

static int token_cmp(const void *a, const void *b)
{
	const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static uint32_t widest_middle(uint32_t *tokens, uint32_t count)
{
	qsort(tokens, count, sizeof(*tokens), token_cmp);
	/* The range of the lowest token wraps around: it begins after the highest token. */
	uint32_t start = tokens[count - 1];
	uint64_t widest = (1ULL << 32) - start + tokens[0];
	for (uint32_t i = 1; i < count; i++) {
		if (tokens[i] - tokens[i - 1] <= widest) continue;
		start = tokens[i - 1];
		widest = tokens[i] - start;
	}
	return (uint32_t)(start + widest / 2);
}

uint32_t token_choose(const struct pool_spec *p, uint32_t before)
{
	uint32_t *tokens = xcalloc((size_t)p->server_count + before + 1, sizeof(*tokens));
	uint32_t count = 0, chosen = 0;
	for (; count < p->server_count; count++) tokens[count] = p->servers[count].token.value;
	for (uint32_t i = 0; i <= before; i++, count++)
		tokens[count] = chosen = widest_middle(tokens, count);
	free(tokens);
	return chosen;
}

#include "common/model/pool/server_index.h"

#include <stdlib.h>

static int compare_name(const void *name, const void *server)
{
	return strcmp(name, (*(const struct server_spec *const *)server)->ring_name);
}

static int compare_servers(const void *a, const void *b)
{
	return compare_name((*(const struct server_spec *const *)a)->ring_name, b);
}

struct server_index server_index_of(struct arena *a, const struct pool_spec *pool)
{
	struct server_index index = { .count = pool != NULL ? pool->server_count : 0 };
	index.sorted = arena_alloc(a, index.count * sizeof(*index.sorted));
	for (uint32_t i = 0; i < index.count; i++) index.sorted[i] = &pool->servers[i];
	qsort(index.sorted, index.count, sizeof(*index.sorted), compare_servers);
	return index;
}

const struct server_spec *server_index_find(const struct server_index *index, const char *name)
{
	const struct server_spec **found =
	    bsearch(name, index->sorted, index->count, sizeof(*index->sorted), compare_name);
	return found != NULL ? *found : NULL;
}

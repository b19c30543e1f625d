#include "common/model/pool/server_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/ring/ring_names.h"

void server_set_add(struct server_set *set, const char *host, uint16_t port)
{
	const struct ring_server unnamed = { .host = host, .port = port };
	const size_t size = ring_server_name(&unnamed, NULL, 0) + 1;
	set->items = xreallocarray(set->items, set->count + 1, sizeof(*set->items));
	struct server_spec *s = &set->items[set->count++];
	*s = (struct server_spec){ .ring_name = xmalloc(size),
				   .endpoint = { .host = xstrdup(host), .port = port },
				   .weight = 1 };
	ring_server_name(&unnamed, s->ring_name, size);
}

void server_set_add_final_dot(struct server_set *set, uint32_t index, enum ring_kind kind)
{
	struct server_spec *s = &set->items[index];
	char *host = s->endpoint.host;
	const struct ring_server unnamed = { .host = host, .port = s->endpoint.port };
	const size_t size = ring_kind_server_name(kind, &unnamed, NULL, 0) + 1;
	s->name = xmalloc(size);
	ring_kind_server_name(kind, &unnamed, s->name, size);
	free(s->ring_name);
	s->ring_name = xstrdup(s->name);
	s->endpoint.host = xasprintf("%s.", host);
	free(host);
}

static int compare_names(const void *a, const void *b)
{
	const struct server_spec *x = a, *y = b;
	return strverscmp(x->ring_name, y->ring_name);
}

void server_set_sort(struct server_set *set)
{
	uint32_t kept = 0;
	if (set->count == 0) return;
	qsort(set->items, set->count, sizeof(*set->items), compare_names);
	for (uint32_t i = 0; i < set->count; i++) {
		if (kept > 0 && compare_names(&set->items[kept - 1], &set->items[i]) == 0)
			server_fini(&set->items[i]);
		else set->items[kept++] = set->items[i];
	}
	set->count = kept;
}

struct server_set server_set_of(const struct pool_spec *pool)
{
	return (struct server_set){ pool->servers, pool->server_count };
}

struct server_set server_set_copy(struct server_set set)
{
	const struct server_set copy = { xcalloc(set.count + 1, sizeof(*set.items)), set.count };
	for (uint32_t i = 0; i < set.count; i++) {
		copy.items[i] = set.items[i];
		settings_copy(&server_settings, &copy.items[i], &set.items[i]);
		copy.items[i].ring_name = xstrdup(set.items[i].ring_name);
	}
	return copy;
}

void server_set_give(struct server_set set, struct pool_spec *pool)
{
	struct server_set old = server_set_of(pool);
	const struct server_set copy = server_set_copy(set);
	pool->servers = copy.items;
	pool->server_count = copy.count;
	server_set_fini(&old);
}

bool server_set_equal(struct server_set a, struct server_set b)
{
	if (a.count != b.count) return false;
	for (uint32_t i = 0; i < a.count; i++)
		if (!server_spec_same(&a.items[i], &b.items[i])) return false;
	return true;
}

uint32_t server_set_count_missing(struct server_set set, struct server_set other)
{
	const struct pool_spec pool = { .servers = other.items, .server_count = other.count };
	uint32_t missing = 0;
	for (uint32_t i = 0; i < set.count; i++)
		missing += pool_spec_server(&pool, set.items[i].ring_name) == NULL;
	return missing;
}

void server_set_fini(struct server_set *set)
{
	for (uint32_t i = 0; i < set->count; i++) server_fini(&set->items[i]);
	free(set->items);
	*set = (struct server_set){ 0 };
}

#include "common/model/dns_pools.h"

#include <stdlib.h>

#include "common/base/memory.h"

/* clang-format off */
#define FIELD(name) .offset = offsetof(struct dns_pool, name)

static const struct setting dns_pool_items[] = {
	{ .key = "dns", .type = SETTING_READER },
	{ .key = "mode", .type = SETTING_READER },
	{ .key = "max_shrink_percent", .type = SETTING_U32, FIELD(max_shrink_percent), .max = 100,
	  .def = "50" },
};

const struct settings dns_pool_settings = {
	.title = "pool",
	.items = dns_pool_items, .count = sizeof(dns_pool_items) / sizeof(dns_pool_items[0]),
};
/* clang-format on */

static enum dns_pool_kind read_kind(const struct pool_spec *pool, const struct node *mode)
{
	bool is_cache = pool->protocol != PROTOCOL_REDIS;
	if (mode != NULL) is_cache = mode->kind == NODE_STRING && strcmp(mode->text, "cache") == 0;
	return is_cache ? DNS_POOL_IS_CACHE : DNS_POOL_MAY_BE_STORAGE;
}

static void read_one(struct dns_pool *d, const struct pool_spec *pool, const struct node *map,
		     struct report *r)
{
	*d = (struct dns_pool){ .index = map->index };
	settings_defaults(&dns_pool_settings, d, SETTING_NATIVE);
	NODE_FOREACH (child, map) {
		const struct setting *item = settings_find(&dns_pool_settings, child->key);
		if (item != NULL) setting_read(item, d, child, r);
	}
	dns_source_read(&d->source, pool, read_kind(pool, node_get(map, "mode")), map, r);
}

void dns_pools_read(struct dns_pools *out, const struct topology *t, const struct node *map,
		    struct report *r)
{
	if (t->pool_count == 0) return;
	NODE_FOREACH (pool, map) {
		if (pool->kind != NODE_MAP || node_get(pool, "dns") == NULL) continue;
		out->items = xreallocarray(out->items, out->count + 1, sizeof(*out->items));
		read_one(&out->items[out->count++], &t->pools[pool->index], pool, r);
	}
}

void dns_pools_add_json(const struct dns_pools *pools, const struct topology *t, json_t *map)
{
	for (uint32_t i = 0; i < pools->count; i++) {
		const struct dns_pool *d = &pools->items[i];
		json_t *pool = json_object_get(map, t->pools[d->index].name);
		json_object_del(pool, "servers");
		json_object_update_new(pool, settings_to_json(&dns_pool_settings, d));
		json_object_set_new(pool, "mode", json_string("cache"));
		json_object_set_new(pool, "dns", dns_source_to_json(&d->source));
	}
}

void dns_pools_fini(struct dns_pools *pools)
{
	for (uint32_t i = 0; i < pools->count; i++) dns_source_fini(&pools->items[i].source);
	free(pools->items);
	*pools = (struct dns_pools){ 0 };
}

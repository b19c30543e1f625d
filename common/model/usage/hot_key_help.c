#include "common/model/usage/hot_key_help.h"

#include <string.h>

#include "common/model/pool/advice.h"
#include "common/model/usage/figure.h"

static bool can_have_cache(const struct hot_read *hot)
{
	const struct pool_spec *p = hot->pool;
	if (hot->source == DIAGNOSIS_OF_DYNOMITE || p->reads == READS_CONFIRMED ||
	    p->distribution == RING_RANDOM || pool_is_single(p))
		return false;
	return p->protocol == PROTOCOL_REDIS || p->meta_commands == META_AUTO ||
	       p->meta_commands == META_ALLOWED;
}

static const char *cache_state(const struct hot_read *hot)
{
	const struct key_prefixes *prefixes = &hot->pool->local_cache.prefixes;
	if (hot->pool->local_cache.memory_bytes == 0) return "off";
	if (local_cache_covers(&hot->pool->local_cache, hot->key)) return "on";
	for (uint32_t i = 0; hot->is_truncated && i < prefixes->count; i++)
		if (slice_begins(prefixes->items[i], hot->key)) return "on";
	return "other_keys";
}

void hot_key_help_add_facts(const struct hot_read *hot, json_t *entry)
{
	if (!can_have_cache(hot)) return;
	const bool is_redis = hot->pool->protocol == PROTOCOL_REDIS;
	json_object_set_new(entry, "local_cache", json_string(cache_state(hot)));
	json_object_set_new(entry, "protocol", json_string(is_redis ? "redis" : "memcached"));
	json_object_set_new(entry, "is_in_tree", json_boolean(hot->source == DIAGNOSIS_IN_TREE));
}

json_t *hot_key_help(const json_t *entry)
{
	const char *state = figure_text_of(entry, "local_cache");
	const char *pool = figure_text_of(entry, "pool");
	const bool is_redis = strcmp(figure_text_of(entry, "protocol"), "redis") == 0;
	const char *caveat = is_redis ? "" : ". Values may then be as old as its `max_age_ms`";
	if (strcmp(state, "other_keys") == 0)
		return json_sprintf("to let proxies answer its reads, add it to `prefixes` of the "
				    "pool's `local_cache`%s",
				    caveat);
	if (strcmp(state, "off") != 0) return NULL;
	if (!json_is_true(json_object_get(entry, "is_in_tree")))
		return json_sprintf("to let the proxy answer its reads, give the pool "
				    "`local_cache: {}` in the proxy's file, and reload%s",
				    caveat);
	if (is_redis) return json_string(ADVISE(CACHE_HOT_KEYS, .pool = pool));
	return json_string(ADVISE(CACHE_STALE_VALUES, .pool = pool));
}

#include "agent/coordinate/pool/stopped_hosts.h"

#include <jansson.h>
#include <stdio.h>

/* Returns a new reference to the parsed node, or NULL if the node is missing or not read yet. */
static json_t *read_node(struct managed_pool *mp, const char *path)
{
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	return n->state == MIRROR_OK ? json_loadb(n->data.p, n->data.n, 0, NULL) : NULL;
}

static bool is_cache(struct managed_pool *mp)
{
	char path[STORE_PATH_MAX];
	const struct pool_state *s = &mp->state;
	if (!mp->body || s->replicas || s->labelled || pool_is_cluster(&mp->body->pools[0]))
		return false;
	if (s->transition) return !s->transition->rules.storage;
	if (mp->body->pools[0].protocol == PROTOCOL_MEMCACHED) return true;
	if (!s->policy[0]) return false;
	pool_path(path, mp->name, "policies/%s", s->policy);
	json_t *spec = read_node(mp, path);
	const char *mode = json_string_value(json_object_get(spec, "mode"));
	const bool says_cache = mode && strcmp(mode, "cache") == 0;
	json_decref(spec);
	return says_cache;
}

bool stopped_host_is_excused(struct managed_pool *mp, const char *agent)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	json_t *host = read_node(mp, path);
	const bool is_stopped = json_is_true(json_object_get(host, "stopped"));
	json_decref(host);
	/* A tree that was restored from a backup may have an outdated state of the pool. The
	 * coordinator then replaces that state with a newer one from an agent, and sets `put_back`.
	 * In that case keep waiting for the stopped host, because that host may have an even newer
	 * state. */
	return is_stopped && !mp->put_back && is_cache(mp);
}

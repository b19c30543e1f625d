#include "agent/follow/tree_copy.h"

#include <stdlib.h>

#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/ring_body.h"

static void cache_put_body(json_t *one, const char *key, const struct topology *body,
			   struct scratch *text)
{
	char hex[RING_HEX_CHARS + 1];
	if (body && ring_body_print(&body->pools[0], text, hex) == ERR_NONE)
		json_object_set_new(one, key, json_stringn(text->p, text->n));
}

static enum err cache_get_body(const json_t *one, const char *key, const char *hex,
			       const char *pool, struct topology **out, struct err_at *at)
{
	const json_t *text = json_object_get(one, key);
	struct slice body = { json_string_value(text), json_string_length(text) };
	return body.p ? ring_body_parse(body, hex, pool, out, at) : ERR_INVALID;
}

/* {P: {"state": TEXT, "mzxid": N, "ring": TEXT, "next": TEXT, "policy": TEXT}}: the texts as they
 * stand in the tree, so that they are checked by the same code. */
static json_t *cache_put_pools(const struct pool_list *l)
{
	struct scratch text = { 0 };
	json_t *all = json_object();
	for (uint32_t i = 0; i < l->count; i++) {
		const struct reader_pool *p = &l->at[i];
		json_t *one = json_object();
		json_object_set_new(one, "state", json_string(p->state_text));
		json_object_set_new(one, "mzxid", json_integer(p->mzxid));
		if (p->policy) json_object_set_new(one, "policy", json_string(p->policy));
		cache_put_body(one, "ring", p->body, &text);
		cache_put_body(one, "next", p->next, &text);
		json_object_set_new(all, p->name, one);
	}
	scratch_fini(&text);
	return all;
}

enum err cache_save(const char *path, const json_t *topology, const struct pool_list *pools,
		    const struct pool_list *removed, struct err_at *where_out)
{
	json_t *doc = json_object();
	json_object_set(doc, "version", json_object_get(topology, "version"));
	json_t *routes = json_object_get(topology, "routes");
	if (routes) json_object_set(doc, "routes", routes);
	json_object_set_new(doc, "pools", cache_put_pools(pools));
	json_object_set_new(doc, "removed", cache_put_pools(removed));
	char *body = json_text_take(doc, JSON_COMPACT); /* not sorted: routes have an order */
	enum err e = saved_write(path, slice_of(body), where_out);
	free(body);
	return e;
}

static char *cache_get_text(const json_t *one, const char *key)
{
	return xstrdup(json_string_value(json_object_get(one, key)));
}

static bool cache_load_pool(const char *name, const json_t *one, struct reader_pool *out)
{
	const json_t *state = json_object_get(one, "state");
	struct err_at at = { 0 };
	struct slice text = { json_string_value(state), json_string_length(state) };
	*out = (struct reader_pool){ .mzxid = json_integer_value(json_object_get(one, "mzxid")) };
	if (!text.p) return false;
	enum err e = pool_state_parse(text, &out->state, &at);
	if (e == ERR_NONE) e = cache_get_body(one, "ring", out->state.ring, name, &out->body, &at);
	if (e == ERR_NONE && out->state.transition)
		e = cache_get_body(one, "next", out->state.transition->next, name, &out->next, &at);
	if (e == ERR_NONE) {
		out->name = xstrdup(name);
		out->state_text = cache_get_text(one, "state");
		out->policy = cache_get_text(one, "policy");
		return true;
	}
	log_warn("cache: pool %s: %s: %s", name, at.where, at.why);
	reader_pool_fini(out);
	return false;
}

static void cached_tree_fini(struct cached_tree *t)
{
	pool_list_fini(&t->pools);
	pool_list_fini(&t->removed);
	json_decref(t->routes);
	*t = (struct cached_tree){ 0 };
}

static bool cache_load_pools(json_t *all, struct pool_list *out)
{
	json_t *one;
	const char *name;
	json_object_foreach (all, name, one) {
		struct reader_pool p;
		if (!cache_load_pool(name, one, &p)) return false;
		pool_list_add(out, p);
	}
	return true;
}

/* All pools in force or none: a part of a tree is another tree. */
static bool cache_parse(const json_t *doc, struct cached_tree *out)
{
	if (!cache_load_pools(json_object_get(doc, "pools"), &out->pools)) return false;
	cache_load_pools(json_object_get(doc, "removed"), &out->removed);
	out->version = (uint64_t)json_integer_value(json_object_get(doc, "version"));
	out->routes = json_incref(json_object_get(doc, "routes"));
	return out->pools.count > 0;
}

static bool cache_read(const char *path, enum saved_generation g, struct cached_tree *out)
{
	struct scratch body = { 0 };
	struct err_at at = { 0 };
	json_error_t ignored;
	*out = (struct cached_tree){ 0 };
	enum err e = saved_read(path, g, &body, &out->age_s, &at);
	if (e != ERR_NONE && e != ERR_UNKNOWN_NAME) log_warn("cache: %s: %s", at.where, at.why);
	json_t *doc = e == ERR_NONE ? json_loadb(body.p, body.n, 0, &ignored) : NULL;
	bool good = doc && cache_parse(doc, out);
	if (!good) cached_tree_fini(out);
	json_decref(doc);
	scratch_fini(&body);
	return good;
}

bool cache_load(const char *path, struct cached_tree *out)
{
	struct cached_tree old;
	bool good = cache_read(path, SAVED_NEWEST, out);
	bool older = cache_read(path, SAVED_BEFORE, &old);
	bool back = good && older && old.version > out->version &&
		    strcmp(old.pools.at[0].state.lineage, out->pools.at[0].state.lineage) == 0;
	if (back) log_warn("cache: %s: older than the one before", path);
	if (older && (!good || back)) {
		cached_tree_fini(out);
		*out = old;
	} else {
		cached_tree_fini(&old);
	}
	return good || older;
}

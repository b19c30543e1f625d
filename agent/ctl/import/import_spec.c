#include "agent/ctl/import/import_spec.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/spec/edit.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/config.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/gutter_check.h"
#include "common/model/pool/pool_text.h"
#include "common/model/routes/topology_routes.h"

struct import_file import_file_of(const struct config *config, struct slice text)
{
	return (struct import_file){ config->syntax, edit_document(text),
				     routes_find_uses(config->topology->routes) };
}

void import_file_fini(struct import_file *file)
{
	json_decref(file->doc);
	json_decref(file->uses);
}

/* The spec must be read back as the pool that it was made of, names in the ring and all. */
static bool import_is_faithful(const struct import *in, const struct pool_spec *pool)
{
	struct spec *spec;
	struct config_issues issues;
	bool same = false;
	spec_parse(in->text.p, in->text.n, in->name, in->name, &spec, &issues);
	if (spec != NULL) {
		json_t *a = pool_spec_to_json(pool), *b = pool_spec_to_json(spec->pool);
		/* Tokens of cas are tagged where rings change by steps: a pool here can grow. */
		json_object_del(a, "cas_tags");
		json_object_del(b, "cas_tags");
		json_object_del(b, "default_gutter");
		if (spec->has_default_transactions) json_object_del(b, "transactions");
		/* The name of a failover pool may have got a prefix. */
		if (pool->failover == FAILOVER_POOL) {
			json_object_del(a, "failover");
			json_object_del(b, "failover");
		}
		same = a != NULL && b != NULL && json_equal(a, b);
		json_decref(a);
		json_decref(b);
	} else out_issues(&issues);
	config_issues_fini(&issues);
	spec_free(&spec);
	return same;
}

const char *import_cache_option(const struct pool_spec *p)
{
	if (p->protocol != PROTOCOL_REDIS) return NULL;
	if (p->auto_eject_hosts) return "auto_eject_hosts";
	if (p->gutter_ms > 0) return "gutter_ms";
	if (p->failover == FAILOVER_POOL) return "failover";
	return p->distribution == RING_RANDOM ? "distribution: random" : NULL;
}

static bool import_is_store(const struct import *in, const struct pool_spec *p)
{
	return p->protocol == PROTOCOL_REDIS && in->mode == MODE_STORAGE;
}

void import_explain(const struct import *in, const struct pool_spec *p)
{
	if (import_is_store(in, p))
		out_note("%s: imported as a storage pool (mode: storage): its servers are never "
			 "flushed, and no key may be lost. %s",
			 in->name, ADVISE(MAKE_CACHE, .pool = in->name));
	else if (p->protocol == PROTOCOL_REDIS)
		out_note("%s: imported as a cache (mode: cache): a server that fails is flushed "
			 "before it serves again",
			 in->name);
	if (p->auto_eject_hosts)
		out_note("%s: auto_eject_hosts is left out, as no keys can be moved with it. The "
			 "agents eject failing servers instead, for all proxies at once",
			 in->name);
}

/* Several shards on one Redis: the mover could not tell whose a key is. */
static bool import_has_own_addresses(const struct import *in, const struct pool_spec *p)
{
	const struct server_spec *second = pool_spec_doubled(p), *first = p->servers;
	if (second == NULL) return true;
	while (!server_spec_same_address(first, second)) first++;
	struct scratch address = { 0 };
	pool_text_address(second, &address);
	ctl_say("pool '%s' is refused, and nothing was changed: its servers '%s' and '%s' are both "
		"%.*s. A storage pool needs one Redis for each server. Give each its own Redis, or "
		"let the proxies read this file themselves",
		in->name, first->ring_name, second->ring_name, (int)address.n, address.p);
	scratch_fini(&address);
	return false;
}

/* The pool as people write it, with its mode first. */
static json_t *import_document(const struct pool_spec *pool, bool store)
{
	json_t *doc = json_object(), *rest = pool_text_native(pool);
	if (pool->protocol == PROTOCOL_REDIS)
		json_object_set_new(doc, "mode", json_string(store ? "storage" : "cache"));
	/* What the mode says already. */
	if (store) json_object_del(rest, "failover");
	json_object_update(doc, rest);
	json_decref(rest);
	return doc;
}

/* A cache gets the gutter in place of `auto_eject_hosts`, unless the file says what a failure does.
 * `pool` has lost that option already. */
static bool gets_gutter(const struct import_file *file, const struct pool_spec *pool)
{
	const json_t *pools =
	    file->syntax == CONFIG_NATIVE ? json_object_get(file->doc, "pools") : file->doc;
	const json_t *options = json_object_get(pools, pool->name);
	return json_object_get(options, "gutter_ms") == NULL &&
	       json_object_get(options, "failover") == NULL &&
	       strcmp(out_string(options, "on_error"), "error") != 0 &&
	       pool_gutter_obstacle(pool) == NULL &&
	       !(routes_uses_of(file->uses, pool->name) & POOL_BELOW_REPLICATION);
}

/* Add to `doc` each option whose default below these routes differs from the pool's value. Returns
 * true if one was added, which can change the other defaults. */
static bool state_differences(json_t *doc, const struct pool_spec *pool, unsigned uses)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	const size_t before = json_object_size(doc);
	char *text = yaml_json_take(json_incref(doc), JSON_COMPACT);
	spec_parse(text, strlen(text), pool->name, pool->name, &spec, &issues);
	if (spec != NULL) {
		const struct pool_spec *ours = spec->pool;
		json_t *values = pool_spec_to_json(pool);
		spec_set_defaults(spec, uses);
		if (ours->timeout_ms != pool->timeout_ms)
			json_object_set_new(doc, "timeout_ms", json_integer(pool->timeout_ms));
		if (ours->on_error != pool->on_error)
			json_object_set(doc, "on_error", json_object_get(values, "on_error"));
		if (ours->gutter_ms != pool->gutter_ms)
			json_object_set_new(doc, "gutter_ms", json_integer(pool->gutter_ms));
		json_decref(values);
	}
	config_issues_fini(&issues);
	spec_free(&spec);
	free(text);
	return json_object_size(doc) > before;
}

/* The pools are written before their routes, so the values must hold with and without those. */
static void state_other_defaults(json_t *doc, const struct pool_spec *pool, unsigned uses)
{
	json_t *servers = json_incref(json_object_get(doc, "servers"));
	json_object_del(doc, "timeout_ms");
	if (pool->gutter_ms == GUTTER_DEFAULT_MS) json_object_del(doc, "gutter_ms");
	while (state_differences(doc, pool, 0) || state_differences(doc, pool, uses)) continue;
	json_object_del(doc, "servers"); /* they come last */
	json_object_set_new(doc, "servers", servers);
}

enum ctl_exit import_make(struct import *in, const struct pool_spec *from,
			  const struct import_file *file, const char *prefix)
{
	struct pool_spec pool = *from; /* its texts are borrowed */
	bool store = import_is_store(in, from);
	pool.auto_eject_hosts = false;
	/* mcrouter gives no keys of a dead server to its neighbours: its routes decide. */
	if (store ? pool.failover != FAILOVER_POOL : file->syntax == CONFIG_MCROUTER)
		pool.failover = FAILOVER_ERROR;
	if (from->auto_eject_hosts && !store && gets_gutter(file, &pool))
		pool.gutter_ms = GUTTER_DEFAULT_MS;
	json_t *doc = import_document(&pool, store);
	state_other_defaults(doc, &pool, routes_uses_of(file->uses, pool.name));
	in->name = xasprintf("%s%s", prefix, pool.name);
	if (pool.failover == FAILOVER_POOL)
		json_object_set_new(doc, "failover",
				    json_sprintf("pool:%s%s", prefix, pool.failover_pool));
	yaml_emit(doc, 0, &in->text);
	json_decref(doc);
	if (!view_name_ok(in->name)) return CTL_REFUSED;
	if (from->server_count == 0 && file->syntax == CONFIG_NATIVE) {
		ctl_say("pool '%s' lists no servers. %s", pool.name,
			ADVISE(ADD_DNS_POOL, .pool = in->name));
		return CTL_REFUSED;
	}
	if (store && !import_has_own_addresses(in, from)) return CTL_REFUSED;
	if (import_is_faithful(in, &pool)) return CTL_OK;
	ctl_say("pool '%s' cannot be written as a spec that means the same", pool.name);
	return CTL_REFUSED;
}

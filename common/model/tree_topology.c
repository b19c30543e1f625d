#include "common/model/tree_topology.h"

#include <stdio.h>

#include "common/model/topology_message.h"

static enum err tree_invalid(struct err_at *where_out, const char *pool, const char *why)
{
	if (where_out == NULL) return ERR_INVALID;
	snprintf(where_out->where, sizeof(where_out->where), "$%s%.150s",
		 pool != NULL ? ".pools." : "", pool != NULL ? pool : "");
	snprintf(where_out->why, sizeof(where_out->why), "%s", why);
	return ERR_INVALID;
}

static enum err tree_check_parts(const struct tree_pool *pools, uint32_t count,
				 struct err_at *where_out)
{
	bool is_sorted = true;
	if (count == 0) return tree_invalid(where_out, NULL, "there is no pool");
	for (uint32_t i = 0; i < count; i++) {
		if (strcmp(pools[i].state->lineage, pools[0].state->lineage) != 0)
			return tree_invalid(where_out, pools[i].name,
					    "the pools' states are of different lineages");
		if ((pools[i].state->transition != NULL) != (pools[i].next != NULL))
			return tree_invalid(where_out, pools[i].name,
					    "a transition needs both rings");
		is_sorted &= i == 0 || strcmp(pools[i - 1].name, pools[i].name) < 0;
		for (uint32_t k = 0; !is_sorted && k < i; k++)
			if (strcmp(pools[i].name, pools[k].name) == 0)
				return tree_invalid(where_out, pools[i].name,
						    "the pool is listed twice");
	}
	return ERR_NONE;
}

static json_t *tree_pool_json(const struct tree_pool *p, bool in_next)
{
	const struct pool_spec *pool = in_next ? p->next : p->pool;
	json_t *out = pool_spec_to_json(pool), *servers = json_object_get(out, "servers");
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct ejection *e =
		    tree_server_ejection(p->state, p->pool, &pool->servers[i], in_next);
		json_t *server = json_array_get(servers, i);
		json_object_set_new(server, "ejected", json_boolean(e != NULL));
		json_object_set_new(server, "held", json_boolean(e && e->held));
	}
	json_int_t epoch = (json_int_t)p->state->ring_epoch, step = pool_state_ring_step(p->state);
	if (epoch > 0) json_object_set_new(out, "ring_epoch", json_integer(epoch));
	if (step > 0) json_object_set_new(out, "ring_step", json_integer(step));
	json_object_del(out, "fenced_database"); /* only the state may set it */
	if (p->state->fenced_database > 0)
		json_object_set_new(out, "fenced_database",
				    json_integer(p->state->fenced_database));
	return out;
}

static json_t *tree_transition_json(const struct tree_pool *p)
{
	const struct transition_rules *rules = &p->state->transition->rules;
	json_t *out = transition_rules_to_json(rules);
	/* A return waits for no lease to end, so a lease would only stop proxies. */
	const uint32_t lease_ms = pool_state_is_returning(p->state) ? 0 : p->state->lease_ms;
	json_object_set_new(out, "lease_ms", json_integer(lease_ms));
	json_object_set_new(out, "next", tree_pool_json(p, true));
	return out;
}

/* Sets out[name] to `value`, or to before[name] if that is equal or `value` is NULL. */
static void tree_put(json_t *out, const json_t *before, const char *name, json_t *value)
{
	json_t *old = json_object_get(before, name);
	json_object_set(out, name, !value || json_equal(old, value) ? old : value);
	json_decref(value);
}

static json_t *tree_json(const struct tree_pool *pools, uint32_t count, const json_t *routes,
			 uint64_t version, const struct tree_before *before)
{
	const json_t *old_pools = json_object_get(before->doc, "pools");
	const json_t *old_transitions = json_object_get(before->doc, "transitions");
	json_t *by_name = json_object(), *transitions = json_object();
	for (uint32_t i = 0; i < count; i++) {
		const struct tree_pool *p = &pools[i];
		const bool stays = before->doc && before->is_same[i];
		tree_put(by_name, old_pools, p->name, stays ? NULL : tree_pool_json(p, false));
		if (p->next != NULL)
			tree_put(transitions, old_transitions, p->name,
				 stays ? NULL : tree_transition_json(p));
	}
	json_t *out =
	    json_pack("{s:s, s:i, s:i, s:I, s:o}", "lineage", pools[0].state->lineage, "epoch", 0,
		      "step", 0, "version", (json_int_t)version, "pools", by_name);
	if (json_object_size(transitions) > 0) json_object_set(out, "transitions", transitions);
	json_decref(transitions);
	if (routes != NULL && !json_is_null(routes))
		json_object_set(out, "routes", (json_t *)routes);
	return out;
}

enum err tree_document(const struct tree_pool *pools, uint32_t count, const json_t *routes,
		       uint64_t version, const struct tree_before *before, json_t **doc_out,
		       struct err_at *where_out)
{
	const enum err e = tree_check_parts(pools, count, where_out);
	*doc_out = e == ERR_NONE ? tree_json(pools, count, routes, version, before) : NULL;
	return e;
}

enum err tree_topology(const struct tree_pool *pools, uint32_t count, const json_t *routes,
		       uint64_t version, json_t **doc_out, struct topology **topology_out,
		       struct err_at *where_out)
{
	struct topology *t = NULL;
	json_t *doc = NULL;
	if (doc_out != NULL) *doc_out = NULL;
	if (topology_out != NULL) *topology_out = NULL;
	enum err e = tree_check_parts(pools, count, where_out);
	if (e == ERR_NONE) {
		doc = tree_json(pools, count, routes, version, &(struct tree_before){ 0 });
		e = topology_from_json(doc, &t, where_out);
	}
	if (e == ERR_NONE && doc_out != NULL) *doc_out = json_incref(doc);
	if (e == ERR_NONE && topology_out != NULL) *topology_out = t;
	else topology_free(&t);
	json_decref(doc);
	return e;
}

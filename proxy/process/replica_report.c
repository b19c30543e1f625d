#include "proxy/process/replica_report.h"

#include "proxy/snapshot/searches.h"

static json_t *address_of(const struct found_instance *instance)
{
	char address[NET_NAME_MAX];
	if (instance == NULL) return json_null();
	net_addr_name(&instance->addr, address);
	return json_string(address);
}

static json_t *describe(const struct search_result *result)
{
	json_t *instances = json_array();
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next) {
		const bool follows = c->role == FOUND_REPLICA || c->role == FOUND_SYNCING;
		const enum found_role role = c->probe.is_answering ? c->role : FOUND_AWAY;
		json_array_append_new(
		    instances,
		    json_pack("{s:o, s:s?, s:s, s:o, s:s*}", "address", address_of(c), "rack",
			      c->spec.rack, "role", found_role_name(role), "lag_bytes",
			      follows ? json_integer((json_int_t)c->lag_bytes) : json_null(),
			      "problem", c->probe.is_answering ? NULL : c->probe.why));
	}
	json_t *out = json_pack("{s:o, s:I, s:o}", "primary", address_of(result->primary), "term",
				(json_int_t)result->term, "copies", instances);
	const struct found_instance *primary = result->primary;
	if (primary == NULL || !primary->probe.is_answering)
		json_object_set_new(
		    out, "why", json_string(primary != NULL ? primary->probe.why : result->why));
	return out;
}

json_t *replica_report_of(const struct proxy *p, const struct pool_spec *pool,
			  const struct server_spec *server)
{
	const struct search_state *state = searches_find(p->searches, pool, server);
	return state != NULL ? describe(state->result) : NULL;
}

/* Each worker has its own slot of metrics. The metrics below belong to no worker. They are stored
 * in the slot of worker 0, but only the main thread writes them. `state` is NULL if the server no
 * longer has replicas. */
static void set_stats(struct stats_server *stats, const struct search_state *state)
{
	static const struct search_result none = { 0 };
	const struct search_result *result = state != NULL ? state->result : &none;
	const bool is_served = result->primary != NULL && result->primary->probe.is_answering;
	uint64_t in_step = 0;
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next)
		in_step += c->role == FOUND_REPLICA;
	json_decref(stats->copies);
	stats->copies = state != NULL ? describe(result) : NULL;
	metric_set(&stats->slots[0].m[SERVER_no_primary], result->is_settled && !is_served);
	metric_set(&stats->slots[0].m[SERVER_term], result->term);
	metric_set(&stats->slots[0].m[SERVER_replicas_in_step], in_step);
	if (state != NULL) metric_set(&stats->slots[0].m[SERVER_primary_changes], state->changes);
}

void replica_report_to_stats(const struct proxy *p, uint64_t new_in)
{
	/* During a transition, the current and the next ring may each have a server of the same
	 * name. Go backwards, so that the current ring's report overwrites the next ring's. */
	for (uint32_t i = p->snapshot != NULL ? p->snapshot->pool_count : 0; i-- > 0;) {
		const struct server_pool *pool = p->snapshot->pools[i];
		if (new_in != 0 ? pool->serial != new_in : !pool->has_replicas) continue;
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			const struct pool_server *server = &pool->servers[k];
			if (server->copy != NULL || server->stats->copies != NULL)
				set_stats(server->stats,
					  searches_find(p->searches, pool->spec, server->spec));
		}
	}
}

#include "agent/view/replica_status.h"

#include "agent/view/out.h"
#include "agent/view/replica_survey.h"
#include "common/model/pool/replication.h"

json_t *replica_address_json(const struct endpoint *endpoint)
{
	struct scratch text = { 0 };
	replica_spec_print(&(struct replica_spec){ .endpoint = *endpoint }, &text);
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

static json_t *copy_json(const struct server_spec *s, uint32_t index, const char *role)
{
	const struct replica_spec copy = server_instance_at(s, index);
	return json_pack("{s:o, s:s?, s:s, s:n, s:n}", "address",
			 replica_address_json(&copy.endpoint), "rack", copy.rack, "role", role,
			 "lag_bytes", "problem");
}

/* Takes ownership of `primary` and `copies`. */
static json_t *unprotected(json_t *primary, const char *why, json_t *copies)
{
	return json_pack("{s:o, s:i, s:b, s:s, s:b, s:o}", "primary", primary, "term", 0,
			 "protected", 0, "why", why, "needs_operator", 0, "copies", copies);
}

json_t *replica_status_of_plain_server(const struct server_spec *s)
{
	json_t *copy = copy_json(s, 0, "primary");
	json_object_set_new(copy, "lag_bytes", json_integer(0));
	return unprotected(replica_address_json(&s->endpoint), "it has no replicas",
			   json_pack("[o]", copy));
}

static json_t *not_reported(const struct server_spec *s)
{
	json_t *copies = json_array();
	for (uint32_t i = 0; i < server_instance_count(s); i++)
		json_array_append_new(copies, copy_json(s, i, "away"));
	return unprotected(json_null(), "the coordinator has not set up its replication yet",
			   copies);
}

/* Returns the member "servers" of the node pools/P/copies. Returns NULL if there is no coordinator,
 * because the node is then out of date. */
static json_t *read_report(struct store_client *c, const char *pool)
{
	char path[STORE_PATH_MAX];
	json_t *coordinator;
	coordinator_read(c, &coordinator);
	const bool is_current = json_is_string(coordinator);
	json_decref(coordinator);
	if (!is_current) return NULL;
	view_path(pool, "copies", path);
	struct client_node n = client_get(c, path, CLIENT_ONCE);
	json_t *doc = n.rc == STORE_OK ? json_loadb(n.data, n.n, 0, NULL) : NULL;
	json_t *servers = json_object_get(doc, "servers");
	servers = json_is_object(servers) ? json_incref(servers) : json_object();
	json_decref(doc);
	client_node_fini(&n);
	return servers;
}

static json_t *survey(const struct pool_view *v, const struct pool_spec *ring)
{
	const char *name;
	json_t *found = replica_survey(ring, v->state.lineage), *server;
	if (!pool_is_coordinated(ring)) return found;
	json_object_foreach (found, name, server) {
		json_object_set_new(server, "protected", json_false());
		json_object_set_new(
		    server, "why",
		    json_string("no agent coordinates, so no replica can be promoted"));
	}
	return found;
}

static void add_ring(struct store_client *c, const struct pool_view *v,
		     const struct pool_spec *ring, json_t *out)
{
	if (ring == NULL || !pool_is_replicated(ring)) return;
	json_t *known = pool_is_coordinated(ring) ? read_report(c, v->name) : NULL;
	if (known == NULL) known = survey(v, ring);
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		json_t *one = json_object_get(known, s->ring_name);
		if (!server_is_replicated(ring, s) || json_object_get(out, s->ring_name)) continue;
		json_object_set_new(out, s->ring_name,
				    json_is_object(one) ? json_incref(one) : not_reported(s));
	}
	json_decref(known);
}

json_t *replica_status(struct store_client *c, const struct pool_view *v)
{
	json_t *out = json_object();
	add_ring(c, v, view_pool(v), out);
	if (v->next != NULL) add_ring(c, v, &v->next->pools[0], out);
	return out;
}

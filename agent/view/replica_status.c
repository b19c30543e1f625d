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

/* The coordinator writes its report a moment after the state. A primary that serves meanwhile, as
 * in a hand-over from Sentinel, must not be called dead. *found is a survey, made when needed. */
static struct shard_status unreported(struct arena *a, const struct pool_view *v,
				      const struct pool_spec *ring, const struct server_spec *s,
				      json_t **found)
{
	const struct shard_status unknown = shard_status_not_reported(a, s);
	struct shard_status seen = { 0 };
	if (*found == NULL) *found = arena_hold(a, replica_survey(ring, v->state.lineage));
	READ_AS(shard_status, a, json_object_get(*found, s->ring_name), &seen);
	seen.is_protected = false;
	seen.why = unknown.why;
	return text_is_set(seen.primary) ? seen : unknown;
}

static void add_ring(struct store_client *c, struct arena *a, const struct pool_view *v,
		     const struct pool_spec *ring, struct shard_statuses *out)
{
	if (ring == NULL || !pool_is_replicated(ring)) return;
	json_t *known = pool_is_coordinated(ring) ? read_report(c, v->name) : NULL, *found = NULL;
	if (known == NULL) known = survey(v, ring);
	const struct shard_statuses of_first_ring = *out;
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		const json_t *report = json_object_get(known, s->ring_name);
		if (!server_is_replicated(ring, s) ||
		    array_find(of_first_ring, s->ring_name) != NULL)
			continue;
		struct shard_status *shard = array_add(a, out);
		if (json_is_object(report)) READ_AS(shard_status, a, report, shard);
		else *shard = unreported(a, v, ring, s, &found);
		shard->server = arena_text(a, s->ring_name);
	}
	json_decref(known);
}

struct shard_statuses replica_status(struct store_client *c, struct arena *a,
				     const struct pool_view *v)
{
	struct shard_statuses out = { 0 };
	add_ring(c, a, v, view_pool(v), &out);
	if (v->next != NULL) add_ring(c, a, v, &v->next->pools[0], &out);
	return out;
}

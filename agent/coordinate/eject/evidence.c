#include "agent/coordinate/eject/evidence.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/spec/options.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/status/host_status.h"

static void evidence_read_nannies(struct coordination *c, struct evidence *ev)
{
	const struct mirror_node *list = mirror_list(c->mirror, "lock/nanny");
	ev->pending |= list->state == MIRROR_PENDING;
	ev->nannies = xcalloc(list->count + 1, sizeof(*ev->nannies));
	for (uint32_t i = 0; i < list->count; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "lock/nanny/%.255s", list->names[i]);
		const struct mirror_node *n = mirror_data(c->mirror, path);
		ev->pending |= n->state == MIRROR_PENDING;
		if (n->state != MIRROR_OK) continue;
		json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
		ev->nannies[ev->in.nanny_count++] =
		    (struct verdict_nanny){ .id = list->names[i],
					    .abstains =
						json_is_string(json_object_get(doc, "abstains")) };
		json_decref(doc);
	}
	ev->in.nannies = ev->nannies;
}

/* True if the gutter can stand in for all keys of a silent server, on all hosts. Always false
 * during a transition, for two reasons: the gutter does not serve keys that are moving, and the
 * transition would wait for the silent server. A host whose node is not read yet is assumed to have
 * a gutter. */
static bool gutter_covers_pool(struct managed_pool *mp, struct evidence *ev)
{
	const struct pool_spec *ring = &mp->body->pools[0];
	if (ev->knows_gutter) return ev->has_gutter;
	ev->knows_gutter = true;
	ev->has_gutter = ring->gutter_ms > 0 && !mp->state.transition;
	const struct mirror_node *agents = mirror_list(mp->c->mirror, "agents");
	for (uint32_t i = 0; i < agents->count && ev->has_gutter; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "agents/%.255s", agents->names[i]);
		const struct mirror_node *n = mirror_data(mp->c->mirror, path);
		if (n->state != MIRROR_OK) continue;
		struct arena a = { 0 };
		const struct host_status host =
		    host_status_read(&a, arena_hold(&a, json_loadb(n->data.p, n->data.n, 0, NULL)));
		ev->has_gutter = !host_exports(&host, ring->name);
		arena_fini(&a);
	}
	return ev->has_gutter;
}

/* The ejection of a storage pool's server would only fail the requests that wait for it. */
static bool waits_for_timeout(const struct managed_pool *mp)
{
	const struct spec *options = options_in_force(mp);
	return options != NULL && options->health.waits_for_timeout;
}

/* Read a nanny's vote. False if the vote does not count:
 * - The vote is about another machine, which used to have this server's name.
 * - The vote is "presumed", and the server is in the ring. After an ejection or a brief silence, a
 *   nanny votes against the server until enough probes have succeeded. If the probes already
 *   succeed, but are still too few, the vote is called presumed. Such a vote can delay the return
 *   of an ejected server, but must not cause an ejection.
 * - The silence is brief, and the gutter stands in for the server, or its requests still wait. */
static bool evidence_read_vote(struct managed_pool *mp, struct evidence *ev, const char *votes,
			       const char *nanny, const struct verdict_server *s,
			       struct verdict_vote *out)
{
	char path[STORE_PATH_MAX];
	*out = (struct verdict_vote){ .nanny = nanny };
	snprintf(path, sizeof(path), "%.400s/%.100s", votes, nanny);
	const struct mirror_node *n = mirror_data(mp->c->mirror, path);
	ev->pending |= n->state == MIRROR_PENDING;
	/* a missing node is a withdrawn vote */
	if (n->state != MIRROR_OK) return n->state == MIRROR_PENDING;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	if (doc) json_array_append_new(ev->reasons, doc);
	const char *about = json_string_value(json_object_get(doc, "address"));
	out->why = json_string_value(json_object_get(doc, "why"));
	out->refuses = json_is_true(json_object_get(doc, "refuses"));
	out->answers = json_is_true(json_object_get(doc, "answers"));
	out->is_certain = json_is_true(json_object_get(doc, "certain"));
	if (s->serves && json_is_true(json_object_get(doc, "presumed"))) return false;
	const bool is_brief = json_is_true(json_object_get(doc, "brief")) ||
			      json_is_true(json_object_get(doc, "brief_redis"));
	if (s->serves && is_brief && (waits_for_timeout(mp) || gutter_covers_pool(mp, ev)))
		return false;
	return !about || strcmp(about, s->address) == 0;
}

static void evidence_read_votes(struct managed_pool *mp, struct evidence *ev,
				struct verdict_server *s, const char *node)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "votes/%.200s", node);
	const struct mirror_node *list = mirror_list(mp->c->mirror, path);
	ev->pending |= list->state == MIRROR_PENDING;
	if (list->count == 0) return;
	struct verdict_vote *votes = xcalloc(list->count, sizeof(*votes));
	for (uint32_t i = 0; i < list->count; i++)
		s->vote_count +=
		    evidence_read_vote(mp, ev, path, list->names[i], s, &votes[s->vote_count]);
	s->votes = votes;
}

static uint32_t count_racks(struct coordination *c, struct evidence *ev,
			    const struct mirror_node *agents)
{
	json_t *racks = json_object();
	for (uint32_t i = 0; i < agents->count; i++) {
		char path[STORE_PATH_MAX];
		snprintf(path, sizeof(path), "agents/%.255s", agents->names[i]);
		const struct mirror_node *n = mirror_data(c->mirror, path);
		ev->pending |= n->state == MIRROR_PENDING;
		if (n->state != MIRROR_OK) continue;
		json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
		const char *rack = json_string_value(json_object_get(doc, "rack"));
		json_object_set_new(racks, rack ? rack : "", json_true());
		json_decref(doc);
	}
	uint32_t count = (uint32_t)json_object_size(racks);
	json_decref(racks);
	return count;
}

/* Count the agents whose proxies have marked the server down, and their racks. */
static void evidence_read_suspects(struct managed_pool *mp, struct evidence *ev,
				   struct verdict_server *s, const char *node)
{
	char path[STORE_PATH_MAX];
	pool_path(path, mp->name, "suspects/%.200s", node);
	const struct mirror_node *list = mirror_list(mp->c->mirror, path);
	ev->pending |= list->state == MIRROR_PENDING;
	s->suspects = list->count;
	if (list->count > 0) s->racks = count_racks(mp->c, ev, list);
}

void evidence_read(struct evidence *ev, struct managed_pool *mp, const struct members *all)
{
	char votes_path[STORE_PATH_MAX], suspects_path[STORE_PATH_MAX];
	pool_path(votes_path, mp->name, "votes");
	pool_path(suspects_path, mp->name, "suspects");
	const struct mirror_node *votes = mirror_list(mp->c->mirror, votes_path);
	const struct mirror_node *suspects = mirror_list(mp->c->mirror, suspects_path);
	const struct mirror_node *live = mirror_list(mp->c->mirror, "live");
	*ev = (struct evidence){ .in = { .server_count = all->count, .agents = live->count },
				 .reasons = json_array() };
	ev->pending = votes->state == MIRROR_PENDING || suspects->state == MIRROR_PENDING ||
		      live->state == MIRROR_PENDING;
	ev->in.servers = ev->servers = xcalloc(all->count + 1, sizeof(*ev->servers));
	ev->addresses = xcalloc(all->count + 1, sizeof(*ev->addresses));
	evidence_read_nannies(mp->c, ev);
	for (uint32_t i = 0; i < all->count; i++) {
		const struct pool_member *m = &all->items[i];
		struct verdict_server *s = &ev->servers[i];
		char node[NODE_NAME_MAX];
		node_name(node, m->name);
		snprintf(ev->addresses[i], sizeof(ev->addresses[i]), "%.280s:%u",
			 m->server->endpoint.host, m->server->endpoint.port);
		*s = (struct verdict_server){ .name = m->name,
					      .address = ev->addresses[i],
					      .weight = m->server->weight,
					      .serves = pool_state_serves(&mp->state, m->name) };
		/* Never eject a server with replicas. A replica replaces its failed primary, so the
		 * keys stay with this server. */
		if (server_is_replicated(m->pool, m->server)) continue;
		if (mirror_lists(votes, node)) evidence_read_votes(mp, ev, s, node);
		if (mirror_lists(suspects, node)) evidence_read_suspects(mp, ev, s, node);
	}
}

void evidence_fini(struct evidence *ev)
{
	for (uint32_t i = 0; i < ev->in.server_count; i++) free((void *)ev->servers[i].votes);
	free(ev->servers);
	free(ev->nannies);
	free(ev->addresses);
	json_decref(ev->reasons);
}

#include "proxy/snapshot/snapshot.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/model/pool/topology.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"
#include "common/model/pool/topology_check.h"
#include "common/model/routes/topology_routes.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/routes/admin.h"
#include "proxy/routes/tree_trace.h"
#include "proxy/routes/types/build.h"
#include "proxy/server/destination.h"
#include "proxy/server/host_name.h"
#include "proxy/snapshot/identities.h"
#include "proxy/snapshot/labelled.h"
#include "proxy/snapshot/server_copies.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/pool.h"

#include "common/base/memory.h"
#include "common/net/tls.h"

/* --- building ------------------------------------------------------------------------------ */

const struct codec *codec_of(enum protocol p)
{
	switch (p) {
	case PROTOCOL_MEMCACHED: return &codec_mc_text;
	case PROTOCOL_REDIS:
	case PROTOCOL_MAX: break;
	}
	return &codec_resp;
}

enum { ARGS_MAX = 1024 * 1024 }; /* arguments or keys of one request: Redis' own limit */

static enum err pool_build_ring(struct server_pool *p, struct err_at *where_out)
{
	enum err e = pool_ring_build(p->spec, &p->ring);
	if (e == ERR_NONE) return e;
	snprintf(where_out->where, sizeof(where_out->where), "$.pools.%.100s", p->spec->name);
	snprintf(where_out->why, sizeof(where_out->why), "its ring cannot be built: %s",
		 err_text(e));
	return e;
}

/* What labels are compared with. An ejection takes a server off the ring for a while; whose keys it
 * has does not change by that. */
static enum err pool_build_label(struct server_pool *p)
{
	struct pool_spec whole = *p->spec;
	struct ring *ring = p->ring;
	enum err e = ERR_NONE;
	bool ejected = false;
	for (uint32_t i = 0; i < whole.server_count; i++)
		ejected |= pool_server_is_off_ring(&whole, &whole.servers[i]);
	whole.failover = FAILOVER_ERROR; /* ejected servers keep their points */
	if (ejected) e = pool_ring_build(&whole, &ring);
	if (e == ERR_NONE) label_ring(&whole, ring, p->ring_label);
	if (ejected && e == ERR_NONE) ring_free(&ring);
	return e;
}

/* What can never fit into memory_max is refused at once, rather than read in part. */
static uint32_t request_max_bytes(const struct proxy_spec *limits)
{
	uint64_t most = limits->memory_max_bytes;
	return most && most < limits->request_max_bytes ? (uint32_t)most
							: limits->request_max_bytes;
}

static uint64_t unheard_max_bytes(const struct proxy_spec *limits)
{
	enum { SHARE_OF_MEMORY = 4, WITHOUT_MEMORY_MAX = 256 << 20 };
	if (limits->unheard_max_bytes) return limits->unheard_max_bytes;
	return limits->memory_max_bytes ? limits->memory_max_bytes / SHARE_OF_MEMORY
					: WITHOUT_MEMORY_MAX;
}

static enum err pool_build(struct snapshot *s, struct server_pool *p, const struct pool_spec *spec,
			   const struct snapshot_input *in, struct err_at *where_out)
{
	p->snapshot = s;
	p->life = &s->life;
	p->spec = spec;
	p->codec = codec_of(spec->protocol);
	p->dest_base = s->dest_count;
	s->dest_count += spec->server_count;
	p->lanes = spec->server_connections;
	if (spec->protocol == PROTOCOL_REDIS) p->lanes *= 2;
	else p->lanes++; /* LANE_SLOW */
	bool one_server = spec->server_count == 1 && !spec->transition;
	p->limits =
	    (struct codec_limits){ .value_max_bytes = spec->value_max_bytes,
				   .request_max_bytes = request_max_bytes(in->proxy),
				   .args_max = ARGS_MAX,
				   .allow_flush = spec->allow_flush,
				   .no_scripts = !spec->allow_scripts,
				   .keyless_scripts = spec->keyless_scripts || one_server,
				   .allow_config = spec->allow_config,
				   .one_server = one_server,
				   .cas_tags = spec->cas_tags,
				   .refusals = s->dialect.refusals,
				   .version_suffix = s->dialect.version_suffix,
				   .makes_misses = spec->on_error == ON_ERROR_MISS || in->stale,
				   .meta_commands = spec->meta_commands == META_ALLOWED,
				   .meta_unsure = spec->meta_commands == META_AUTO,
				   .pool = XXH3_64bits(spec->name, strlen(spec->name)) };
	p->counts_results = s->dialect.counts_results;
	p->shares_connections = s->dialect.pools_share_connections;
	p->arithmetic_errors_stay = s->dialect.arithmetic_errors_stay;
	p->groups_errors = s->dialect.groups_errors;
	p->unheard_max_bytes = unheard_max_bytes(in->proxy);
	p->servers = calloc(spec->server_count, sizeof(*p->servers));
	if (!p->servers) return ERR_NOMEM;
	p->tls = tls_context_get(&spec->tls, TLS_CLIENT);
	p->stats = stats_pool_get(in->stats, spec->name, p->codec);
	p->reads_replicas = (spec->reads == READS_NEAR || spec->reads == READS_REPLICAS) &&
			    pool_is_replicated(spec);
	const bool is_in_force = p < s->pools + s->topology->pool_count;
	for (uint32_t i = 0; i < spec->server_count; i++) {
		struct pool_server *server = &p->servers[i];
		server->spec = &spec->servers[i];
		const struct search_state *found =
		    in->searches ? searches_find(in->searches, spec, server->spec) : NULL;
		if (found) server_copies_set_primary(server, found);
		else in->resolve(in->ctx, &server->spec->endpoint, server);
		server->id = identity_of(in->identities, p, server, s->topology->lineage);
		server->stats = stats_server_get(p->stats, server->spec->ring_name);
		/* While keys move only primaries are read: a replica may lack a key that has come.
		 */
		if (found && p->reads_replicas && is_in_force && !spec->transition)
			s->dest_count +=
			    server_copies_add_replicas(p, server, found->result, in->proxy->rack,
						       s->dest_count, in->identities);
		give_way_each(32, i);
	}
	p->checks_labels = in->checks_labels && spec->protocol == PROTOCOL_REDIS;
	p->asks_first = p->checks_labels && in->asks_first;
	p->label_spec = spec;
	p->has_replicas = pool_is_replicated(spec);
	p->cluster = s->topology->lineage ? s->topology->lineage : "";
	/* The new servers of a next ring get their labels only in the course of the change. */
	p->is_labelled = p->checks_labels && in->labelled &&
			 labelled_has(in->labelled, p->cluster, spec->name) && is_in_force;
	p->needs_labels = (p->checks_labels && in->stale) || (p->is_labelled && in->is_unconfirmed);
	s->needs_labels |= p->needs_labels;
	enum err e = pool_build_ring(p, where_out);
	return e == ERR_NONE && p->checks_labels ? pool_build_label(p) : e;
}

json_t *snapshot_cluster_warning(const struct snapshot *s)
{
	for (const struct server_pool *p = s->pools; p < s->pools + s->pool_count; p++)
		for (uint32_t i = 0; i < p->spec->server_count; i++)
			if (__atomic_load_n(&p->servers[i].stats->is_cluster_node,
					    __ATOMIC_RELAXED))
				return json_sprintf("pool %s: server %s " CLUSTER_NODE_TEXT,
						    p->spec->name, p->servers[i].spec->ring_name);
	return NULL;
}

const struct route *snapshot_pool_route(const struct snapshot *s, const char *name)
{
	for (uint32_t i = 0; name && i < s->topology->pool_count; i++)
		if (strcmp(s->topology->pools[i].name, name) == 0) return s->pools[i].root;
	return NULL;
}

/* "there is no pool 'cahce' (did you mean 'cache'?)". The caller frees it. */
static char *snapshot_explain_no_pool(const struct topology *t, const struct listener_spec *l,
				      const char *pool)
{
	char *text;
	const char *name = pool ? pool : "";
	const char *yet = t->pool_count == 0 ? " yet: the agent has named none" : "";
	/* One letter in four may differ, and one more. */
	const char *near = topology_nearest_pool(t, name, 2 + (unsigned)strlen(name) / 4);
	int n = pool ? asprintf(&text, "there is no pool '%.80s'%s%s%.80s%s", pool, yet,
				near ? " (did you mean '" : "", near ? near : "", near ? "'?)" : "")
		     : asprintf(&text, "route '%.80s' leads to no pool", l->route ? l->route : "");
	if (n < 0) abort();
	return text;
}

static const struct route *snapshot_find_pool(void *ctx, const char *name)
{
	return snapshot_pool_route(ctx, name);
}

/* The snapshot's pools with the routes that have `name`: the topology's, or else those of the
 * proxy's own file. All is borrowed. */
static struct topology snapshot_routes_of(const struct snapshot *s, const json_t *own,
					  const char *name)
{
	struct topology t = *s->topology;
	if (!json_object_get(t.routes, name)) t.routes = (json_t *)own;
	return t;
}

/* Where requests of the route enter; NULL: nowhere. The caller frees *tree_out, if it is set. */
static const struct route *snapshot_enter_route(struct snapshot *s, const struct topology *t,
						const char *name, struct route **tree_out)
{
	struct route_spec *spec = route_spec_get(t, name);
	/* One without any pool is only good as a part of others. In mcrouter's file it switches the
	 * cache off, and all pools there speak the same protocol. */
	const bool needs_no_pool = s->dialect.allows_route_without_pool && t->pool_count > 0;
	if (spec && spec->type != ROUTE_POOL && (needs_no_pool || route_first_pool(t, name)))
		return *tree_out = route_tree_new(spec, snapshot_find_pool, s, &s->pools[0]);
	const struct route *root = spec && spec->type == ROUTE_POOL
				       ? snapshot_pool_route(s, spec->options.pool.name)
				       : NULL;
	route_spec_free(&spec);
	return root;
}

/* Where listener `i` leads by its route. */
static void snapshot_build_route(struct snapshot *s, uint32_t i, const struct snapshot_input *in)
{
	const char *name = in->listeners[i]->route;
	const struct topology t = snapshot_routes_of(s, in->routes, name);
	s->entries[i] = snapshot_enter_route(s, &t, name, &s->trees[i]);
	if (!json_object_get(t.routes, name))
		s->no_pool[i] = xasprintf("there is no route '%.80s'", name);
	if (!s->trees[i]) return;
	if (s->about) s->entries[i] = s->trees[i] = route_admin_new(s->trees[i], s->about);
	if (!in->proxy->spool && route_has_type(&t, name, ROUTE_SPOOL))
		s->no_pool[i] = xasprintf("route '%.80s' cannot keep failed deletes: 'spool' is "
					  "missing in 'proxy'",
					  name);
}

json_t *snapshot_trace(struct snapshot *s, const json_t *own_routes, const char *name,
		       const char *command, struct slice key, struct err_at *where_out)
{
	const struct topology t = snapshot_routes_of(s, own_routes, name);
	struct route *tree = NULL;
	const struct route *entry = snapshot_enter_route(s, &t, name, &tree);
	const struct codec *codec = entry ? entry->pool->codec : NULL;
	json_t *way = NULL;
	/* A trace uses no connections: of a worker it needs only random numbers. */
	struct core *core = xcalloc(1, sizeof(*core));
	const struct snapshot_view view = { .snapshot = s, .core = core };
	core->rng = clock_now_us() | 1;
	for (uint32_t op = 0; codec && !way && op < codec->op_count; op++)
		if (strcasecmp(codec->op(op)->name, command) == 0)
			way = route_tree_trace(entry, codec->op(op), &key, &view);
	snprintf(where_out->where, sizeof(where_out->where), entry ? "$.command" : "$.route");
	snprintf(where_out->why, sizeof(where_out->why), "there is no %s '%.80s'",
		 entry ? "command" : "working route", entry ? command : name);
	free(core);
	route_free(tree);
	return way;
}

/* The tree of an earlier listener with the same route, or NULL. They share its limits. */
static const struct route *snapshot_same_tree(const struct snapshot *s,
					      const struct snapshot_input *in, uint32_t listener)
{
	for (uint32_t i = 0; i < listener; i++)
		if (s->trees[i] &&
		    strcmp(in->listeners[i]->route, in->listeners[listener]->route) == 0)
			return s->trees[i];
	return NULL;
}

static void snapshot_build_entries(struct snapshot *s, const struct snapshot_input *in)
{
	for (uint32_t i = 0; i < in->listener_count; i++) {
		const struct listener_spec *l = in->listeners[i];
		if (l && s->dialect.refuses_all) s->no_pool[i] = xstrdup(s->dialect.refuses_all);
		if (!l || s->dialect.refuses_all) continue;
		s->entries[i] =
		    l->route ? snapshot_same_tree(s, in, i) : snapshot_pool_route(s, l->pool);
		if (l->route && !s->entries[i]) snapshot_build_route(s, i, in);
		if (!s->entries[i] && !s->no_pool[i])
			s->no_pool[i] = snapshot_explain_no_pool(s->topology, l, l->pool);
	}
}

/* The pools that others are on their way to; behind those of the topology. */
static enum err snapshot_build_next(struct snapshot *s, const struct snapshot_input *in,
				    struct err_at *where_out)
{
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		const struct transition *t = s->topology->pools[i].transition;
		if (!t) continue;
		struct server_pool *next = &s->pools[s->pool_count++];
		enum err e = pool_build(s, next, t->next, in, where_out);
		if (e != ERR_NONE) return e;
		s->pools[i].next = next;
		s->pools[i].in_transition = next->in_transition = true;
		next->label_spec = s->pools[i].spec;
		next->has_replicas |= s->pools[i].has_replicas;
		s->pools[i].has_replicas = next->has_replicas;
	}
	return ERR_NONE;
}

/* Why nothing of the pool may be served; ERR_NONE: it may. */
static enum err pool_fence(const struct server_pool *p, const struct snapshot_input *in)
{
	if (!p->checks_labels) return in->stale ? ERR_STALE : ERR_NONE;
	if (!in->labels || labels_allow(in->labels, p->cluster, p->spec, p->ring_label))
		return ERR_NONE;
	return ERR_OLD_RING;
}

static enum err snapshot_build_pools(struct snapshot *s, const struct snapshot_input *in,
				     struct err_at *where_out)
{
	const struct topology *t = s->topology;
	for (; s->pool_count < t->pool_count; s->pool_count++) {
		enum err e = pool_build(s, &s->pools[s->pool_count], &t->pools[s->pool_count], in,
					where_out);
		if (e != ERR_NONE) return e;
	}
	enum err e = snapshot_build_next(s, in, where_out);
	for (uint32_t i = 0; e == ERR_NONE && i < t->pool_count; i++) {
		struct server_pool *p = &s->pools[i];
		p->root = route_hash_new(p);
		if (p->root && p->next) p->root = route_dual_new(p->root);
		enum err fence = pool_fence(p, in);
		s->fenced |= fence != ERR_NONE;
		if (p->root && fence != ERR_NONE) p->root = route_fence_new(p->root, fence);
		if (!p->root) e = ERR_NOMEM;
	}
	return e;
}

enum err snapshot_build(struct topology *t, const struct snapshot_input *in,
			struct snapshot **snapshot_out, struct err_at *where_out)
{
	struct snapshot *s = xcalloc(1, sizeof(*s));
	s->life = (struct snapshot_life){ .refs = 1, .snapshot = s };
	s->topology = t;
	if (json_object_size(t->routes) == 0 && in->routes) {
		json_decref(t->routes);
		t->routes = json_deep_copy(in->routes);
	}
	s->dialect = in->dialect;
	s->about = json_incref(in->about);
	s->serial = identities_begin_snapshot(in->identities);
	s->pools = calloc(t->pool_count * 2 + 1, sizeof(*s->pools));
	s->limits = *in->proxy;
	s->limits.control = s->limits.control_group = s->limits.log_file = s->limits.rack = NULL;
	s->limits.site = NULL;
	s->limits.stats = s->limits.metrics = (struct listen_spec){ 0 };
	s->entry_count = in->listener_count;
	s->entries = calloc(in->listener_count + 1, sizeof(*s->entries));
	s->no_pool = calloc(in->listener_count + 1, sizeof(*s->no_pool));
	s->trees = calloc(in->listener_count + 1, sizeof(*s->trees));
	if (!s->pools || !s->entries || !s->no_pool || !s->trees) abort();
	enum err e = snapshot_build_pools(s, in, where_out);
	if (e != ERR_NONE) {
		snapshot_free(s);
		return e;
	}
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].failover == FAILOVER_POOL)
			s->pools[i].failover = snapshot_pool_route(s, t->pools[i].failover_pool);
	snapshot_build_entries(s, in);
	identities_prune(in->identities);
	*snapshot_out = s;
	return ERR_NONE;
}

static void server_pool_fini(struct server_pool *p)
{
	for (uint32_t k = 0; p->servers && k < p->spec->server_count; k++) {
		if (p->servers[k].stats) stats_server_unref(p->servers[k].stats);
		host_name_unref(p->servers[k].name);
		server_copies_fini(&p->servers[k]);
	}
	if (p->stats) stats_pool_unref(p->stats);
	tls_context_unref(&p->tls);
	free(p->servers);
	ring_free(&p->ring);
}

void snapshot_free(struct snapshot *s)
{
	for (uint32_t i = 0; i < s->entry_count; i++) route_free(s->trees[i]);
	free(s->trees);
	for (uint32_t i = 0; i < s->topology->pool_count; i++) route_free(s->pools[i].root);
	for (uint32_t i = 0; i < s->topology->pool_count * 2; i++) server_pool_fini(&s->pools[i]);
	free(s->pools);
	free(s->entries);
	for (uint32_t i = 0; i < s->entry_count; i++) free(s->no_pool[i]);
	free(s->no_pool);
	json_decref(s->about);
	topology_free(&s->topology);
	free(s);
}

void snapshot_ref(struct snapshot *s)
{
	snapshot_life_ref(&s->life);
}

void snapshot_unref(struct snapshot *s)
{
	snapshot_life_unref(&s->life);
}

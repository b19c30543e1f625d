#include "proxy/snapshot/built_pool.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"
#include "common/net/tls.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/routes/cluster.h"
#include "proxy/routes/gutter/gutter_route.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/pool.h"
#include "proxy/server/destination.h"
#include "proxy/server/base/host_name.h"
#include "proxy/snapshot/cluster_servers.h"
#include "proxy/snapshot/clusters.h"
#include "proxy/snapshot/identities.h"
#include "proxy/snapshot/labelled.h"
#include "proxy/snapshot/server_replicas.h"
#include "proxy/spool/pending_deletes.h"
#include "proxy/stats/user_stats.h"

/* Most steps of a transition change no ring, and a ring is the dearest part of a pool. */
struct shared_ring {
	struct ring *ring;
	uint32_t refs;
	uint64_t serial; /* of the first snapshot that has it */
};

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

/* A ring of `b` that is also the ring of `spec`; NULL: none is, or `b` is NULL. */
static struct shared_ring *find_ring(const struct built_pool *b, const struct pool_spec *spec)
{
	for (uint32_t i = 0; b && i < b->ring_count; i++)
		if (pool_ring_equal(b->rings[i].spec, spec)) return b->shared[i];
	return NULL;
}

static enum err pool_build_ring(struct server_pool *p, const struct built_pool *before,
				struct shared_ring **shared_out, struct err_at *where_out)
{
	struct shared_ring *shared = p->slots ? NULL : find_ring(before, p->spec);
	const uint16_t *owners = p->slots ? p->slots->owners : NULL;
	const enum err e = shared ? ERR_NONE : pool_ring_build_slots(p->spec, owners, &p->ring);
	if (e == ERR_NONE) {
		if (shared) p->ring = shared->ring;
		else shared = xcalloc(1, sizeof(*shared));
		*shared = (struct shared_ring){ p->ring, shared->refs + 1,
						shared->refs > 0 ? shared->serial : p->serial };
		*shared_out = shared;
		return ERR_NONE;
	}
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

static bool reads_replicas(const struct pool_spec *spec)
{
	return (spec->reads == READS_NEAR || spec->reads == READS_REPLICAS) &&
	       (pool_is_replicated(spec) || pool_is_cluster(spec));
}

static bool checks_labels(const struct pool_spec *spec, const struct snapshot_input *in)
{
	return in->checks_labels && spec->protocol == PROTOCOL_REDIS && !pool_is_cluster(spec);
}

static bool is_labelled(const struct server_pool *p, const struct snapshot_input *in)
{
	return p->checks_labels && in->labelled &&
	       labelled_has(in->labelled, p->cluster, p->spec->name);
}

static bool needs_labels(const struct server_pool *p, const struct snapshot_input *in)
{
	return (p->checks_labels && in->stale) || (p->is_labelled && in->is_unconfirmed);
}

static bool waits_for_agent(const struct server_pool *p, const struct snapshot_input *in)
{
	return in->caches_wait && pool_may_be_cache(p);
}

/* The new address of a replaced server has counters of its own until the ring has changed: its
 * failures must not count against the old address, which still serves. */
static struct stats_server *next_server_stats(const struct server_pool *in_force,
					      const struct server_pool *next,
					      const struct pool_server *server)
{
	const struct server_spec *old = pool_spec_server(in_force->spec, server->spec->ring_name);
	if (!old || server_spec_same(old, server->spec) ||
	    in_force->servers[old - in_force->spec->servers].id == server->id)
		return stats_server_get(next->stats, server->spec->ring_name);
	struct scratch name = { 0 };
	scratch_printf(&name, "%s@", server->spec->ring_name);
	pool_text_address(server->spec, &name);
	scratch_put(&name, "", 1);
	struct stats_server *stats = stats_server_get(next->stats, name.p);
	scratch_fini(&name);
	return stats;
}

/* A change may wait long in PREPARE, as for a search index. All keys are still at the old server.
 */
static bool prepares_to_leave_one_server(const struct pool_spec *spec)
{
	const struct transition *t = spec->transition;
	return t && spec->server_count == 1 && transition_is_whole(&t->rules) &&
	       t->rules.phases[0] == PHASE_PREPARE;
}

static void server_pool_add_users(struct server_pool *p, const struct redis_users *users)
{
	p->user_count = users->count;
	p->users = xcalloc(users->count + 1, sizeof(*p->users));
	for (uint32_t i = 0; i < users->count; i++)
		p->users[i] = stats_user_get(p->stats, redis_user_name(users->list[i]));
}

/* Add a ring to `b`: the one in force first. */
static enum err pool_build(struct built_pool *b, const struct pool_spec *spec,
			   const struct snapshot_input *in, const struct pool_site *site,
			   struct err_at *where_out)
{
	const uint32_t index = b->ring_count++;
	struct server_pool *p = &b->rings[index];
	p->serial = site->serial;
	p->spec = spec;
	p->codec = codec_of(spec->protocol);
	p->dest_base = b->dest_base + b->dest_count;
	p->dest_count = spec->server_count;
	p->lanes = spec->server_connections;
	if (spec->protocol == PROTOCOL_REDIS) p->lanes *= 2;
	else p->lanes++; /* LANE_SLOW */
	bool one_server = spec->server_count == 1 && !spec->transition && !b->plan;
	p->slots = b->plan ? &b->plan->slots : NULL;
	p->limits =
	    (struct codec_limits){ .value_max_bytes = spec->value_max_bytes,
				   .request_max_bytes = request_max_bytes(in->proxy),
				   .args_max = ARGS_MAX,
				   .allow_flush = spec->allow_flush,
				   .allows_script_flush = in->dialect.allows_script_flush,
				   .hides_options = in->dialect.hides_options,
				   .no_scripts = !spec->allow_scripts,
				   .keyless_scripts = spec->keyless_scripts || one_server,
				   .broadcast_scripts = spec->broadcast_scripts,
				   .allow_config = spec->allow_config,
				   .one_server = one_server,
				   .reads_one_server = prepares_to_leave_one_server(spec),
				   .has_databases = pool_is_single(spec),
				   .cas_tags = spec->cas_tags,
				   .refusals = in->dialect.refusals,
				   .version_suffix = in->dialect.version_suffix,
				   .makes_misses = spec->on_error == ON_ERROR_MISS || in->stale,
				   .meta_commands = spec->meta_commands == META_ALLOWED,
				   .meta_unsure = spec->meta_commands == META_AUTO,
				   .pool = XXH3_64bits(spec->name, strlen(spec->name)) };
	p->counts_results = in->dialect.counts_results;
	p->shares_connections = in->dialect.pools_share_connections;
	p->arithmetic_errors_stay = in->dialect.arithmetic_errors_stay;
	p->groups_errors = in->dialect.groups_errors;
	p->failures_say_err = in->dialect.failures_say_err;
	p->on_failure = p->failures_say_err && spec->protocol == PROTOCOL_REDIS &&
				spec->on_error == ON_ERROR_ERROR
			    ? ON_ERROR_ERR
			    : spec->on_error;
	p->unheard_max_bytes = unheard_max_bytes(in->proxy);
	p->servers = xcalloc(spec->server_count, sizeof(*p->servers));
	p->tls = tls_context_get(&spec->tls, TLS_CLIENT);
	p->stats = stats_pool_get(in->stats, spec->name, p->codec);
	server_pool_add_users(p, pool_users(spec));
	p->reads_replicas = reads_replicas(spec);
	const bool is_in_force = index == 0;
	p->has_local_cache =
	    is_in_force && spec->local_cache.memory_bytes > 0 && spec->reads != READS_CONFIRMED;
	for (uint32_t i = 0; i < spec->server_count; i++) {
		struct pool_server *server = &p->servers[i];
		server->spec = &spec->servers[i];
		const struct search_state *found =
		    in->searches ? searches_find(in->searches, spec, server->spec) : NULL;
		if (found) server_replicas_set_primary(server, found);
		else in->resolve(in->ctx, &server->spec->endpoint, server);
		if (b->plan) cluster_server_add(p, i, b->plan, in);
		b->has_names |= server->name != NULL;
		if (b->spec.gutter_ms > 0 && in->pending_deletes)
			server->notes = pending_list_get(in->pending_deletes, b->spec.name,
							 &server->spec->endpoint);
		server->id = identity_of(in->identities, p, server, b->cluster);
		server->alarms = server->notes ? pending_list_alarms(server->notes)
					       : identity_late_count(in->identities, server->id);
		server->outage = server->notes ? pending_list_outage(server->notes) : NULL;
		server->lag_count = identity_lag_count(in->identities, server->id);
		server->stats = is_in_force ? stats_server_get(p->stats, server->spec->ring_name)
					    : next_server_stats(&b->rings[0], p, server);
		/* While keys move only primaries are read: a replica may lack a key that has come.
		 */
		if (found && p->reads_replicas && is_in_force && !spec->transition)
			p->dest_count +=
			    server_replicas_add(p, server, found->result, in->proxy->rack,
						p->dest_base + p->dest_count, in->identities);
		give_way_each(32, i);
	}
	b->dest_count += p->dest_count;
	p->checks_labels = checks_labels(spec, in);
	/* A cache has no labels, and with a gutter a silent server must not delay the start. */
	p->asks_first = p->checks_labels && in->asks_first && spec->gutter_ms == 0;
	p->label_spec = spec;
	p->has_replicas = pool_is_replicated(spec);
	p->plain_timeout_ms = pool_plain_timeout_ms(spec);
	p->cluster = b->cluster;
	/* The new servers of a next ring get their labels only in the course of the change. */
	p->is_labelled = is_in_force && is_labelled(p, in);
	p->needs_labels = needs_labels(p, in);
	p->limits.makes_misses |= is_in_force && waits_for_agent(p, in);
	enum err e = pool_build_ring(p, site->before, &b->shared[index], where_out);
	return e == ERR_NONE && p->checks_labels ? pool_build_label(p) : e;
}

/* Why nothing of the pool may be served; ERR_NONE: it may. */
static enum err pool_fence(const struct server_pool *p, const struct snapshot_input *in)
{
	if (waits_for_agent(p, in)) return ERR_STALE;
	if (!p->checks_labels) return in->stale ? ERR_STALE : ERR_NONE;
	if (!in->labels || labels_allow(in->labels, p->cluster, p->spec, p->ring_label))
		return ERR_NONE;
	return ERR_OLD_RING;
}

/* --- the whole pool ------------------------------------------------------------------------ */

uint32_t built_pool_dest_count(const struct pool_spec *spec, const struct snapshot_input *in)
{
	uint32_t count = spec->server_count;
	if (pool_is_cluster(spec))
		return count + clusters_plan(in->clusters, spec->name)->replicas.count;
	if (spec->transition) return count + spec->transition->next->server_count;
	if (!in->searches || !reads_replicas(spec)) return count;
	for (uint32_t i = 0; i < spec->server_count; i++) {
		const struct search_state *found =
		    searches_find(in->searches, spec, &spec->servers[i]);
		if (found) count += server_replicas_count(found->result);
	}
	return count;
}

static enum err build_next(struct built_pool *b, const struct snapshot_input *in,
			   const struct pool_site *site, struct err_at *where_out)
{
	struct server_pool *p = &b->rings[0], *next = &b->rings[1];
	const enum err e = pool_build(b, b->spec.transition->next, in, site, where_out);
	p->next = next;
	p->in_transition = next->in_transition = true;
	next->label_spec = p->spec;
	next->has_replicas |= p->has_replicas;
	p->has_replicas = next->has_replicas;
	return e;
}

/* After build_next(), as the two rings of a transition know of each other's replicas. */
static void build_policies(struct built_pool *b, const struct snapshot_input *in)
{
	const struct transition *change = b->spec.transition;
	for (struct server_pool *p = b->rings; p < b->rings + b->ring_count; p++) {
		const struct pool_traits traits = {
			.has_gutter = b->spec.gutter_ms > 0 && in->pending_deletes,
			.has_replicas = p->has_replicas,
			.is_cluster = p->slots != NULL,
			.is_storage = p->is_labelled || (change && change->rules.storage),
		};
		p->policy = failure_policy_of(p->spec, traits);
	}
}

static enum err build_root(struct built_pool *b, const struct snapshot_input *in)
{
	struct server_pool *p = &b->rings[0];
	p->root = p->slots ? route_cluster_new(p) : route_hash_new(p);
	if (p->slots) p->slots_route = p->root;
	if (p->policy.has_gutter) p->gutter = route_gutter_new(p);
	if (p->root && p->next) p->root = route_dual_new(p->root);
	b->fence = pool_fence(p, in);
	b->waits = waits_for_agent(p, in);
	if (p->root && b->fence != ERR_NONE) p->root = route_fence_new(p->root, b->fence);
	/* For routes. The pool's own clients get restore_refusal(). */
	else if (p->root && p->spec->restoring && !pool_is_single(p->spec))
		p->root = route_fence_new(p->root, ERR_LOADING);
	return p->root ? ERR_NONE : ERR_NOMEM;
}

static uint64_t add_server(uint64_t digest, const struct pool_server *s)
{
	const uint64_t facts[] = { s->id, s->spec->ejected, s->spec->held };
	digest = XXH3_64bits_withSeed(facts, sizeof(facts), digest);
	return XXH3_64bits_withSeed(&s->addr.ss, s->addr.len, digest);
}

/* Each step of a transition counts as a change. */
static void build_digests(struct built_pool *b)
{
	struct server_pool *p = &b->rings[0];
	p->serves_nothing = b->fence != ERR_NONE || (p->slots && p->slots->is_down);
	const uint64_t facts[] = { p->serves_nothing, p->next ? p->serial : 0,
				   p->slots ? 0 : b->shared[0]->serial };
	uint64_t digest = XXH3_64bits(facts, sizeof(facts));
	for (uint32_t i = 0; i < p->spec->server_count; i++) {
		const struct server_copy *copy = p->servers[i].copy;
		digest = add_server(digest, &p->servers[i]);
		for (uint32_t k = 0; copy && k < copy->replica_count; k++)
			digest = add_server(digest, &copy->replicas[k]);
	}
	p->servers_digest = p->placement_digest = digest;
	if (p->slots)
		p->placement_digest = XXH3_64bits_withSeed(
		    p->slots->moving, sizeof(p->slots->moving), digest + p->slots->digest);
}

enum err built_pool_new(const struct pool_spec *spec, const struct snapshot_input *in,
			const struct pool_site *site, struct built_pool **pool_out,
			struct err_at *where_out)
{
	struct built_pool *b = xcalloc(1, sizeof(*b));
	b->refs = 1;
	b->dest_base = site->dest_base;
	b->cluster = xstrdup(site->cluster);
	b->identities = in->identities;
	b->is_stale = in->stale;
	b->label_changes = in->label_changes;
	b->checked_us = clock_now_us();
	pool_spec_share(&b->spec, spec);
	if (pool_is_cluster(spec))
		b->plan = cluster_plan_ref(clusters_plan(in->clusters, spec->name));
	enum err e = pool_build(b, &b->spec, in, site, where_out);
	if (e == ERR_NONE && spec->transition) e = build_next(b, in, site, where_out);
	if (e == ERR_NONE) build_policies(b, in);
	if (e == ERR_NONE) e = build_root(b, in);
	if (e == ERR_NONE) build_digests(b);
	else built_pool_unref(b);
	*pool_out = e == ERR_NONE ? b : NULL;
	return e;
}

/* --- may it stay? -------------------------------------------------------------------------- */

static bool has_same_labels(struct built_pool *b, const struct snapshot_input *in)
{
	const struct server_pool *p = &b->rings[0];
	if (b->is_stale != in->stale || b->waits != waits_for_agent(p, in) ||
	    p->checks_labels != checks_labels(p->spec, in) ||
	    p->is_labelled != is_labelled(p, in) || p->needs_labels != needs_labels(p, in))
		return false;
	if (b->label_changes != in->label_changes && pool_fence(p, in) != b->fence) return false;
	b->label_changes = in->label_changes;
	return true;
}

static bool has_same_addresses(struct built_pool *b, const struct snapshot_input *in)
{
	if (b->rings[0].has_replicas && in->searches &&
	    searches_have_news(in->searches, b->spec.name, b->checked_us))
		return false;
	for (uint32_t i = 0; b->has_names && in->has_moved && i < b->ring_count; i++)
		if (in->has_moved(in->ctx, &b->rings[i], b->checked_us)) return false;
	b->checked_us = clock_now_us();
	return true;
}

bool built_pool_is_current(struct built_pool *b, const struct pool_spec *spec,
			   const struct snapshot_input *in)
{
	const struct server_pool *p = &b->rings[0];
	if (!pool_spec_is_same(&b->spec, spec)) return false;
	/* These share destinations with other pools, so a worker has to see them all together. */
	if (p->shares_connections && (!b->cluster[0] || p->reads_replicas)) return false;
	return has_same_labels(b, in) && has_same_addresses(b, in);
}

/* --- life ---------------------------------------------------------------------------------- */

static void server_pool_fini(struct server_pool *p, struct identities *identities)
{
	for (uint32_t k = 0; k < p->spec->server_count; k++) {
		stats_server_unref(p->servers[k].stats);
		host_name_unref(p->servers[k].name);
		pending_list_unref(p->servers[k].notes);
		identity_release(identities, p->servers[k].id);
		server_replicas_fini(&p->servers[k], identities);
	}
	for (uint32_t i = 0; i < p->user_count; i++) stats_user_unref(p->users[i]);
	free(p->users);
	stats_pool_unref(p->stats);
	tls_context_unref(&p->tls);
	free(p->servers);
}

struct built_pool *built_pool_ref(struct built_pool *b)
{
	b->refs++;
	return b;
}

void built_pool_unref(struct built_pool *b)
{
	if (!b || --b->refs > 0) return;
	route_free(b->rings[0].root);
	route_free(b->rings[0].gutter);
	for (uint32_t i = 0; i < b->ring_count; i++) {
		server_pool_fini(&b->rings[i], b->identities);
		if (!b->shared[i] || --b->shared[i]->refs > 0) continue;
		ring_free(&b->shared[i]->ring);
		free(b->shared[i]);
	}
	pool_spec_fini(&b->spec);
	cluster_plan_unref(b->plan);
	free(b->cluster);
	free(b);
}

#include "agent/coordinate/pool/replicas.h"

#include <stdio.h>

#include "agent/config/agent_events.h"
#include "agent/coordinate/pool/veto.h"
#include "agent/promote/promoter.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"

struct replicas {
	struct promoter *promoter;
	json_t *former;	 /* the fleet's earlier ids (lineages); the drivers borrow it */
	bool is_asked;	 /* replicas_admit() was called since the last replicas_update() */
	bool has_wanted; /* the drivers know the servers of the pending spec */
	bool may_set_up;
};

/* The specs and rings that name the pool's servers. Each may be NULL. */
struct compared_rings {
	const struct spec *in_force, *wanted;
	const struct pool_spec *ring, *next;
};

static bool needs_driver(const struct pool_spec *pool, const struct server_spec *s)
{
	return s && s->replicas.count > 0 && pool_is_coordinated(pool);
}

static bool has_replicas(const struct pool_spec *pool)
{
	return pool && pool_is_coordinated(pool) && pool_is_replicated(pool);
}

/* Returns the server `name` of `pool`, or NULL. Always returns NULL for a Redis Cluster pool. Such
 * a pool lists only seed nodes. The promoter must never manage a seed node, even one that has the
 * name of a server from before the pool's switch to Redis Cluster. */
static const struct server_spec *server_in(const struct pool_spec *pool, const char *name)
{
	return pool && !pool_is_cluster(pool) ? pool_spec_server(pool, name) : NULL;
}

static void read_former(struct managed_pool *mp)
{
	const struct mirror_node *node = mirror_data(mp->c->mirror, "cluster");
	json_t *doc = json_loadb(node->data.p, node->data.n, 0, NULL);
	const json_t *former = json_object_get(doc, "former");
	json_array_clear(mp->replicas->former);
	for (size_t i = 0; i < json_array_size(former); i++)
		if (json_is_string(json_array_get(former, i)))
			json_array_append(mp->replicas->former, json_array_get(former, i));
	json_decref(doc);
}

static void fill_settings(struct managed_pool *mp, const struct spec *options, const char *server,
			  struct server_driver_plan *plan)
{
	struct case_settings *s = &plan->settings;
	snprintf(s->cluster, sizeof(s->cluster), "%s", mp->c->lineage);
	snprintf(s->pool, sizeof(s->pool), "%s", mp->name);
	snprintf(s->server, sizeof(s->server), "%s", server);
	s->former = mp->replicas->former;
	s->may_set_up = mp->replicas->may_set_up;
	s->is_automatic = pool_promoted_by(plan->pool) == PROMOTED_BY_AGENT;
	s->needs_two = plan->pool->write_copies_min > 1;
	s->uses_all_databases = pool_is_single(plan->pool);
	s->confirms_loss = s->mode == CASE_CANDIDATE && options->confirm_loss != 0 &&
			   (!mp->has_state || options->confirm_loss == mp->state.epoch);
	s->accepts_worse = options->moving.accept_worse;
	if (pool_write_copies(plan->pool) > 1) s->confirm_ms = pool_confirm_ms(plan->pool);
	s->moves_keys = mp->has_state && mp->state.transition != NULL;
	s->was_labelled = mp->has_state && mp->state.labelled;
	s->interval_ms = options->health.interval_ms;
	s->timeout_ms = options->health.timeout_ms;
	s->fall = options->health.fall;
	s->waits_for_busy = options->health.waits_for_busy;
}

/* Set the mode, the pool and the server in *plan. Returns false if the server needs no driver. */
static bool choose_mode(const struct compared_rings *from, const char *name, bool has_record,
			struct server_driver_plan *plan)
{
	const struct server_spec *now = server_in(from->ring, name);
	const struct server_spec *next = server_in(from->next, name);
	const struct pool_spec *wanted_pool = from->wanted ? from->wanted->pool : NULL;
	const struct server_spec *wanted = server_in(wanted_pool, name);
	/* While a transition replaces the server's machine, both rings have `name`, with different
	 * addresses. Use the address in the next ring: replicas that an operator adds or removes
	 * meanwhile belong to the new machine. */
	const struct server_spec *used = next ? next : now;
	const struct pool_spec *used_ring = next ? from->next : from->ring;
	if (needs_driver(wanted_pool, wanted)) plan->wanted = wanted;
	if (needs_driver(from->ring, now) || needs_driver(from->next, next)) {
		plan->settings.mode = CASE_IN_FORCE;
		plan->pool = needs_driver(from->ring, now) ? from->ring : from->next;
		plan->listed = plan->pool == from->ring ? now : next;
	} else if (plan->wanted) {
		plan->settings.mode = CASE_CANDIDATE;
		plan->pool = wanted_pool;
		if (used && !server_is_replicated(used_ring, used)) plan->in_use = &used->endpoint;
	} else if (used && has_record) {
		plan->settings.mode =
		    pool_is_coordinated(used_ring) ? CASE_PLAIN : CASE_HANDED_OVER;
		plan->pool = used_ring;
		plan->listed = used;
	}
	return plan->pool != NULL;
}

static bool has_address(const struct server_spec *server, const char *address)
{
	struct replica_spec instance;
	if (replica_spec_parse(address, &instance) != NULL) return false;
	const bool has = server_instance_index(server, &instance.endpoint) >= 0;
	replica_spec_fini(&instance);
	return has;
}

/* True if the record lists machines that no longer belong to this server. For example, a spec
 * replaces the server's machine A by B, and B is recorded as the primary. Then the spec is
 * withdrawn, or its transition is aborted. The server is A again, but the record still names B.
 * That record must not be used, or A would become a replica of B. */
static bool is_stale(const struct server_driver_plan *plan, const struct primary_record *record)
{
	if (!record || plan->settings.mode == CASE_IN_FORCE) return false;
	const struct server_spec *server = plan->listed ? plan->listed : plan->wanted;
	if (has_address(server, record->primary.address)) return false;
	for (uint32_t i = 0; plan->listed && i < record->follower_count; i++)
		if (has_address(server, record->followers[i].address)) return false;
	return true;
}

static void plan_server(struct managed_pool *mp, const struct compared_rings *from,
			const char *name, const char *ring_id)
{
	struct promoter *promoter = mp->replicas->promoter;
	const struct primary_record *record = promoter_record(promoter, name);
	const struct state_transition *t = mp->has_state ? mp->state.transition : NULL;
	struct server_driver_plan plan = { 0 };
	if (t && transition_is_lost(&t->rules, name)) return;
	if (!choose_mode(from, name, record != NULL, &plan) || is_stale(&plan, record)) return;
	const bool is_candidate = plan.settings.mode == CASE_CANDIDATE;
	const struct spec *options = is_candidate ? from->wanted : from->in_force;
	fill_settings(mp, options, name, &plan);
	snprintf(plan.settings.ring, sizeof(plan.settings.ring), "%s", ring_id);
	/* Count the nannies' votes only with the Redis probe. Other probes cannot tell that a Redis
	 * hangs. */
	const bool has_votes = record && !is_candidate && plan.pool == from->ring &&
			       options->health.probe == PROBE_REDIS;
	promoter_plan(promoter, &plan,
		      has_votes ? veto_read(mp, plan.listed, record) : NANNIES_UNDECIDED);
}

/* Set from->ring and from->next. Returns false if a ring or the options in force have not been read
 * yet. */
static bool read_sources(struct managed_pool *mp, struct compared_rings *from)
{
	bool is_pending = false;
	if (!mp->has_state) return true;
	from->ring = managed_pool_ring(mp, &is_pending);
	if (!from->ring || !from->in_force) return false;
	if (!mp->state.transition) return true;
	if (!managed_pool_read_rings(mp)) return false;
	from->next = &mp->next_body->pools[0];
	return true;
}

static void plan_servers(struct managed_pool *mp, const struct spec *in_force,
			 const struct spec *wanted)
{
	struct replicas *r = mp->replicas;
	struct compared_rings from = { .in_force = in_force, .wanted = wanted };
	char ring_id[LABEL_RING_CHARS + 1] = "";
	r->has_wanted = false;
	if (!read_sources(mp, &from)) return;
	const struct pool_spec *pools[] = { from.ring, from.next, wanted ? wanted->pool : NULL };
	const struct pool_spec *first = pools[0] ? pools[0] : pools[2];
	if (!first || (first->protocol != PROTOCOL_REDIS && !has_replicas(pools[2]))) return;
	if (!promoter_begin(r->promoter, has_replicas(pools[0]) || has_replicas(pools[1]) ||
					     has_replicas(pools[2])))
		return;
	read_former(mp);
	if (from.ring) snprintf(ring_id, sizeof(ring_id), "%s", managed_pool_ring_id(mp));
	else pool_label_ring(first, ring_id);
	for (size_t i = 0; i < sizeof(pools) / sizeof(*pools); i++) {
		for (uint32_t k = 0; pools[i] && k < pools[i]->server_count; k++) {
			const char *name = pools[i]->servers[k].ring_name;
			if ((i < 1 || !server_in(pools[0], name)) &&
			    (i < 2 || !server_in(pools[1], name)))
				plan_server(mp, &from, name, ring_id);
		}
	}
	promoter_end(r->promoter);
	r->has_wanted = wanted != NULL;
}

void replicas_update(struct managed_pool *mp, const struct spec *in_force,
		     const struct spec *wanted)
{
	struct replicas *r = mp->replicas;
	/* Other checks, such as admit_servers(), can refuse a pending spec before replicas_admit()
	 * is called. So if the last pass did not call replicas_admit(), do not touch the servers of
	 * the pending spec. */
	if (!r->is_asked) wanted = NULL;
	r->is_asked = false;
	r->may_set_up = false;
	plan_servers(mp, in_force, wanted);
}

enum replicas_verdict replicas_admit(struct managed_pool *mp, const struct spec *in_force,
				     const struct spec *wanted, struct err_at *where_out)
{
	struct replicas *r = mp->replicas;
	char why[REPORT_WHY_SIZE];
	if (!has_replicas(wanted->pool)) return REPLICAS_READY;
	r->is_asked = true;
	/* If the options in force are unknown, admit the spec unchecked. Waiting would deadlock:
	 * the check needs the drivers, the drivers need the options, and the options become known
	 * only when this spec is applied. */
	if (mp->has_state && !in_force) return REPLICAS_READY;
	if (!r->has_wanted) plan_servers(mp, in_force, wanted);
	if (!r->has_wanted) return REPLICAS_NOT_YET;
	const enum admission verdict = promoter_admission(r->promoter, &r->may_set_up, why);
	if (verdict == ADMISSION_GOOD) return REPLICAS_READY;
	if (r->may_set_up) plan_servers(mp, in_force, wanted);
	if (verdict != ADMISSION_REFUSED) return REPLICAS_NOT_YET;
	snprintf(where_out->where, sizeof(where_out->where), "%.150s", wanted->label);
	snprintf(where_out->why, sizeof(where_out->why), "%.*s", (int)sizeof(where_out->why) - 1,
		 why);
	return REPLICAS_REFUSED;
}

void replicas_observe(const struct managed_pool *mp, struct agent_metrics *m)
{
	json_t *servers = promoter_reports(mp->replicas->promoter);
	agent_metrics_copies(m, mp->name, servers);
	json_decref(servers);
}

json_t *replicas_reports(const struct managed_pool *mp)
{
	return promoter_reports(mp->replicas->promoter);
}

const struct primary_record *replicas_record(const struct managed_pool *mp, const char *server)
{
	return promoter_record(mp->replicas->promoter, server);
}

const char *replicas_problem(const struct managed_pool *mp)
{
	return promoter_problem(mp->replicas->promoter);
}

static void on_change(void *ctx)
{
	managed_pool_run_in(ctx, 0);
}

static void on_event(void *ctx, const char *what, const char *server, const char *why)
{
	struct managed_pool *mp = ctx;
	struct arena a = { 0 };
	const struct diagnosis_context scene =
	    managed_pool_scene(mp, shard_statuses_read(&a, arena_hold(&a, replicas_reports(mp))));
	const bool is_bad = strcmp(what, agent_event_name(AGENT_EVENT_UNPROTECTED)) == 0;
	const char *help =
	    is_bad ? diagnosis_of_shard(&a, &scene, array_find(scene.shards, server)) : NULL;
	managed_pool_announce_server(mp, what, server,
				     help != NULL ? arena_printf(&a, "%s; %s", why, help) : why);
	arena_fini(&a);
}

struct replicas *replicas_new(struct managed_pool *mp)
{
	struct coordination *c = mp->c;
	struct replicas *r = xcalloc(1, sizeof(*r));
	const struct primaries_node_home home = { c->loop, c->store, &c->leadership,
						  c->events.serials, c->lineage };
	const struct promoter_events events = { on_change, on_event, mp };
	r->promoter = promoter_new(&home, c->mirror, mp->name, &events);
	r->former = json_array();
	return r;
}

void replicas_forget(struct managed_pool *mp)
{
	struct replicas *r = mp->replicas;
	promoter_stop(r->promoter);
	r->is_asked = r->has_wanted = r->may_set_up = false;
}

void replicas_free(struct replicas **replicas)
{
	struct replicas *r = *replicas;
	if (!r) return;
	promoter_free(&r->promoter);
	json_decref(r->former);
	free(r);
	*replicas = NULL;
}

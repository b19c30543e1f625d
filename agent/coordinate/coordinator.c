#include "agent/coordinate/coordinator.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/ejector.h"
#include "agent/coordinate/fault_log.h"
#include "agent/coordinate/gutter_gauges.h"
#include "agent/coordinate/host_releases.h"
#include "agent/coordinate/nanny_choice.h"
#include "agent/coordinate/origins_node.h"
#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/pool/replicas.h"
#include "agent/coordinate/pool_pass.h"
#include "agent/coordinate/pool_status.h"
#include "agent/coordinate/restart_log.h"
#include "agent/coordinate/routes_log.h"
#include "agent/coordinate/spec/apply_spec.h"
#include "agent/coordinate/spec/dns_spec.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/shared_servers.h"
#include "agent/coordinate/spec/spec_defaults.h"
#include "agent/coordinate/split/splitter.h"
#include "agent/coordinate/walker.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/replica_report.h"

enum { YIELD_AGAIN_US = 60000000, UNABLE_MS = 5000, FREE_AFTER_MS = 1000 };

struct coordinator {
	struct coordination shared; /* all that the parts see */
	struct routes_log routes;
	struct fault_log faults;
	struct host_releases releases;
	struct restart_log restarts;
	struct nanny_choice nannies;
	struct origins_node origins;
	/* Removed pools. The first `removed_calls` calls of the store may still call back into
	 * them. */
	struct managed_pool *removed;
	uint64_t removed_calls;
	uint64_t yielded_us; /* when we last let another agent be elected; monotonic */
	uint64_t unread_us;  /* since when `cluster` or `pools` has not arrived; 0: both have */
};

/* --- gauges -------------------------------------------------------------------------------- */

void coordinator_observe(const struct coordinator *c, struct agent_metrics *m)
{
	if (!c->shared.elected) return;
	for (const struct managed_pool *mp = c->shared.pools; mp; mp = mp->next) {
		if (mp->has_spec) {
			struct agent_pool_metrics *pool = agent_metrics_pool(m, mp->name);
			pool_observe(mp, pool);
			gutter_gauges_observe(mp, pool);
			pool->managed[AGENT_MANAGED_servers_restarted] =
			    restart_log_count(&c->restarts, mp);
		}
		replicas_observe(mp, m);
	}
}

static bool is_all_away(const json_t *report)
{
	const json_t *copies = json_object_get(report, "copies");
	for (size_t i = 0; i < json_array_size(copies); i++) {
		const char *role =
		    json_string_value(json_object_get(json_array_get(copies, i), "role"));
		if (role && strcmp(role, replica_role_name(REPLICA_ROLE_AWAY)) != 0) return false;
	}
	return true;
}

json_t *coordinator_unreached(const struct coordinator *c)
{
	json_t *out = json_object();
	for (const struct managed_pool *mp = c->shared.pools; mp; mp = mp->next) {
		json_t *reports = replicas_reports(mp), *away = json_object(), *report;
		const char *server;
		json_object_foreach (reports, server, report)
			if (is_all_away(report)) json_object_set_new(away, server, json_true());
		ejector_awaited(mp, away);
		if (json_object_size(away) > 0) json_object_set(out, mp->name, away);
		json_decref(away);
		json_decref(reports);
	}
	return out;
}

/* --- a pass -------------------------------------------------------------------------------- */

static void pool_add(struct coordination *c, const char *name)
{
	struct managed_pool *mp = managed_pool_new(c, name);
	mp->options = options_new();
	mp->apply = apply_spec_new();
	mp->shared = shared_servers_new();
	mp->barrier = barrier_new();
	mp->ejector = ejector_new();
	mp->walker = walker_new();
	mp->replicas = replicas_new(mp);
	mp->split = splitter_new(mp);
	mp->status = xcalloc(1, sizeof(*mp->status));
}

static void pool_forget(struct managed_pool *mp)
{
	options_forget(mp);
	apply_spec_forget(mp);
	shared_servers_forget(mp);
	dns_spec_forget(mp);
	ejector_forget(mp);
	barrier_forget(mp);
	walker_forget(mp);
	replicas_forget(mp);
	splitter_forget(mp);
	managed_pool_forget(mp);
	status_forget(mp->status);
}

static void pool_free(struct managed_pool *mp)
{
	pool_forget(mp);
	free(mp->options);
	free(mp->apply);
	free(mp->shared);
	free(mp->ejector);
	free(mp->barrier);
	free(mp->walker);
	replicas_free(&mp->replicas);
	free(mp->split);
	free(mp->status);
	managed_pool_free(mp);
}

static void pools_free(struct managed_pool **list)
{
	while (*list) {
		struct managed_pool *mp = *list;
		*list = mp->next;
		pool_free(mp);
	}
}

/* `listed`: the pools of the tree. A pool that has vanished without a tombstone is not removed. */
static bool pool_is_removed(const struct managed_pool *mp, const struct mirror_node *listed)
{
	return !mp->has_spec && !mp->has_state && !mp->behind && !mp->spec_loss.had_spec &&
	       !mp->spec_loss.missing_us && !mp->writing && !mp->status->writing &&
	       !mirror_lists(listed, mp->name);
}

static void coordinator_free_removed(struct coordinator *coordinator,
				     const struct mirror_node *listed)
{
	struct coordination *c = &coordinator->shared;
	if (coordinator->removed && store_has_answered(c->store, coordinator->removed_calls))
		pools_free(&coordinator->removed);
	for (struct managed_pool **at = &c->pools; *at;) {
		struct managed_pool *mp = *at;
		if (!pool_is_removed(mp, listed)) {
			at = &mp->next;
			continue;
		}
		log_info("pool %s is gone from the tree", mp->name);
		pool_forget(mp);
		*at = mp->next;
		mp->next = coordinator->removed;
		coordinator->removed = mp;
		coordinator->removed_calls = store_call_count(c->store);
	}
	if (coordinator->removed) coordination_run_in(c, FREE_AFTER_MS);
}

static bool read_cluster(struct coordination *c)
{
	const struct mirror_node *n = mirror_data(c->mirror, "cluster");
	if (n->state != MIRROR_OK) return false;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const char *lineage = json_string_value(json_object_get(doc, "lineage"));
	snprintf(c->lineage, sizeof(c->lineage), "%s", lineage ? lineage : "");
	json_int_t floor = json_integer_value(json_object_get(doc, "epoch_floor"));
	c->epoch_floor = floor > 0 ? (uint64_t)floor : 0;
	json_decref(doc);
	if (!c->lineage[0]) log_error("cluster has no lineage. %s", ADVISE(INIT, 0));
	return c->lineage[0] != 0;
}

/* Let another agent be elected: a newer program, or one that the store lets work. */
static void coordinator_stand_back(struct coordinator *c)
{
	const struct coordinator_events *events = &c->shared.events;
	uint64_t now = clock_now_us();
	if (!events->stand_back || (c->yielded_us && now - c->yielded_us < YIELD_AGAIN_US)) return;
	c->yielded_us = now;
	events->stand_back(events->ctx);
}

/* The store may refuse this agent alone, for example if it has another digest. */
static void coordinator_check_able(struct coordinator *coordinator)
{
	struct coordination *c = &coordinator->shared;
	const uint64_t now = clock_now_us();
	const bool has_read = mirror_data(c->mirror, "cluster")->state != MIRROR_PENDING &&
			      mirror_list(c->mirror, "pools")->state != MIRROR_PENDING;
	if (has_read) coordinator->unread_us = 0;
	else if (!coordinator->unread_us) coordinator->unread_us = now;
	if (!has_read) coordination_run_in(c, UNABLE_MS);
	const uint64_t ms =
	    has_read ? coordination_refused_ms(c) : (now - coordinator->unread_us) / 1000;
	if (ms < UNABLE_MS) return;
	const uint64_t yielded_us = coordinator->yielded_us;
	coordinator_stand_back(coordinator);
	if (coordinator->yielded_us != yielded_us)
		log_error("cannot coordinate: the tree's back end does not let this agent %s",
			  has_read ? "write" : "read");
}

static void coordinator_pass(void *ctx)
{
	struct coordinator *coordinator = ctx;
	struct coordination *c = &coordinator->shared;
	if (!c->elected || !c->connected) return;
	coordination_begin_pass(c);
	mirror_mark(c->mirror);
	barrier_note_silent(c);
	const struct mirror_node *pools = mirror_list(c->mirror, "pools");
	if (read_cluster(c) && pools->state == MIRROR_OK) {
		/* Each has to know which others there are: two may use one server. */
		for (uint32_t i = 0; i < pools->count; i++)
			if (!managed_pool_find(c, pools->names[i])) pool_add(c, pools->names[i]);
		c->outdated = false;
		host_releases_read(&coordinator->releases, c);
		for (struct managed_pool *mp = c->pools; mp; mp = mp->next) pool_pass(mp);
		coordinator_free_removed(coordinator, pools);
		barrier_deregister_silent(c);
		routes_log_update(&coordinator->routes, c);
		fault_log_update(&coordinator->faults, c);
		restart_log_update(&coordinator->restarts, c);
		nanny_choice_run(&coordinator->nannies, c);
		origins_node_run(&coordinator->origins, c);
		if (c->outdated) coordinator_stand_back(coordinator);
	}
	coordinator_check_able(coordinator);
	mirror_sweep(c->mirror);
	coordination_end_pass(c);
}

/* --- life ---------------------------------------------------------------------------------- */

struct coordinator *coordinator_new(struct io_loop *l, struct store *s, const char *agent_id,
				    const struct coordinator_times *times,
				    const struct coordinator_events *events)
{
	struct coordinator *c = calloc(1, sizeof(*c));
	if (!c) return NULL;
	c->shared = (struct coordination){ .loop = l,
					   .store = s,
					   .agent_id = strdup(agent_id),
					   .events = *events,
					   .times = *times,
					   .on_write_failed = ejector_forget_verdict };
	coordination_init(&c->shared, coordinator_pass, c);
	return c;
}

void coordinator_elect(struct coordinator *coordinator, bool elected)
{
	struct coordination *c = &coordinator->shared;
	coordination_elect(c, elected);
	if (elected) failpoint("elected");
	coordinator->unread_us = 0;
	routes_log_forget(&coordinator->routes);
	fault_log_forget(&coordinator->faults);
	host_releases_forget(&coordinator->releases, c);
	spec_defaults_forget(c);
	restart_log_forget(&coordinator->restarts);
	nanny_choice_forget(&coordinator->nannies);
	origins_node_forget(&coordinator->origins);
	barrier_forget_silent(c);
	for (struct managed_pool *mp = c->pools; mp; mp = mp->next) pool_forget(mp);
	if (elected) {
		mirror_changed(c->mirror, NULL);
		coordination_run_in(c, 0);
		return;
	}
	mirror_mark(c->mirror);
	mirror_sweep(c->mirror);
}

void coordinator_session(struct coordinator *c, enum store_session session)
{
	c->shared.connected = session != STORE_LOST;
	if (!c->shared.connected) return;
	barrier_watch_anew(&c->shared);
	for (struct managed_pool *mp = c->shared.pools; mp; mp = mp->next) mp->is_at_rest = false;
	mirror_changed(c->shared.mirror, NULL);
}

void coordinator_changed(struct coordinator *c, const char *path)
{
	if (c->shared.elected) mirror_changed(c->shared.mirror, path);
}

/* After the store: no write is under way any more. */
void coordinator_free(struct coordinator **c)
{
	if (!*c) return;
	struct coordination *shared = &(*c)->shared;
	pools_free(&shared->pools);
	pools_free(&(*c)->removed);
	barrier_forget_silent(shared);
	routes_log_forget(&(*c)->routes);
	fault_log_forget(&(*c)->faults);
	host_releases_forget(&(*c)->releases, shared);
	spec_defaults_forget(shared);
	restart_log_forget(&(*c)->restarts);
	nanny_choice_forget(&(*c)->nannies);
	origins_node_forget(&(*c)->origins);
	coordination_fini(shared);
	free(*c);
	*c = NULL;
}

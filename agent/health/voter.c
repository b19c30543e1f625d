#include "agent/health/voter.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/health/members.h"
#include "agent/health/nanny.h"
#include "agent/notify/agent_metrics.h"
#include "agent/store/chain.h"
#include "agent/store/ephemeral.h"
#include "agent/store/mirror.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/restarts.h"
#include "common/model/pool/spec.h"

/* --- what the nanny is to look after, and where its votes go ------------------------------- */

static void voter_count(struct voter *voter, const struct nanny_vote *v)
{
	agent_count(voter->metrics, AGENT_METRIC_vote_changes);
	if (v->bad) metric_add(&voter->metrics->m[AGENT_METRIC_votes], 1);
	else metric_sub(&voter->metrics->m[AGENT_METRIC_votes], 1);
	log_notice("pool %s: server %s is %s%s%s", v->pool, v->server, v->bad ? "bad" : "good",
		   v->bad ? ": " : "", v->bad ? v->why : "");
}

static void voter_on_vote(void *ctx, const struct nanny_vote *v)
{
	struct voter *voter = ctx;
	char node[NODE_NAME_MAX], path[STORE_PATH_MAX];
	if (v->restarted) log_notice("pool %s: server %s was restarted", v->pool, v->server);
	if (v->restarted) restarts_record(voter->restarts, v->pool, v->server, v->process);
	if (!v->changed && !v->bad) return;
	if (v->changed) voter_count(voter, v);
	node_name(node, v->server);
	pool_path(path, v->pool, "votes/%.150s/%.100s", node, voter->config->id);
	if (!v->bad) {
		keeper_unset(voter->keeper, path);
		return;
	}
	json_t *doc = json_pack("{s:s, s:o, s:I, s:b, s:b, s:b}", "why", v->why, "address",
				json_sprintf("%.280s:%u", v->host, v->port), "since",
				(json_int_t)v->since_ms, "refuses", v->refuses, "presumed",
				v->is_presumed, "untested", v->is_untested);
	if (v->is_brief) json_object_set_new(doc, "brief", json_true());
	if (v->answers) json_object_set_new(doc, "answers", json_true());
	if (v->is_certain) json_object_set_new(doc, "certain", json_true());
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	if (text) keeper_set(voter->keeper, path, slice_of(text), true);
	free(text);
	json_decref(doc);
}

static void seat_path(const struct voter *voter, char path[STORE_PATH_MAX])
{
	snprintf(path, STORE_PATH_MAX, "lock/nanny/%.255s", voter->config->id);
}

void voter_register(struct voter *voter)
{
	char path[STORE_PATH_MAX];
	if (voter->is_fresh) return;
	json_t *doc = json_pack("{s:s?}", "abstains",
				voter->why_abstaining[0] ? voter->why_abstaining : NULL);
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	seat_path(voter, path);
	if (text) keeper_set(voter->keeper, path, slice_of(text), true);
	free(text);
	json_decref(doc);
}

static void voter_on_abstain(void *ctx, const char *why)
{
	struct voter *voter = ctx;
	log_notice(why ? "nanny abstains: %s" : "nanny votes again%s", why ? why : "");
	snprintf(voter->why_abstaining, sizeof(voter->why_abstaining), "%s", why ? why : "");
	voter_register(voter);
}

/* A nanny that does not vote against a server finds it good. So a chosen one gets its seat only
 * when it has an opinion of every server. */
static void voter_on_opinions(void *ctx)
{
	struct voter *voter = ctx;
	if (!voter->is_fresh || !voter->knows_pools || !nanny_has_opinions(voter->nanny)) return;
	voter->is_fresh = false;
	voter_register(voter);
}

void voter_stop(struct voter *voter)
{
	char path[STORE_PATH_MAX];
	seat_path(voter, path);
	voter->is_fresh = true;
	voter->knows_pools = false;
	keeper_unset(voter->keeper, path);
	nanny_want(voter->nanny, NULL, 0);
	nanny_free(&voter->nanny);
	voter->why_abstaining[0] = '\0';
	voter_fini(voter);
	mirror_mark(voter->mirror);
	mirror_sweep(voter->mirror);
}

void voter_start(struct voter *voter, struct io_loop *loop)
{
	struct nanny_events events = { .on_vote = voter_on_vote,
				       .on_abstain = voter_on_abstain,
				       .on_opinions = voter_on_opinions,
				       .ctx = voter,
				       .script_dir = voter->config->scripts_dir,
				       .seed = clock_wall_us() };
	voter->is_fresh = voter->config->nanny == NANNY_AUTO;
	voter->nanny = nanny_new(loop, &events);
}

/* --- what to probe ------------------------------------------------------------------------- */

/* pools/P/health as the coordinator wrote it, read with the code that reads it in specs; the spec
 * around it is only a frame. NULL: they are of no use. */
static struct spec *voter_health(const struct pool_spec *pool, const char *path,
				 const struct mirror_node *node)
{
	struct spec *spec = NULL;
	struct config_issues issues = { 0 };
	json_t *doc = json_pack(
	    "{s:s, s:s, s:[s], s:o?}", "protocol", protocol_name(pool->protocol), "mode", "cache",
	    "servers", "frame:1", "health", json_loadb(node->data.p, node->data.n, 0, NULL));
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	if (text && spec_parse(text, strlen(text), pool->name, path, &spec, &issues) != ERR_NONE)
		log_warn("%s is not valid: these servers are not probed", path);
	config_issues_fini(&issues);
	free(text);
	json_decref(doc);
	return spec;
}

/* What a nanny borrows of one pool. */
struct pool_order {
	struct spec *spec;
	struct members members;
	struct nanny_server *servers;
};

static struct nanny_pool order_fill(struct pool_order *o, const struct pool_spec *pool)
{
	const struct transition *t = pool->transition;
	const bool uses_next = t && !t->rules.storage && t->rules.phases[0] != PHASE_PREPARE;
	o->members = members_of(pool, uses_next ? t->next : NULL);
	o->servers = xcalloc(o->members.count + 1, sizeof(*o->servers));
	for (uint32_t i = 0; i < o->members.count; i++) {
		const struct pool_member *m = &o->members.items[i];
		const struct server_spec *s = m->server;
		o->servers[i] = (struct nanny_server){ m->name, s->endpoint.host, s->endpoint.port,
						       s->ejected, server_login_of(m->pool, s) };
	}
	/* Only a Redis probe notices a restart, after which a Redis may have stale values. */
	const bool may_stay =
	    pool->protocol == PROTOCOL_MEMCACHED || o->spec->health.probe == PROBE_REDIS;
	return (struct nanny_pool){ .name = pool->name,
				    .health = o->spec->health,
				    .gutter_ms = may_stay ? pool->gutter_ms : 0,
				    .timeout_ms =
					pool->protocol == PROTOCOL_REDIS ? pool->timeout_ms : 0,
				    .has_replicas = pool_is_replicated(pool),
				    .servers = o->servers,
				    .server_count = o->members.count };
}

void voter_follow(struct voter *voter, const struct topology *t)
{
	if (!t) return;
	struct nanny_pool *pools = xcalloc(t->pool_count + 1, sizeof(*pools));
	struct pool_order *orders = xcalloc(t->pool_count + 1, sizeof(*orders));
	json_t *health_ids = json_object();
	uint32_t count = 0, place = 0;
	bool is_pending = false;
	mirror_mark(voter->mirror);
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const char *name = t->pools[i].name;
		char path[STORE_PATH_MAX];
		if (pool_is_cluster(&t->pools[i])) continue; /* it checks its own nodes */
		pool_path(path, name, "health");
		const struct mirror_node *node = mirror_data(voter->mirror, path);
		is_pending |= node->state == MIRROR_PENDING;
		if (node->state != MIRROR_OK) continue;
		json_t *id = json_integer(node->stat.mzxid);
		json_object_set_new(health_ids, name, id);
		if (json_equal(id, json_object_get(voter->health_ids, name)) &&
		    topology_same_pool(voter->followed, &t->pools[i], &place)) {
			pools[count++] = (struct nanny_pool){ .name = name, .is_same = true };
			continue;
		}
		orders[count].spec = voter_health(&t->pools[i], path, node);
		if (!orders[count].spec) continue;
		pools[count] = order_fill(&orders[count], &t->pools[i]);
		count++;
	}
	mirror_sweep(voter->mirror);
	nanny_want(voter->nanny, pools, count);
	for (uint32_t i = 0; i < count; i++) {
		spec_free(&orders[i].spec);
		members_fini(&orders[i].members);
		free(orders[i].servers);
	}
	free(orders);
	free(pools);
	voter_fini(voter);
	voter->followed = topology_share(t);
	voter->health_ids = health_ids;
	voter->knows_pools = !is_pending;
	voter_on_opinions(voter);
}

void voter_fini(struct voter *voter)
{
	topology_free(&voter->followed);
	json_decref(voter->health_ids);
	voter->health_ids = NULL;
}

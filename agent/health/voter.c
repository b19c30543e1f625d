#include "agent/health/voter.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/health/nanny.h"
#include "agent/notify/agent_metrics.h"
#include "agent/store/chain.h"
#include "agent/store/ephemeral.h"
#include "agent/store/mirror.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/spec.h"

/* --- what the nanny is to look after, and where its votes go ------------------------------- */

static void voter_on_vote(void *ctx, const struct nanny_vote *v)
{
	struct voter *voter = ctx;
	char node[NODE_NAME_MAX], path[STORE_PATH_MAX];
	if (v->restarted) log_notice("pool %s: server %s was restarted", v->pool, v->server);
	if (!v->changed) return;
	agent_count(voter->metrics, AGENT_METRIC_vote_changes);
	if (v->bad) metric_add(&voter->metrics->m[AGENT_METRIC_votes], 1);
	else metric_sub(&voter->metrics->m[AGENT_METRIC_votes], 1);
	node_name(node, v->server);
	pool_path(path, v->pool, "votes/%.150s/%.100s", node, voter->config->id);
	log_notice("pool %s: server %s is %s%s%s", v->pool, v->server, v->bad ? "bad" : "good",
		   v->bad ? ": " : "", v->bad ? v->why : "");
	if (!v->bad) {
		keeper_unset(voter->keeper, path);
		return;
	}
	json_t *doc = json_pack("{s:s, s:o, s:I}", "why", v->why, "address",
				json_sprintf("%.280s:%u", v->host, v->port), "since",
				(json_int_t)v->since_ms);
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	if (text) keeper_set(voter->keeper, path, slice_of(text), true);
	free(text);
	json_decref(doc);
}

void voter_register(struct voter *voter)
{
	char path[STORE_PATH_MAX];
	json_t *doc = json_pack("{s:s?}", "abstains", voter->doubt[0] ? voter->doubt : NULL);
	char *text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
	snprintf(path, sizeof(path), "lock/nanny/%.255s", voter->config->id);
	if (text) keeper_set(voter->keeper, path, slice_of(text), true);
	free(text);
	json_decref(doc);
}

static void voter_on_abstain(void *ctx, const char *why)
{
	struct voter *voter = ctx;
	log_notice(why ? "nanny abstains: %s" : "nanny votes again%s", why ? why : "");
	snprintf(voter->doubt, sizeof(voter->doubt), "%s", why ? why : "");
	voter_register(voter);
}

void voter_start(struct voter *voter, struct io_loop *loop)
{
	struct nanny_events events = { .on_vote = voter_on_vote,
				       .on_abstain = voter_on_abstain,
				       .ctx = voter,
				       .script_dir = voter->config->scripts_dir,
				       .seed = clock_wall_us() };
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

static void fill_pool(const struct pool_spec *pool, const struct spec *spec,
		      struct nanny_server *servers, struct nanny_pool *out)
{
	for (uint32_t i = 0; i < pool->server_count; i++)
		servers[i] =
		    (struct nanny_server){ pool->servers[i].ring_name,
					   pool->servers[i].endpoint.host,
					   pool->servers[i].endpoint.port, pool->servers[i].ejected,
					   server_login_of(pool, &pool->servers[i]) };
	*out = (struct nanny_pool){ .name = pool->name,
				    .health = spec->health,
				    .servers = servers,
				    .server_count = pool->server_count };
}

void voter_follow(struct voter *voter, const struct topology *t)
{
	if (!t) return;
	struct nanny_pool *pools = xcalloc(t->pool_count + 1, sizeof(*pools));
	struct spec **specs = xcalloc(t->pool_count + 1, sizeof(*specs));
	struct nanny_server **servers = xcalloc(t->pool_count + 1, sizeof(*servers));
	json_t *health_ids = json_object();
	uint32_t count = 0, place = 0;
	mirror_mark(voter->mirror);
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const char *name = t->pools[i].name;
		char path[STORE_PATH_MAX];
		if (pool_is_cluster(&t->pools[i])) continue; /* it checks its own nodes */
		pool_path(path, name, "health");
		const struct mirror_node *node = mirror_data(voter->mirror, path);
		if (node->state != MIRROR_OK) continue;
		json_t *id = json_integer(node->stat.mzxid);
		json_object_set_new(health_ids, name, id);
		if (json_equal(id, json_object_get(voter->health_ids, name)) &&
		    topology_same_pool(voter->followed, &t->pools[i], &place)) {
			pools[count++] = (struct nanny_pool){ .name = name, .is_same = true };
			continue;
		}
		struct spec *spec = voter_health(&t->pools[i], path, node);
		if (!spec) continue;
		specs[count] = spec;
		servers[count] = xcalloc(t->pools[i].server_count + 1, sizeof(**servers));
		fill_pool(&t->pools[i], spec, servers[count], &pools[count]);
		count++;
	}
	mirror_sweep(voter->mirror);
	nanny_want(voter->nanny, pools, count);
	for (uint32_t i = 0; i < count; i++) {
		spec_free(&specs[i]);
		free(servers[i]);
	}
	free(servers);
	free(specs);
	free(pools);
	voter_fini(voter);
	voter->followed = topology_share(t);
	voter->health_ids = health_ids;
}

void voter_fini(struct voter *voter)
{
	topology_free(&voter->followed);
	json_decref(voter->health_ids);
	voter->health_ids = NULL;
}

#include "agent/ctl/cluster_guard.h"

#include "agent/view/out.h"

#define SEEDS	      ". To change the seeds, give the pool other `servers` with pool set"
#define ADDS_SHARD    "`redis-cli --cluster add-node`, then `rebalance`" SEEDS
#define REMOVES_SHARD "`redis-cli --cluster reshard`, then `del-node`" SEEDS
#define REPLACES_NODE "add a replica, and send it CLUSTER FAILOVER" SEEDS
#define MOVES_SLOTS   "`redis-cli --cluster rebalance --cluster-weight`"
#define JUDGES_NODES  "the Cluster finds failed nodes by itself, and CLUSTER FAILOVER replaces one"

static const struct {
	const char *command, *tool;
} tools[] = {
	{ "expand", ADDS_SHARD },
	{ "server add", ADDS_SHARD },
	{ "shrink", REMOVES_SHARD },
	{ "server remove", REMOVES_SHARD },
	{ "replace", REPLACES_NODE },
	{ "server move", REPLACES_NODE },
	{ "reweight", MOVES_SLOTS },
	{ "server reweight", MOVES_SLOTS },
	{ "server rename", "a shard has the name that its primary announces" },
	{ "server eject", JUDGES_NODES },
	{ "server restore", JUDGES_NODES },
	{ "server pin", JUDGES_NODES },
	{ "replica add", "`redis-cli --cluster add-node --cluster-slave`" },
	{ "replica remove", "`redis-cli --cluster del-node`" },
	{ "promote", "send the replica CLUSTER FAILOVER" },
};

enum ctl_exit cluster_guard(const struct ctl_command *command, const struct pool_view *now)
{
	const struct pool_spec *pool = now->spec != NULL ? now->spec->pool : view_pool(now);
	const char *tool = "see `redis-cli --cluster help`";
	if (pool == NULL || !pool_is_cluster(pool)) return CTL_OK;
	for (size_t i = 0; i < sizeof(tools) / sizeof(tools[0]); i++)
		if (strcmp(tools[i].command, command->name) == 0) tool = tools[i].tool;
	ctl_say(
	    "%s is a Redis Cluster, and Twinring changes nothing in it. The Cluster's own tools "
	    "do that: %s",
	    now->name, tool);
	return CTL_REFUSED;
}

void cluster_guard_seeds(const struct pool_spec *from, const struct pool_spec *to)
{
	if (from == NULL || !pool_is_cluster(from) || !pool_is_cluster(to)) return;
	for (uint32_t i = 0; i < from->server_count; i++)
		for (uint32_t k = 0; k < to->server_count; k++)
			if (server_spec_same_address(&from->servers[i], &to->servers[k])) return;
	out_note(
	    "note: %s keeps none of its seeds. If the new ones are of another Cluster, clients "
	    "get the keys of that Cluster",
	    to->name);
}

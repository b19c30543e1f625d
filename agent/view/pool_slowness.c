#include "agent/view/pool_slowness.h"

#include "agent/view/fault_list.h"
#include "agent/view/out.h"
#include "common/model/usage/slow_server.h"

void pool_slowness_add(json_t *pool, const json_t *reporter, const char *host)
{
	const json_t *told =
	    json_object_get(json_object_get(reporter, "slow_servers"), out_string(pool, "pool"));
	if (json_object_size(told) == 0) return;
	if (json_object_get(pool, "slow_servers") == NULL)
		json_object_set_new(pool, "slow_servers", json_object());
	json_t *sum = json_object_get(pool, "slow_servers"), *slow = NULL;
	const char *server = NULL;
	void *next = NULL;
	slow_servers_add(sum, told, host);
	json_object_foreach_safe(sum, next, server, slow)
	{
		if (fault_list_find(json_object_get(pool, "faults"), server) != NULL ||
		    fault_list_find(json_object_get(pool, "ejected"), server) != NULL)
			json_object_del(sum, server);
	}
	if (json_object_size(sum) == 0) json_object_del(pool, "slow_servers");
}

void pool_slowness_add_hosts(json_t *pool, const json_t *agents)
{
	const json_t *agent = NULL;
	size_t i = 0;
	json_array_foreach (agents, i, agent)
		pool_slowness_add(pool, agent, out_string(agent, "agent"));
}

json_t *pool_slowness_lines(const json_t *pool)
{
	json_t *lines = json_array(), *slow = NULL;
	const char *server = NULL;
	json_object_foreach (json_object_get(pool, "slow_servers"), server, slow)
		json_array_append_new(lines, slow_server_sentence(server, slow));
	return lines;
}

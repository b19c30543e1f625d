/* The texts follow the table of differences in deploy/doc/reference/twemproxy.md. */
#include "agent/ctl/doctor/differences.h"

#include "common/net/net.h"

static bool has_host_names(const struct pool_spec *pool)
{
	struct net_addr addr;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct endpoint *at = &pool->servers[i].endpoint;
		if (at->port != 0 && !net_addr_numeric(at->host, at->port, &addr)) return true;
	}
	return false;
}

static bool limits_clients(const struct config *config, const struct pool_spec *pool)
{
	for (uint32_t i = 0; i < config->listener_count; i++)
		if (config->listeners[i].pool != NULL &&
		    strcmp(config->listeners[i].pool, pool->name) == 0)
			return config->listeners[i].client_connections > 0;
	return false;
}

json_t *differences_of(const struct config *config, const struct pool_spec *pool)
{
	json_t *list = json_array();
	if (config->syntax != CONFIG_NUTCRACKER) return list;
	const bool is_redis = pool->protocol == PROTOCOL_REDIS;
	const struct {
		bool applies;
		const char *setting, *text;
	} rows[] = {
		{ is_redis && pool->redis_db != 0 && pool->auth_password != NULL, "redis_db",
		  "Twinring refuses this file: if Redis has a password, twemproxy uses database "
		  "0" },
		{ pool->auto_eject_hosts, "auto_eject_hosts",
		  "a closed idle connection is no failure, and probes test an ejected server" },
		{ pool->timeout_ms > 0, "timeout",
		  "only the late request fails, and the connection to its server stays open" },
		{ limits_clients(config, pool), "client_connections",
		  "Twinring enforces this limit; twemproxy ignores it" },
		{ true, "server_connections",
		  "each thread has its own connections, so servers see more of them, and clients' "
		  "requests can overtake each other; --threads 1 prevents both" },
		{ true, "--stats-port",
		  "port 22222 opens only with -s 22222, or under the name nutcracker" },
		{ true, "memory_max",
		  "buffers are limited to 1 GiB, so a larger pipeline must read its replies" },
		{ has_host_names(pool), "servers",
		  "host names are resolved for each new connection" },
		{ is_redis && pool->server_count > 1, "redis",
		  "a command with keys on several servers is split, or refused with CROSSSLOT" },
		{ is_redis && pool->server_count > 1, "redis",
		  "SORT with a BY or GET pattern is refused" },
	};
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		if (rows[i].applies)
			json_array_append_new(list,
					      json_pack("{s:s, s:s}", "setting", rows[i].setting,
							"text", rows[i].text));
	return list;
}

#include "proxy/sentinel/conflict.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>

#include "common/model/pool/replication.h"
#include "common/net/net.h"

static bool has_same_ip(const struct sockaddr *a, const struct sockaddr_storage *b)
{
	if (a == NULL || a->sa_family != b->ss_family) return false;
	if (a->sa_family == AF_INET)
		return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
		       ((const struct sockaddr_in *)b)->sin_addr.s_addr;
	return IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)a)->sin6_addr,
				  &((const struct sockaddr_in6 *)b)->sin6_addr);
}

static bool is_on_this_host(const struct endpoint *e)
{
	struct net_addr addr;
	struct ifaddrs *all = NULL;
	bool is_own = false;
	if (!net_addr_numeric(e->host, e->port, &addr)) return strcmp(e->host, "localhost") == 0;
	if (strncmp(e->host, "127.", 4) == 0) return true;
	if (getifaddrs(&all) != 0) return false;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		is_own |= has_same_ip(i->ifa_addr, &addr.ss);
	freeifaddrs(all);
	return is_own;
}

static bool listens_at(const struct listener_spec *l, const struct endpoint *e)
{
	for (uint32_t i = 0; i < l->listen.count; i++) {
		const struct listen_spec *at = &l->listen.items[i];
		const bool is_wildcard = at->host[0] == '\0' || strcmp(at->host, "0.0.0.0") == 0 ||
					 strcmp(at->host, "::") == 0;
		if (at->port != e->port) continue;
		if (is_wildcard ? is_on_this_host(e) : strcmp(at->host, e->host) == 0) return true;
	}
	return false;
}

static bool is_named_by(const struct listener_spec *l, const struct pool_spec *pool,
			struct err_at *where_out)
{
	for (uint32_t i = 0; i < pool->sentinels.count; i++) {
		if (!listens_at(l, &pool->sentinels.items[i].endpoint)) continue;
		snprintf(
		    where_out->why, sizeof(where_out->why),
		    "'sentinels' of pool '%.40s' names this listener, so the proxy would take a "
		    "proxy for the primary",
		    pool->name);
		return true;
	}
	return false;
}

static bool has_instance(const struct replica_list *list, const struct pool_spec *pool,
			 struct err_at *where_out)
{
	for (uint32_t i = 0; i < list->count; i++) {
		const struct endpoint *e = &list->items[i].endpoint;
		for (uint32_t k = 0; k < pool->server_count; k++) {
			if (server_instance_index(&pool->servers[k], e) < 0) continue;
			snprintf(where_out->why, sizeof(where_out->why),
				 "%.60s:%u is a Redis of pool '%.40s': announce a proxy's listener",
				 e->host, e->port, pool->name);
			return true;
		}
	}
	return false;
}

static bool has_conflict(const struct listener_spec *l, const struct pool_spec *pool,
			 struct err_at *where_out)
{
	for (uint32_t i = 0; i < l->sentinel->master_count; i++) {
		const struct master_spec *m = &l->sentinel->masters[i];
		if (strcmp(m->pool, pool->name) == 0 &&
		    (has_instance(&m->announce, pool, where_out) ||
		     has_instance(&m->replicas, pool, where_out)))
			return true;
	}
	return is_named_by(l, pool, where_out);
}

bool sentinel_find_conflict(const struct listener_spec *l, const struct topology *t,
			    struct err_at *where_out)
{
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (has_conflict(l, &t->pools[i], where_out)) return true;
	return false;
}

#include "agent/ctl/spec/unlisted_replicas.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/view/redis_query.h"
#include "common/base/memory.h"
#include "common/client/unlisted_replica.h"
#include "common/model/pool/replication.h"

enum { CHECKS_MAX = 200 }; /* the most instances to query at the same time */

static bool is_coordinated(const struct pool_spec *pool, const struct server_spec *server)
{
	return server != NULL && pool_is_coordinated(pool) && server_is_replicated(pool, server);
}

/* `queries` are the instances of one server. */
static bool check_server(const struct redis_query *queries, struct err_at *why_out)
{
	const uint32_t count = server_instance_count(queries->server);
	struct listed_instance *listed = xcalloc(count, sizeof(*listed));
	struct replica_links *links = xcalloc(count, sizeof(*links));
	for (uint32_t i = 0; i < count; i++) {
		listed[i].host = queries[i].endpoint.host;
		listed[i].port = queries[i].endpoint.port;
		if (queries[i].info == NULL) continue;
		replica_links_read(&links[i], slice_of(queries[i].info));
		listed[i].role = &queries[i].role;
		listed[i].links = &links[i];
	}
	snprintf(why_out->where, sizeof(why_out->where), "server %.100s",
		 queries->server->ring_name);
	const bool found = unlisted_replica_find(listed, count, why_out->why, sizeof(why_out->why));
	free(links);
	free(listed);
	return !found;
}

/* Query the instances in `queries`. The instances of one server must be adjacent. */
static bool check_servers(const struct pool_spec *pool, struct redis_query *queries, uint32_t count,
			  struct err_at *why_out)
{
	bool is_good = true;
	if (count > 0) redis_query_all(pool, queries, count);
	for (uint32_t i = 0; i < count && is_good; i += server_instance_count(queries[i].server))
		is_good = check_server(&queries[i], why_out);
	for (uint32_t i = 0; i < count; i++) redis_query_fini(&queries[i]);
	return is_good;
}

bool unlisted_replicas_check(const struct pool_spec *from, const struct pool_spec *to,
			     struct err_at *why_out)
{
	struct redis_query *queries = xcalloc(CHECKS_MAX, sizeof(*queries));
	uint32_t count = 0;
	bool is_good = true;
	for (uint32_t i = 0; i < to->server_count && is_good; i++) {
		const struct server_spec *s = &to->servers[i];
		if (!is_coordinated(to, s) ||
		    (from != NULL && is_coordinated(from, pool_spec_server(from, s->ring_name))))
			continue;
		if (count + server_instance_count(s) > CHECKS_MAX) {
			is_good = check_servers(to, queries, count, why_out);
			count = 0;
		}
		for (uint32_t k = 0; k < server_instance_count(s); k++)
			queries[count++] =
			    (struct redis_query){ .server = s,
						  .endpoint = server_instance_at(s, k).endpoint };
	}
	is_good = is_good && check_servers(to, queries, count, why_out);
	free(queries);
	return is_good;
}

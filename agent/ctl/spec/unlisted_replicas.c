#include "agent/ctl/spec/unlisted_replicas.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "agent/view/redis_query.h"
#include "agent/view/replica_status.h"
#include "agent/view/replica_survey.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"

enum { LOOKS_MAX = 200 }; /* the most instances to query at the same time */

static bool is_coordinated(const struct pool_spec *pool, const struct server_spec *server)
{
	return server != NULL && pool_is_coordinated(pool) && server_is_replicated(pool, server);
}

/* Warn if `primary` has unlisted replicas. `copies` are the Redis instances that the spec lists for
 * the server. Comparing addresses is not enough, because the spec may list a replica by a host name
 * or a NAT address. So count the listed instances that replicate from the primary, and warn only if
 * the primary reports more replicas than that. */
static void warn_of_primary(const struct redis_query *primary, const struct redis_query *copies)
{
	const uint32_t count = server_copy_count(primary->server);
	json_t *unmatched = replica_survey_linked(primary->info), *unused;
	const size_t linked_count = json_object_size(unmatched);
	size_t following = 0;
	for (uint32_t i = 0; i < count; i++) {
		json_t *address = replica_address_json(&copies[i].endpoint);
		const struct redis_role *role = &copies[i].role;
		/* A listed instance counts as replicating from the primary in two cases. In the
		 * first, the primary reports the instance's address. In the second, the instance
		 * has a working replication link, and the same replication id as the primary. */
		following += json_object_del(unmatched, json_string_value(address)) == 0 ||
			     (role->is_linked && strcmp(role->history, primary->role.history) == 0);
		json_decref(address);
	}
	struct scratch text = { 0 };
	const char *address;
	json_object_foreach (unmatched, address, unused)
		scratch_printf(&text, "%s%s", text.n > 0 ? ", " : "", address);
	if (linked_count > following) {
		const size_t n = linked_count - following;
		out_note("warning: %s has %zu replica%s that the spec does not list%s %.*s. The "
			 "coordinator cuts such a replica off, and it gets no more writes. To keep "
			 "it, list it in `replicas`",
			 primary->server->ring_name, n, n == 1 ? "" : "s",
			 json_object_size(unmatched) > n ? ", among" : ":", (int)text.n, text.p);
	}
	scratch_fini(&text);
	json_decref(unmatched);
}

/* Query the instances in `looks`, and warn about each primary among them. The instances of one
 * server must be adjacent. */
static void look_and_warn(const struct pool_spec *pool, struct redis_query *looks, uint32_t count)
{
	if (count > 0) redis_query_all(pool, looks, count);
	for (uint32_t i = 0, first = 0; i < count; i++) {
		if (looks[i].server != looks[first].server) first = i;
		if (looks[i].info != NULL && looks[i].role.is_master)
			warn_of_primary(&looks[i], &looks[first]);
	}
	for (uint32_t i = 0; i < count; i++) redis_query_fini(&looks[i]);
}

void unlisted_replicas_warn(const struct pool_spec *from, const struct pool_spec *to)
{
	struct redis_query *looks = xcalloc(LOOKS_MAX, sizeof(*looks));
	uint32_t count = 0;
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *s = &to->servers[i];
		if (!is_coordinated(to, s) ||
		    (from != NULL && is_coordinated(from, pool_spec_server(from, s->ring_name))))
			continue;
		if (count + server_copy_count(s) > LOOKS_MAX) {
			look_and_warn(to, looks, count);
			count = 0;
		}
		for (uint32_t k = 0; k < server_copy_count(s); k++)
			looks[count++] =
			    (struct redis_query){ .server = s,
						  .endpoint = server_copy_at(s, k).endpoint };
	}
	look_and_warn(to, looks, count);
	free(looks);
}

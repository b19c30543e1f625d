#include "agent/view/replica_survey.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/view/redis_query.h"
#include "common/base/memory.h"
#include "common/client/primary_search.h"
#include "common/client/server_round.h"
#include "common/model/pool/replica_report.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/redis_replies.h"

enum {
	SEARCH_MS = 2500,
	/* a replica normally acknowledges every second; beyond this lag it is not in sync */
	SILENT_S = 3,
};

/* --- the replicas as their primary sees them ----------------------------------------------- */

struct linked_replica {
	char address[INSTANCE_ADDRESS_SIZE];
	uint64_t offset;
	bool is_in_step;
	bool is_listed; /* the spec has this address */
};

struct linked_replicas {
	struct linked_replica items[REPLICAS_MAX];
	uint32_t count;
};

/* The replicas that a primary names in INFO. */
static void linked_read(const char *info, struct linked_replicas *out)
{
	struct slice rest = slice_of(info);
	struct info_line line;
	while (out->count < REPLICAS_MAX && redis_info_next(&rest, &line)) {
		struct info_replica told;
		if (!redis_info_replica(&line, &told) || told.ip.n == 0 || told.ip.n > 255)
			continue;
		const bool is_v6 = memchr(told.ip.p, ':', told.ip.n) != NULL;
		struct linked_replica *r = &out->items[out->count++];
		snprintf(r->address, sizeof(r->address), "%s%.*s%s:%hu", is_v6 ? "[" : "",
			 (int)told.ip.n, told.ip.p, is_v6 ? "]" : "", (unsigned short)told.port);
		r->offset = told.offset;
		r->is_in_step = told.is_online && told.lag_s <= SILENT_S;
	}
}

/* Returns the primary's replica at this address, or NULL. */
static struct linked_replica *linked_find(struct linked_replicas *all, const struct net_addr *addr)
{
	char address[NET_NAME_MAX];
	net_addr_name(addr, address);
	for (uint32_t i = 0; i < all->count; i++)
		if (strcmp(all->items[i].address, address) == 0) return &all->items[i];
	return NULL;
}

/* --- one server ---------------------------------------------------------------------------- */

static void address_text(const struct endpoint *endpoint, char out[INSTANCE_ADDRESS_SIZE])
{
	struct scratch text = { 0 };
	replica_spec_print(&(struct replica_spec){ .endpoint = *endpoint }, &text);
	snprintf(out, INSTANCE_ADDRESS_SIZE, "%.*s", (int)text.n, text.p);
	scratch_fini(&text);
}

/* Adds an instance to the report, and returns it. Returns NULL if the report is full. */
static struct replica_report *add_instance(struct replica_set_report *r,
					   const struct replica_spec *spec)
{
	if (r->instance_count == INSTANCES_MAX) return NULL;
	struct replica_report *c = &r->instances[r->instance_count++];
	*c = (struct replica_report){ .role = REPLICA_ROLE_AWAY, .lag_bytes = -1 };
	if (spec == NULL) return c;
	address_text(&spec->endpoint, c->address);
	snprintf(c->rack, sizeof(c->rack), "%s", spec->rack != NULL ? spec->rack : "");
	return c;
}

static void add_found(struct replica_set_report *r, const struct found_instance *found,
		      struct linked_replicas *linked)
{
	struct replica_report *c = add_instance(r, &found->spec);
	struct linked_replica *link = linked_find(linked, &found->addr);
	const struct redis_role *role = &found->probe.facts.role;
	if (link != NULL) link->is_listed = true;
	if (c == NULL) return;
	if (!found->probe.is_answering) {
		snprintf(c->problem, sizeof(c->problem), "%s", found->probe.why);
	} else if (found->role == FOUND_PRIMARY) {
		c->role = REPLICA_ROLE_PRIMARY;
		c->lag_bytes = 0;
		memcpy(r->primary, c->address, sizeof(r->primary));
	} else if (found->role == FOUND_AWAY) {
		snprintf(c->problem, sizeof(c->problem), "it does not follow the primary");
	} else {
		/* Judge by the state of the replication link, not by offsets. Under load the
		 * offsets change all the time, so a single poll of them cannot prove that a replica
		 * is in sync. */
		const bool follows =
		    role->is_linked && !role->is_syncing && (link == NULL || link->is_in_step);
		c->role = follows ? REPLICA_ROLE_REPLICA : REPLICA_ROLE_SYNCING;
		if (follows) c->lag_bytes = (int64_t)found->lag_bytes;
	}
}

/* Add the instances whose host names do not resolve. The search for the primary leaves them out of
 * `result`. */
static void add_unresolved(struct replica_set_report *r, const struct server_spec *s,
			   const struct search_result *result)
{
	for (uint32_t i = 0; i < server_instance_count(s); i++) {
		const struct replica_spec spec = server_instance_at(s, i);
		const struct found_instance *found = result->instances;
		while (found != NULL && !endpoint_equal(&found->spec.endpoint, &spec.endpoint))
			found = found->next;
		struct replica_report *c = found == NULL ? add_instance(r, &spec) : NULL;
		if (c != NULL) snprintf(c->problem, sizeof(c->problem), "its name has no address");
	}
}

/* Add the primary's replicas that the spec does not list. Behind NAT, the primary and the spec can
 * have different addresses for the same replica, and the replica would then be added twice. To
 * avoid that, stop once the report has as many replicas as the primary's INFO lists. */
static void add_unlisted(struct replica_set_report *r, const struct linked_replicas *linked,
			 uint64_t offset)
{
	uint32_t following = 0;
	for (uint32_t i = 0; i < r->instance_count; i++)
		following += r->instances[i].role == REPLICA_ROLE_REPLICA ||
			     r->instances[i].role == REPLICA_ROLE_SYNCING;
	for (uint32_t i = 0; i < linked->count && following < linked->count; i++) {
		const struct linked_replica *link = &linked->items[i];
		struct replica_report *c = link->is_listed ? NULL : add_instance(r, NULL);
		if (c == NULL) continue;
		following++;
		memcpy(c->address, link->address, sizeof(c->address));
		c->role = link->is_in_step ? REPLICA_ROLE_REPLICA : REPLICA_ROLE_SYNCING;
		if (link->is_in_step)
			c->lag_bytes = offset > link->offset ? (int64_t)(offset - link->offset) : 0;
	}
}

static void judge(struct replica_set_report *r, const struct search_result *result)
{
	for (uint32_t i = 0; i < r->instance_count; i++)
		r->is_protected |= r->primary[0] != '\0' && !result->is_guess &&
				   r->instances[i].role == REPLICA_ROLE_REPLICA;
	if (r->primary[0] == '\0')
		snprintf(r->why, sizeof(r->why), "as seen from this host, %s",
			 result->why[0] != '\0' ? result->why : "the primary does not answer");
	else if (result->is_guess)
		snprintf(r->why, sizeof(r->why),
			 "as seen from this host, no Sentinel names its master. "
			 "Running proxies keep their primary, but a new proxy finds none");
	else if (!r->is_protected) snprintf(r->why, sizeof(r->why), "no replica is in sync");
}

/* `primary` is NULL if no primary answers. */
static json_t *report_of_server(const struct server_spec *s, const struct search_result *result,
				const struct redis_query *primary)
{
	struct replica_set_report *r = xcalloc(1, sizeof(*r));
	struct linked_replicas linked = { 0 };
	r->term = result->term;
	if (primary != NULL && primary->info != NULL) linked_read(primary->info, &linked);
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next)
		add_found(r, c, &linked);
	add_unresolved(r, s, result);
	if (primary != NULL) add_unlisted(r, &linked, primary->role.offset);
	judge(r, result);
	json_t *out = replica_set_report_to_json(r);
	free(r);
	return out;
}

/* --- all servers --------------------------------------------------------------------------- */

struct searched_server {
	struct primary_search *search; /* NULL if the server has no replicas */
	const struct redis_query *primary;
};

static void ignore_change(void *ctx, bool has_changed)
{
	(void)ctx, (void)has_changed;
}

struct searched_pool {
	const struct searched_server *servers;
	uint32_t count;
};

static bool all_are_settled(const void *ctx)
{
	const struct searched_pool *all = ctx;
	for (const struct searched_server *s = all->servers; s < all->servers + all->count; s++)
		if (s->search != NULL && !primary_search_result(s->search)->is_settled)
			return false;
	return true;
}

/* Query each primary that the search has found. Returns how many entries of `queries` are used. */
static uint32_t query_primaries(const struct pool_spec *pool, struct searched_server *servers,
				struct redis_query *queries)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		if (servers[i].search == NULL) continue;
		const struct found_instance *found =
		    primary_search_result(servers[i].search)->primary;
		if (found == NULL || !found->probe.is_answering) continue;
		queries[count].server = &pool->servers[i];
		queries[count].endpoint = found->spec.endpoint;
		servers[i].primary = &queries[count++];
	}
	redis_query_all(pool, queries, count);
	return count;
}

json_t *replica_survey(const struct pool_spec *pool, const char *cluster)
{
	struct server_round *round = server_round_new();
	struct io_loop *loop = server_round_loop(round);
	const struct resolver_config config = { 0 };
	struct resolver *resolver = resolver_new(io_loop_base(loop), &config);
	const struct search_options options = {
		.loop = loop, .resolver = resolver, .may_guess = true, .on_change = ignore_change
	};
	struct searched_server *servers = xcalloc(pool->server_count + 1, sizeof(*servers));
	struct redis_query *queries = xcalloc(pool->server_count + 1, sizeof(*queries));
	json_t *out = json_object();
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		if (server_is_replicated(pool, s))
			servers[i].search = primary_search_new(&options, cluster, pool, s);
	}
	server_round_wait_for(round, SEARCH_MS, all_are_settled,
			      &(struct searched_pool){ servers, pool->server_count });
	uint32_t query_count = query_primaries(pool, servers, queries);
	for (uint32_t i = 0; i < pool->server_count; i++) {
		if (servers[i].search == NULL) continue;
		const struct search_result *result = primary_search_result(servers[i].search);
		json_object_set_new(
		    out, pool->servers[i].ring_name,
		    report_of_server(&pool->servers[i], result, servers[i].primary));
		primary_search_free(&servers[i].search);
	}
	while (query_count > 0) redis_query_fini(&queries[--query_count]);
	free(queries);
	free(servers);
	resolver_free(&resolver);
	server_round_free(&round);
	return out;
}

#include "agent/ctl/doctor/checkup.h"

#include <stdlib.h>

#include "agent/ctl/doctor/sampling.h"
#include "agent/server/primary_topology.h"
#include "common/base/memory.h"
#include "common/client/foreign_client.h"
#include "common/client/server_round.h"
#include "common/import/dynomite/racks.h"
#include "common/model/pool/ring_body.h"
#include "common/net/dns_lookup.h"

/* --- the addresses ------------------------------------------------------------------------- */

static void take_servers_from_dns(struct config *config, const char **failures)
{
	for (uint32_t i = 0; i < config->dns_pools.count; i++) {
		const struct dns_pool *dns = &config->dns_pools.items[i];
		struct server_set found = { 0 };
		failures[dns->index] = dns_lookup(&dns->source, &found);
		server_set_give(found, &config->topology->pools[dns->index]);
		server_set_fini(&found);
	}
}

static void on_primary_change(void *ctx)
{
	(void)ctx;
}

static bool has_searched(const void *search)
{
	return primary_topology_has_searched(search);
}

/* Returns a copy of `t` in which each server has the address of its primary. Only servers that have
 * replicas are queried. */
static struct topology *find_primaries(const struct topology *t, uint32_t timeout_ms)
{
	struct server_round *round = server_round_new();
	struct primary_topology *search =
	    primary_topology_new(server_round_loop(round), on_primary_change, NULL);
	primary_topology_set(search, t);
	server_round_wait_for(round, timeout_ms, has_searched, search);
	struct topology *found = primary_topology_get(search, t);
	primary_topology_free(&search);
	server_round_free(&round);
	return found;
}

/* Point the sample at the Redis or memcached behind a Dynomite node. The file gives that server's
 * address only for the own node. For the other nodes the file has only the address of Dynomite's
 * proxy, so assume that the server runs on that proxy's host. */
static void aim_at_store(const struct checkup *c, const struct server_spec *server,
			 uint16_t store_port, struct server_sample *s)
{
	const struct dynomite_file *f = c->config->dynomite;
	s->peer.login.tls = NULL;
	if (server->is_own_store) return;
	uint32_t neighbours = 0;
	for (uint32_t i = 0; i < f->node_count; i++)
		neighbours += strcmp(f->nodes[i].endpoint.host, server->endpoint.host) == 0;
	const uint16_t port = store_port != 0 ? store_port : f->store.port;
	if (neighbours > 1 || server->endpoint.port == 0)
		sample_fail(s, "its host has several nodes, so the port of its store is not known");
	else if (port == 0) sample_fail(s, "the port of its store is not known: give --store-port");
	else s->peer.endpoint.port = port;
}

static bool texts_equal(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool tls_equal(const struct tls_spec *a, const struct tls_spec *b)
{
	struct scratch x = { 0 }, y = { 0 };
	if (a == NULL || b == NULL) return a == b;
	tls_spec_put(a, &x);
	tls_spec_put(b, &y);
	const bool is_equal = slice_eq(scratch_slice(&x), scratch_slice(&y));
	scratch_fini(&x);
	scratch_fini(&y);
	return is_equal;
}

static bool asks_the_same(const struct server_sample *a, const struct server_sample *b)
{
	const struct server_login *x = &a->peer.login, *y = &b->peer.login;
	return endpoint_equal(&a->peer.endpoint, &b->peer.endpoint) && x->db == y->db &&
	       a->peer.protocol == b->peer.protocol && a->is_cluster_seed == b->is_cluster_seed &&
	       a->has_all_databases == b->has_all_databases && texts_equal(x->user, y->user) &&
	       texts_equal(x->password, y->password) &&
	       texts_equal(x->password_file, y->password_file) &&
	       texts_equal(x->password_env, y->password_env) && tls_equal(x->tls, y->tls);
}

/* Prepare the sample of one server, or return an earlier sample that has the same address and
 * login. `pool` is a pool of the topology c->primaries, so `server` has its primary's address. */
static const struct server_sample *plan_sample(struct checkup *c,
					       const struct checkup_options *options,
					       const struct pool_spec *pool,
					       const struct server_spec *server)
{
	struct server_sample *s = &c->samples[c->sample_count];
	*s = (struct server_sample){ .peer = { .endpoint = server->endpoint,
					       .protocol = pool->protocol,
					       .login = server_login_of(pool, server),
					       .client_name = foreign_client_own_name(server) },
				     .wanted_count =
					 pool_is_cluster(pool) ? 0 : options->sample_keys,
				     .is_cluster_seed = pool_is_cluster(pool),
				     .has_all_databases = pool_is_single(pool) };
	if (c->config->dynomite != NULL) aim_at_store(c, server, options->store_port, s);
	if (server->is_plain) s->peer.login.tls = NULL;
	if (server->endpoint.host[0] == '\0') sample_fail(s, "no primary was found");
	for (const struct server_sample *earlier = c->samples; earlier < s; earlier++)
		if (asks_the_same(earlier, s)) return earlier;
	c->sample_count++;
	return s;
}

/* --- the pools ----------------------------------------------------------------------------- */

static void pool_finish_check(struct checkup *c, struct checked_pool *p)
{
	p->places = xcalloc(p->spec->server_count + 1, sizeof(*p->places));
	for (uint32_t i = 0; i < p->spec->server_count; i++)
		while (!sample_is_same_store(p->samples[p->places[i]], p->samples[i]))
			p->places[i]++;
	if (p->spec->server_count > 0) pool_ring_build(p->spec, &p->ring);
	route_ways_find(&c->routes, p->spec, &p->ways);
}

void checkup_take(struct config *config, const struct checkup_options *options, struct checkup *out)
{
	const struct topology *t = config->topology;
	size_t server_count = 0;
	*out = (struct checkup){ .config = config,
				 .pools = xcalloc(t->pool_count + 1, sizeof(*out->pools)) };
	const char **dns_failures = xcalloc(t->pool_count + 1, sizeof(*dns_failures));
	take_servers_from_dns(config, dns_failures);
	route_roots_init(&out->routes, config);
	out->primaries = find_primaries(t, options->timeout_ms);
	for (uint32_t i = 0; i < t->pool_count; i++) server_count += t->pools[i].server_count;
	out->samples = xcalloc(server_count + 1, sizeof(*out->samples));
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct pool_spec *asked = &out->primaries->pools[i];
		/* Parsing a Dynomite file yields an extra pool that has only the own node's server.
		 * Skip that pool, because the server is also in its rack's pool. */
		if (config->dynomite != NULL && strcmp(asked->name, DYNOMITE_STORE_POOL) == 0)
			continue;
		if (!route_roots_use(&out->routes, &t->pools[i])) continue;
		struct checked_pool *p = &out->pools[out->pool_count++];
		p->spec = &t->pools[i];
		p->why = dns_failures[i];
		p->samples = xcalloc(asked->server_count + 1, sizeof(const struct server_sample *));
		for (uint32_t k = 0; k < asked->server_count; k++)
			p->samples[k] = plan_sample(out, options, asked, &asked->servers[k]);
	}
	free(dns_failures);
	sampling_run(out->samples, out->sample_count, options->timeout_ms);
	for (uint32_t i = 0; i < out->pool_count; i++) pool_finish_check(out, &out->pools[i]);
}

void checkup_fini(struct checkup *c)
{
	for (struct checked_pool *p = c->pools; p < c->pools + c->pool_count; p++) {
		ring_free(&p->ring);
		route_ways_fini(&p->ways);
		free(p->samples);
		free(p->places);
	}
	for (uint32_t i = 0; i < c->sample_count; i++) sample_fini(&c->samples[i]);
	route_roots_fini(&c->routes);
	free(c->samples);
	free(c->pools);
	topology_free(&c->primaries);
}

#include "proxy/process/where.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/client/cluster_watch.h"
#include "common/client/server_round.h"
#include "common/model/pool/ring_body.h"
#include "proxy/process/cluster_status.h"

enum { CLUSTER_WAIT_MS = 10000 };

/* What places the keys of a pool: its ring, or the map of a Redis Cluster. */
struct places {
	const struct pool_spec *pool;
	const struct ring *ring;
	const struct cluster_map *map;
};

static void where_one(const struct places *p, struct slice key)
{
	fwrite(key.p, 1, key.n, stdout);
	if (p->map) {
		const uint16_t i = p->map->owners[slot_of_key(key)];
		json_t *name =
		    i == NO_NODE ? json_string("-") : cluster_node_name(&p->map->nodes[i]);
		printf("\t%s\n", json_string_value(name));
		json_decref(name);
		return;
	}
	uint64_t rng = 1;
	uint32_t i = ring_lookup(p->ring, key, &rng);
	printf("\t%s\n", i == RING_NONE ? "-" : p->pool->servers[i].ring_name);
}

static int where_all(const struct places *p, const struct options *o)
{
	for (uint32_t i = 0; i < o->where_key_count; i++) where_one(p, slice_of(o->where_keys[i]));
	char *line = NULL;
	size_t cap = 0;
	ssize_t n;
	while (o->where_key_count == 0 && (n = getline(&line, &cap, stdin)) > 0) {
		if (line[n - 1] == '\n') n--;
		where_one(p, (struct slice){ line, (size_t)n });
	}
	free(line);
	return ferror(stdout) || fflush(stdout) != 0;
}

static void ignore_change(void *ctx)
{
	(void)ctx;
}

static bool is_settled(const void *watch)
{
	return cluster_watch_facts(watch)->is_settled;
}

/* Only the Cluster knows which node has a slot. */
static int where_in_cluster(const struct pool_spec *pool, const struct options *o)
{
	struct server_round *round = server_round_new();
	struct cluster_watch *watch =
	    cluster_watch_new(server_round_loop(round), pool, ignore_change, NULL);
	server_round_wait_for(round, CLUSTER_WAIT_MS, is_settled, watch);
	const struct cluster_facts *facts = cluster_watch_facts(watch);
	int status = 1;
	if (facts->map) status = where_all(&(struct places){ .map = facts->map }, o);
	else
		fprintf(stderr, "pool '%s': there is no map of the Cluster's slots: %s\n",
			pool->name,
			facts->trouble[0] ? facts->trouble : "no seed has answered in time");
	cluster_watch_free(&watch);
	server_round_free(&round);
	return status;
}

int where_print(const struct topology *t, const struct options *o)
{
	const struct pool_spec *pool = topology_pool(t, slice_of(o->where_pool));
	if (!pool) {
		fprintf(stderr, "no pool '%s'\n", o->where_pool);
		return 1;
	}
	if (pool_is_cluster(pool)) return where_in_cluster(pool, o);
	struct ring *ring;
	if (pool_ring_build(pool, &ring) != ERR_NONE) {
		fprintf(stderr, "the ring of pool '%s' cannot be built\n", o->where_pool);
		return 1;
	}
	const int status = where_all(&(struct places){ .pool = pool, .ring = ring }, o);
	ring_free(&ring);
	return status;
}

#include "agent/server/primary_topology.h"

#include <stdlib.h>

#include "agent/server/primary_watch.h"
#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/base/slice.h"
#include "common/client/server_round.h"
#include "common/model/pool/replication.h"

struct watched_pool {
	LIST_ENTRY(watched_pool) link;
	char *name;
	struct primary_watch *watch;
	struct topology *listed; /* the pool as it was set last */
	/* `listed` with the primaries' addresses; NULL until it is built */
	struct topology *moved;
	uint64_t changes; /* primary_watch_changes() when `moved` was built */
};

struct primary_topology {
	struct io_loop *loop;
	void (*on_change)(void *ctx);
	void *ctx;
	LIST_HEAD(, watched_pool) pools;
};

static struct watched_pool *pool_find(const struct primary_topology *p, const char *name)
{
	struct watched_pool *x;
	LIST_FOREACH (x, &p->pools, link)
		if (strcmp(x->name, name) == 0) return x;
	return NULL;
}

static void pool_free(struct watched_pool *x)
{
	LIST_REMOVE(x, link);
	primary_watch_free(&x->watch);
	topology_free(&x->listed);
	topology_free(&x->moved);
	free(x->name);
	free(x);
}

void primary_topology_set(struct primary_topology *p, const struct topology *t)
{
	struct watched_pool *x, *next;
	LIST_FOREACH_SAFE (x, &p->pools, link, next) {
		const struct pool_spec *pool = topology_pool(t, slice_of(x->name));
		if (!pool || !pool_is_replicated(pool)) pool_free(x);
	}
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct pool_spec *pool = &t->pools[i];
		x = pool_find(p, pool->name);
		if (x ? pool_spec_is_same(x->listed->pools, pool) : !pool_is_replicated(pool))
			continue;
		if (!x) {
			x = xcalloc(1, sizeof(*x));
			x->name = xstrdup(pool->name);
			x->watch = primary_watch_new(p->loop, p->on_change, p->ctx);
			LIST_INSERT_HEAD(&p->pools, x, link);
		}
		topology_free(&x->listed);
		topology_free(&x->moved);
		x->listed =
		    topology_share(&(struct topology){ .pools = &t->pools[i], .pool_count = 1 });
		primary_watch_set(x->watch, pool, NULL);
	}
}

bool primary_topology_has_searched(const struct primary_topology *p)
{
	const struct watched_pool *x;
	LIST_FOREACH (x, &p->pools, link)
		if (!primary_watch_has_searched(x->watch)) return false;
	return true;
}

/* The caller frees the result with endpoint_fini(). */
static struct endpoint endpoint_of(const struct primary_place *place)
{
	char address[NET_NAME_MAX];
	struct replica_spec numeric;
	if (!place) return (struct endpoint){ xstrdup(""), 0 };
	net_addr_name(&place->addresses.items[0], address);
	if (place->name_is_shared && replica_spec_parse(address, &numeric) == NULL)
		return numeric.endpoint;
	return endpoint_copy(&place->endpoint);
}

static void move_to_primaries(struct pool_spec *pool, const struct primary_watch *watch)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		struct server_spec *s = &pool->servers[i];
		if (!server_is_replicated(pool, s)) continue;
		const struct primary_place *place = primary_watch_find(watch, s);
		/* A server without a name is placed in the ring by its address. Changing the
		 * address would therefore move the server in the ring. To prevent that, first make
		 * its present ring name its explicit name. */
		if (!s->name) s->name = xstrdup(s->ring_name);
		endpoint_fini(&s->endpoint);
		s->endpoint = endpoint_of(place);
	}
}

struct topology *primary_topology_get(const struct primary_topology *p, const struct topology *t)
{
	struct topology *out = topology_share(t);
	for (uint32_t i = 0; i < out->pool_count; i++) {
		struct watched_pool *x = pool_find(p, out->pools[i].name);
		if (!x) continue;
		if (!x->moved || x->changes != primary_watch_changes(x->watch)) {
			topology_free(&x->moved);
			x->moved = topology_copy(x->listed);
			x->changes = primary_watch_changes(x->watch);
			move_to_primaries(x->moved->pools, x->watch);
		}
		pool_spec_fini(&out->pools[i]);
		pool_spec_share(&out->pools[i], x->moved->pools);
	}
	return out;
}

json_t *primary_topology_losses(const struct primary_topology *p)
{
	json_t *out = json_object();
	const struct watched_pool *x;
	LIST_FOREACH (x, &p->pools, link) {
		const struct pool_spec *pool = x->listed->pools;
		json_t *lost = json_object();
		for (uint32_t i = 0; i < pool->server_count; i++) {
			const struct server_spec *s = &pool->servers[i];
			const char *why = primary_watch_loss(x->watch, s);
			if (why && server_is_replicated(pool, s))
				json_object_set_new(lost, s->ring_name, json_string(why));
		}
		json_object_set_new(out, x->name, lost);
	}
	return out;
}

struct primary_topology *primary_topology_new(struct io_loop *l, void (*on_change)(void *ctx),
					      void *ctx)
{
	struct primary_topology *p = xcalloc(1, sizeof(*p));
	*p = (struct primary_topology){ .loop = l, .on_change = on_change, .ctx = ctx };
	LIST_INIT(&p->pools);
	return p;
}

void primary_topology_free(struct primary_topology **p)
{
	struct watched_pool *x, *next;
	if (!*p) return;
	LIST_FOREACH_SAFE (x, &(*p)->pools, link, next) pool_free(x);
	free(*p);
	*p = NULL;
}

/* --- without a loop ------------------------------------------------------------------------ */

static void ignore_change(void *ctx)
{
	(void)ctx;
}

static bool has_searched(const void *watch)
{
	return primary_watch_has_searched(watch);
}

struct topology *primary_topology_look_up(const struct pool_spec *pool, uint32_t timeout_ms)
{
	struct pool_spec borrowed = *pool;
	struct topology *out =
	    topology_copy(&(struct topology){ .pools = &borrowed, .pool_count = 1 });
	if (!pool_is_replicated(pool)) return out;
	struct server_round *round = server_round_new();
	struct primary_watch *watch =
	    primary_watch_new(server_round_loop(round), ignore_change, NULL);
	primary_watch_set(watch, pool, NULL);
	server_round_wait_for(round, timeout_ms, has_searched, watch);
	move_to_primaries(&out->pools[0], watch);
	primary_watch_free(&watch);
	server_round_free(&round);
	return out;
}

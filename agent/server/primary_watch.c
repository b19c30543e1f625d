#include "agent/server/primary_watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/slice.h"
#include "common/client/primary_search.h"
#include "common/model/pool/replication.h"

struct watched_primary {
	struct primary_watch *owner;
	char *key;		       /* see key_of() */
	struct primary_search *search; /* NULL once the server has left the pool */
	bool is_coordinated, is_wanted, has_searched;
	/* The coordinator has taken over, as from Sentinel, and has not labelled the primary yet.
	 */
	bool awaits_label;
	struct primary_place place; /* endpoint.host is NULL while no primary is known */
	const char *loss;	    /* the result of primary_watch_loss(); a static text */
	UT_hash_handle hh;
};

struct primary_watch {
	struct io_loop *loop;
	struct resolver *resolver; /* NULL until the first search begins */
	struct watched_primary *servers;
	uint64_t changes;
	void (*on_change)(void *ctx);
	void *ctx;
};

/* --- places -------------------------------------------------------------------------------- */

static bool name_is_shared(const struct search_result *r)
{
	for (const struct found_instance *c = r->instances; c; c = c->next)
		if (c != r->primary &&
		    endpoint_equal(&c->spec.endpoint, &r->primary->spec.endpoint))
			return true;
	return false;
}

/* The result borrows its host name from `r`. */
static struct primary_place place_of(const struct watched_primary *x, const struct search_result *r)
{
	const struct replica_facts *facts = &r->primary->probe.facts;
	struct primary_place p = { .endpoint = r->primary->spec.endpoint,
				   .addresses = { .count = 1, .items = { r->primary->addr } },
				   .name_is_shared = name_is_shared(r) };
	char address[NET_NAME_MAX];
	net_addr_name(&r->primary->addr, address);
	snprintf(p.process, sizeof(p.process), "%s", facts->role.process);
	if (x->is_coordinated)
		snprintf(p.history, sizeof(p.history), "since term %llu",
			 (unsigned long long)facts->label.intact_since);
	else snprintf(p.history, sizeof(p.history), "%.63s", p.process[0] ? p.process : address);
	return p;
}

static bool place_equal(const struct primary_place *a, const struct primary_place *b)
{
	return a->endpoint.host && endpoint_equal(&a->endpoint, &b->endpoint) &&
	       net_addr_equal(&a->addresses.items[0], &b->addresses.items[0]) &&
	       strcmp(a->process, b->process) == 0 && strcmp(a->history, b->history) == 0;
}

/* Store the primary that the search has found. Returns true if it differs from the known one. */
static bool take_result(struct watched_primary *x, const struct search_result *r)
{
	if (!r->primary) return false;
	struct primary_place found = place_of(x, r);
	if (place_equal(&x->place, &found)) return false;
	endpoint_fini(&x->place.endpoint);
	found.endpoint = endpoint_copy(&found.endpoint);
	x->place = found;
	x->owner->changes++;
	return true;
}

static const char *loss_of(const struct watched_primary *x, const struct search_result *r)
{
	if (!x->is_coordinated) return NULL;
	/* The search finds no primary without a label. Probes of the last known one still tell
	 * whether it has died. */
	if (x->awaits_label) return NULL;
	if (!r->primary) return "no instance is the primary";
	return r->primary->probe.is_refused ? "the primary refuses connections" : NULL;
}

static void on_search(void *ctx, bool has_changed)
{
	struct watched_primary *x = ctx;
	/* Do not rely on `has_changed`, which can be false although `history` has changed.
	 * `history` comes from the primary's label, a Redis key that the coordinator writes
	 * (label.h), and `has_changed` covers only part of that label. */
	(void)has_changed;
	const bool is_first = !x->has_searched;
	const struct search_result *r = primary_search_result(x->search);
	const char *old_loss = x->loss;
	x->has_searched = true;
	if (r->primary && r->primary->probe.facts.label.term > 0) x->awaits_label = false;
	x->loss = loss_of(x, r);
	if (take_result(x, r) || is_first || x->loss != old_loss)
		x->owner->on_change(x->owner->ctx);
}

/* --- servers ------------------------------------------------------------------------------- */

/* Returns the server's key in the table. The key includes the address, because while a server is
 * being replaced, the old and the new server have the same name. The caller frees the key. */
static char *key_of(const struct server_spec *s)
{
	return xasprintf("%s %u %s", s->endpoint.host, s->endpoint.port, s->ring_name);
}

static struct watched_primary *find(const struct primary_watch *w, const struct server_spec *s)
{
	struct watched_primary *x;
	if (!w || !w->servers) return NULL;
	char *key = key_of(s);
	HASH_FIND_STR(w->servers, key, x);
	free(key);
	return x;
}

static struct watched_primary *add(struct primary_watch *w, const struct server_spec *s)
{
	struct watched_primary *x = xcalloc(1, sizeof(*x));
	x->owner = w;
	x->key = key_of(s);
	HASH_ADD_KEYPTR(hh, w->servers, x->key, strlen(x->key), x);
	return x;
}

static void begin_search(struct watched_primary *x, const struct pool_spec *pool,
			 const struct server_spec *s)
{
	struct primary_watch *w = x->owner;
	if (!w->resolver)
		w->resolver = resolver_new(io_loop_base(w->loop), &(struct resolver_config){ 0 });
	const struct search_options options = {
		.loop = w->loop, .resolver = w->resolver, .on_change = on_search, .ctx = x
	};
	/* The server may have left the pool and returned. Forget the primary that it had before. */
	endpoint_fini(&x->place.endpoint);
	x->has_searched = x->awaits_label = false;
	x->loss = NULL;
	/* The search recognizes a primary by its label (label.h). Each label contains the fleet's
	 * id (lineage), but that id can be out of date. A recreated tree has a new id, and the
	 * labels keep the old id until the coordinator rewrites them. So pass SEARCH_ANY_CLUSTER,
	 * which accepts any id. "Cluster" means the fleet here. */
	x->search = primary_search_new(&options, SEARCH_ANY_CLUSTER, pool, s);
}

static void want_ring(struct primary_watch *w, const struct pool_spec *pool)
{
	for (uint32_t i = 0; pool && i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		if (!server_is_replicated(pool, s)) continue;
		struct watched_primary *x = find(w, s);
		if (!x) x = add(w, s);
		if (x->is_wanted) continue; /* the server is in both rings */
		x->is_wanted = true;
		x->awaits_label |=
		    !x->is_coordinated && pool_is_coordinated(pool) && x->place.endpoint.host;
		x->is_coordinated = pool_is_coordinated(pool);
		if (x->search) primary_search_update(x->search, pool, s);
		else begin_search(x, pool, s);
	}
}

void primary_watch_set(struct primary_watch *w, const struct pool_spec *ring,
		       const struct pool_spec *next)
{
	struct watched_primary *x;
	for (x = w->servers; x; x = x->hh.next) x->is_wanted = false;
	want_ring(w, ring);
	want_ring(w, next);
	for (x = w->servers; x; x = x->hh.next)
		if (!x->is_wanted) primary_search_free(&x->search);
}

bool primary_watch_has_searched(const struct primary_watch *w)
{
	const struct watched_primary *x;
	for (x = w->servers; x; x = x->hh.next)
		if (x->search && !x->has_searched) return false;
	return true;
}

const struct primary_place *primary_watch_find(const struct primary_watch *w,
					       const struct server_spec *s)
{
	const struct watched_primary *x = find(w, s);
	return x && x->place.endpoint.host ? &x->place : NULL;
}

const char *primary_watch_loss(const struct primary_watch *w, const struct server_spec *s)
{
	const struct watched_primary *x = find(w, s);
	return x ? x->loss : NULL;
}

uint64_t primary_watch_changes(const struct primary_watch *w)
{
	return w ? w->changes : 0;
}

void primary_watch_aim(const struct primary_watch *w, const struct pool_spec *pool,
		       const struct server_spec *s, struct server_peer *peer)
{
	peer->endpoint = s->endpoint;
	if (!server_is_replicated(pool, s)) return;
	const struct primary_place *place = primary_watch_find(w, s);
	if (!place) {
		peer->unreachable = "no primary is known";
		return;
	}
	peer->endpoint = place->endpoint;
	peer->addresses = &place->addresses;
	peer->process = place->process[0] ? place->process : NULL;
}

/* --- life ---------------------------------------------------------------------------------- */

struct primary_watch *primary_watch_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx)
{
	struct primary_watch *w = xcalloc(1, sizeof(*w));
	*w = (struct primary_watch){ .loop = l, .on_change = on_change, .ctx = ctx };
	return w;
}

void primary_watch_free(struct primary_watch **watch)
{
	struct primary_watch *w = *watch;
	struct watched_primary *x, *next;
	if (!w) return;
	HASH_ITER (hh, w->servers, x, next) {
		HASH_DEL(w->servers, x);
		primary_search_free(&x->search);
		endpoint_fini(&x->place.endpoint);
		free(x->key);
		free(x);
	}
	resolver_free(&w->resolver);
	free(w);
	*watch = NULL;
}

#include "agent/ctl/repair/racks.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/client/foreign_client.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"
#include "common/proto/store_access.h"

static const char *site_of(const struct pool_spec *p)
{
	return p->site != NULL ? p->site : "";
}

static const char *rack_of(const struct pool_spec *p)
{
	return p->rack != NULL ? p->rack : p->name;
}

/* Why the pool cannot be compared with the rack `first`, or NULL. */
static const char *pool_misfit(const struct pool_spec *p, const struct pool_spec *first)
{
	if (pool_is_cluster(p))
		return "is a Redis Cluster, whose own tools keep its replicas equal";
	if (pool_is_single(p)) return "has several databases, and only one would be compared";
	if (p->protocol != first->protocol) return "speaks another protocol than the other racks";
	if (p->distribution == RING_RANDOM) return "places its keys at random";
	if (pool_is_replicated(p)) return "has replicas, which Redis keeps equal";
	return NULL;
}

static void rack_init(struct rack *rack, const struct pool_spec *p, bool names_site)
{
	rack->pool = p;
	rack->name = names_site && p->site != NULL ? xasprintf("%s/%s", p->site, rack_of(p))
						   : xstrdup(rack_of(p));
	rack->nodes = xcalloc(p->server_count + 1, sizeof(*rack->nodes));
	for (uint32_t i = 0; i < p->server_count; i++) {
		const struct server_spec *s = &p->servers[i];
		struct scratch address = { 0 };
		pool_text_address(s, &address);
		rack->nodes[i].rack_pool = p;
		rack->nodes[i].name =
		    xasprintf("rack %s, node %.*s", rack->name, (int)address.n, address.p);
		rack->nodes[i].door =
		    (struct server_peer){ .endpoint = s->endpoint,
					  .protocol = p->protocol,
					  .login = server_login_of(p, s),
					  .client_name = foreign_client_own_name(s) };
		scratch_fini(&address);
	}
}

static void rack_fini(struct rack *rack)
{
	for (uint32_t i = 0; i < rack->pool->server_count; i++) {
		free(rack->nodes[i].name);
		endpoint_fini(&rack->nodes[i].store);
		scratch_fini(&rack->nodes[i].facts.fields);
		scratch_fini(&rack->nodes[i].clears);
	}
	free(rack->nodes);
	free(rack->name);
	ring_free(&rack->ring);
}

bool racks_init(struct racks *r, const struct pool_spec *const *pools, uint32_t count)
{
	bool has_sites = false;
	*r = (struct racks){ .items = xcalloc(count + 1, sizeof(*r->items)) };
	links_init(&r->links);
	if (count > RACKS_MAX) links_fail(&r->links, "there are more than %d racks", RACKS_MAX);
	for (uint32_t i = 0; i < count; i++)
		has_sites |= strcmp(site_of(pools[i]), site_of(pools[0])) != 0;
	for (uint32_t i = 0; i < count && !links_failed(&r->links); i++) {
		struct rack *rack = &r->items[r->count++];
		const char *why = pool_misfit(pools[i], pools[0]);
		rack_init(rack, pools[i], has_sites);
		if (why == NULL && pool_ring_build(pools[i], &rack->ring) != ERR_NONE)
			why = "has no valid ring";
		if (why == NULL && ring_point_count(rack->ring) == 0) why = "has no live server";
		if (why != NULL) links_fail(&r->links, "pool '%s' %s", pools[i]->name, why);
	}
	return !links_failed(&r->links);
}

void racks_fini(struct racks *r)
{
	if (r->items == NULL) return;
	for (uint32_t i = 0; i < r->count; i++) rack_fini(&r->items[i]);
	free(r->items);
	r->items = NULL;
	links_fini(&r->links);
}

static bool has_full_name(const struct pool_spec *p, const char *name)
{
	const size_t n = strlen(site_of(p));
	return n > 0 && strncmp(name, p->site, n) == 0 && name[n] == '/' &&
	       strcmp(name + n + 1, rack_of(p)) == 0;
}

uint32_t racks_find(const struct racks *r, const char *name, const char *site)
{
	uint32_t found = r->count, matches = 0;
	for (uint32_t i = 0; i < r->count; i++) {
		const struct pool_spec *p = r->items[i].pool;
		const bool has_name = strcmp(rack_of(p), name) == 0;
		if (has_full_name(p, name) || strcmp(p->name, name) == 0) return i;
		if (has_name && site != NULL && strcmp(site_of(p), site) == 0) return i;
		if (has_name) found = i;
		matches += has_name;
	}
	return matches == 1 ? found : r->count;
}

bool racks_share_site(const struct rack *a, const struct rack *b)
{
	const char *own = a->pool->site, *other = b->pool->site;
	return own != NULL && other != NULL ? strcmp(own, other) == 0 : own == other;
}

void racks_put_first(struct racks *r, uint32_t rack)
{
	const struct rack first = r->items[rack];
	memmove(r->items + 1, r->items, rack * sizeof(*r->items));
	r->items[0] = first;
}

void racks_remove(struct racks *r, uint32_t rack)
{
	rack_fini(&r->items[rack]);
	memmove(r->items + rack, r->items + rack + 1, (--r->count - rack) * sizeof(*r->items));
}

static struct store_link *store_open(struct racks *r, const struct rack_node *n)
{
	struct server_peer store = n->door;
	store.endpoint = n->store;
	store.login.tls = NULL;
	return link_open(&r->links, n->name, &store, NULL);
}

static void node_connect(struct racks *r, struct rack_node *n)
{
	n->link = n->prefers_store ? store_open(r, n)
				   : link_open(&r->links, n->name, &n->door, STORE_ACCESS_OPEN);
	if (!n->link->is_open && !n->prefers_store && n->store.host != NULL) {
		link_close(n->link);
		n->link = store_open(r, n);
	}
	if (!n->link->is_open)
		links_fail(&r->links, "%s: its server cannot be reached: %s", n->name,
			   n->link->why);
}

bool racks_connect(struct racks *r)
{
	for (const struct rack *rack = r->items; rack < r->items + r->count; rack++)
		for (uint32_t i = 0; i < rack->pool->server_count && !links_failed(&r->links); i++)
			node_connect(r, &rack->nodes[i]);
	return !links_failed(&r->links);
}

bool rack_node_tell(struct racks *r, const struct rack_node *n, const char *words,
		    bool *was_filling_out)
{
	if (!n->link->is_proxy && !n->prefers_store) return false;
	struct store_link *l = link_open(&r->links, n->name, &n->door, words);
	const bool is_proxy = l->is_proxy;
	*was_filling_out = l->is_filling;
	link_close(l);
	return is_proxy;
}

struct rack_node *rack_owner(const struct rack *rack, struct slice key)
{
	return &rack->nodes[ring_lookup(rack->ring, key, NULL)];
}

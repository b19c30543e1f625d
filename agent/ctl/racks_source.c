#include "agent/ctl/racks_source.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/ctl/routes_node.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/import/dynomite/file.h"
#include "common/import/load.h"
#include "common/model/pool/label.h"
#include "common/model/routes/rack_route.h"
#include "common/model/routes/topology_routes.h"

enum { CHECK_US = 100000 };

/* --- which pools are racks? ---------------------------------------------------------------- */

struct rack_pools {
	const struct pool_spec *items[RACKS_MAX + 1];
	uint32_t count;
	bool has_quorum; /* writes need a quorum */
	bool is_split;	 /* a route shards keys over these pools, so they are not replicas */
};

static bool set_has(const struct rack_pools *set, const struct pool_spec *p)
{
	for (uint32_t i = 0; i < set->count; i++)
		if (set->items[i] == p) return true;
	return false;
}

static void set_add(struct rack_pools *set, const struct pool_spec *p)
{
	if (set->count <= RACKS_MAX && !set_has(set, p)) set->items[set->count++] = p;
}

static bool is_rack(const struct pool_spec *p)
{
	return p->rack != NULL || p->distribution == RING_DYNOMITE;
}

/* Add the racks below the route `s` to `set`. With `takes_all`, every pool counts as a rack.
 * Returns the number of racks below `s`. A rack that appears there twice is counted twice. */
static uint32_t set_add_below(struct rack_pools *set, const struct topology *t,
			      const struct route_spec *s, bool takes_all)
{
	const struct pool_spec *p = s->type == ROUTE_POOL ? route_spec_first_pool(t, s) : NULL;
	uint32_t found = p != NULL && (takes_all || is_rack(p)), ways = 0;
	if (found > 0) set_add(set, p);
	for (uint32_t i = 0; i < s->count; i++) {
		const uint32_t below = set_add_below(set, t, s->children[i].route, takes_all);
		found += below;
		ways += below > 0;
	}
	set->has_quorum |= s->type == ROUTE_RACKS && s->options.racks.write != CONSISTENCY_ONE;
	const enum route_spread spread = route_rules[s->type].spread;
	set->is_split |= ways > 1 && (spread == SPREAD_BY_PREFIX || spread == SPREAD_BY_HASH ||
				      s->type == ROUTE_REGION);
	return found;
}

static void set_of_route(struct rack_pools *out, const struct topology *t, const char *name,
			 bool takes_all)
{
	struct route_spec *s = route_spec_get(t, name);
	*out = (struct rack_pools){ 0 };
	if (s != NULL) set_add_below(out, t, s, takes_all);
	route_spec_free(&s);
}

/* Find the route with the most racks, and put its racks into *out. If `member` is given, consider
 * only routes that lead to that pool. Returns false if another route has a rack that is not in
 * *out. The operator must then choose a route. */
static bool set_of_any_route(struct rack_pools *out, const struct topology *t,
			     const struct pool_spec *member)
{
	struct rack_pools all = { 0 }, one;
	const char *name;
	json_t *route;
	*out = (struct rack_pools){ 0 };
	json_object_foreach (t->routes, name, route) {
		set_of_route(&one, t, name, false);
		if (one.count < 2 || one.is_split || (member != NULL && !set_has(&one, member))) {
			out->is_split |= one.is_split && out->count == 0;
			continue;
		}
		for (uint32_t i = 0; i < one.count; i++) set_add(&all, one.items[i]);
		if (one.count > out->count) *out = one;
	}
	return all.count == out->count;
}

/* Find the racks that `name` selects. It names a route or one rack's pool, or is NULL. */
static enum ctl_exit set_find(struct rack_pools *out, const struct topology *t, const char *name)
{
	const struct pool_spec *member = name != NULL ? topology_pool(t, slice_of(name)) : NULL;
	if (name != NULL && json_object_get(t->routes, name) != NULL) {
		set_of_route(out, t, name, false);
		if (out->count == 0) set_of_route(out, t, name, true);
	} else if (name != NULL && member == NULL) {
		ctl_say("there is no file, route or pool '%s'", name);
		return CTL_REFUSED;
	} else if (member != NULL && pool_is_cluster(member)) {
		ctl_say(
		    "%s is a Redis Cluster, and Twinring changes nothing in it. The Cluster's own "
		    "tools compare its nodes: `redis-cli --cluster check`",
		    name);
		return CTL_REFUSED;
	} else if (!set_of_any_route(out, t, member)) {
		ctl_say("several routes have racks: name one of them");
		return CTL_USAGE;
	}
	/* If no route leads to the racks, take every pool that has the option `rack`. If there are
	 * no routes at all, also take every pool with `distribution: dynomite`. */
	const bool is_untied = out->count == 0 && !out->is_split;
	for (uint32_t i = 0; is_untied && i < t->pool_count; i++)
		if (t->pools[i].rack != NULL ||
		    (is_rack(&t->pools[i]) && json_object_size(t->routes) == 0))
			set_add(out, &t->pools[i]);
	if (out->is_split)
		ctl_say("the route gives different keys to its pools, so they are not replicas of "
			"each other: name a route that has only the racks below it");
	else if (out->count < 2)
		ctl_say("this command needs two racks or more. A rack is a pool with `rack` or "
			"with `distribution: dynomite`, below a route with the other racks");
	return out->is_split || out->count < 2 ? CTL_REFUSED : CTL_OK;
}

static enum ctl_exit racks_make(struct racks_source *s, const struct topology *t, const char *name)
{
	struct rack_pools set;
	const enum ctl_exit e = set_find(&set, t, name);
	if (e != CTL_OK) return e;
	const bool is_good = racks_init(&s->racks, set.items, set.count);
	s->racks.writes_need_quorum = set.has_quorum;
	if (is_good) return CTL_OK;
	ctl_say("%s", s->racks.links.why);
	return CTL_REFUSED;
}

/* --- a file -------------------------------------------------------------------------------- */

/* Set the two addresses of a node: `door` is its proxy, and `store` is the server behind that
 * proxy. On entry `door` has the address from the rack's pool. For most nodes that is already the
 * proxy's address. But for the node that the file configures (`is_own`), it is the address of the
 * server behind the proxy, and must be replaced. */
static void node_set_ways(struct rack_node *n, const struct dynomite_file *f, bool is_own,
			  uint16_t store_port)
{
	if (is_own) {
		n->store = endpoint_copy(&f->store);
		n->door.endpoint = f->nodes[0].endpoint;
		n->door.login.tls = &f->tls;
	} else if (store_port != 0) {
		n->store = endpoint_copy(&(struct endpoint){ n->door.endpoint.host, store_port });
	}
	n->prefers_store = store_port != 0;
}

static void dynomite_set_ways(struct racks *r, const struct dynomite_file *f, uint16_t store_port)
{
	for (struct rack *rack = r->items; rack < r->items + r->count; rack++)
		for (uint32_t i = 0; i < rack->pool->server_count; i++)
			node_set_ways(&rack->nodes[i], f,
				      rack == r->items &&
					  rack->pool->servers[i].token.value == f->nodes[0].token,
				      store_port);
}

static enum ctl_exit file_open(const char *path, const char *route, uint16_t store_port,
			       struct racks_source *out)
{
	struct config_issues issues;
	if (config_load(path, NULL, &out->config, &issues) != ERR_NONE) out_issues(&issues);
	config_issues_fini(&issues);
	if (out->config == NULL) return CTL_REFUSED;
	const struct dynomite_file *f = out->config->dynomite;
	if (out->config->topology->pool_count == 0) {
		ctl_say("%s has no pools. If the proxy gets them from an agent, give the name of "
			"their route instead of this file",
			path);
		return CTL_REFUSED;
	}
	if (store_port != 0 && f == NULL) {
		ctl_say("--store-port is only for a dyn_o_mite.yml, and %s is not one", path);
		return CTL_USAGE;
	}
	const enum ctl_exit e = racks_make(out, out->config->topology, route);
	if (e != CTL_OK) return e;
	const char *rack = f != NULL ? f->nodes[0].rack : out->config->proxy.rack;
	out->site = f != NULL ? f->nodes[0].site : out->config->proxy.site;
	const uint32_t own = rack != NULL ? racks_find(&out->racks, rack, out->site) : 0;
	if (own < out->racks.count) racks_put_first(&out->racks, own);
	if (f != NULL) out->racks.writes_need_quorum = f->write != CONSISTENCY_ONE;
	if (f != NULL) dynomite_set_ways(&out->racks, f, store_port);
	return CTL_OK;
}

/* --- the tree ------------------------------------------------------------------------------ */

static enum ctl_exit tree_open(struct ctl *c, const char *name, struct racks_source *out)
{
	struct tree_routes routes = { 0 };
	enum ctl_exit e = views_read(c, NULL, VIEW_STATE, &out->views);
	if (e == CTL_OK) e = routes_read(c, &routes);
	struct topology t = { .pools = xcalloc(out->views.count + 1, sizeof(*t.pools)),
			      .routes = routes.all };
	for (uint32_t i = 0; i < out->views.count; i++)
		if (view_pool(&out->views.items[i]) != NULL)
			t.pools[t.pool_count++] = *view_pool(&out->views.items[i]);
	out->pools = t.pools;
	if (e == CTL_OK) e = racks_make(out, &t, name);
	json_decref(routes.all);
	return e;
}

static void rack_check(struct ctl *c, const struct rack *rack, struct links *links)
{
	struct pool_view now;
	char was[LABEL_RING_CHARS + 1], is[LABEL_RING_CHARS + 1] = "";
	const struct pool_spec *p = rack->pool;
	const enum store_rc rc = view_read(c->client, p->name, VIEW_STATE, &now);
	pool_label_ring(p, was);
	if (rc == STORE_OK && view_pool(&now) != NULL) pool_label_ring(view_pool(&now), is);
	if (rc != STORE_OK) links_fail(links, "pool '%s': %s", p->name, store_rc_text(rc));
	else if (strcmp(was, is) != 0 || now.state.transition != NULL)
		links_fail(links, "the ring of pool '%s' is changing; try again when that is over",
			   p->name);
	for (uint32_t i = 0; i < p->server_count && !links_failed(links); i++)
		if (pool_state_ejection(&now.state, p->servers[i].ring_name) != NULL)
			links_fail(
			    links,
			    "%s is ejected, and gets no writes; try again when it has returned",
			    rack->nodes[i].name);
	view_fini(&now);
}

bool racks_source_is_current(struct ctl *c, struct racks_source *s)
{
	if (s->config != NULL || (s->checked_us != 0 && clock_now_us() - s->checked_us < CHECK_US))
		return true;
	s->checked_us = clock_now_us();
	for (uint32_t i = 0; i < s->racks.count && !links_failed(&s->racks.links); i++)
		rack_check(c, &s->racks.items[i], &s->racks.links);
	return !links_failed(&s->racks.links);
}

enum ctl_exit racks_source_open(struct ctl *c, const char *operand, const char *route,
				uint16_t store_port, struct racks_source *out)
{
	*out = (struct racks_source){ 0 };
	if (operand != NULL && (c->source == NULL || access(operand, F_OK) == 0))
		return file_open(operand, route, store_port, out);
	if (store_port != 0) {
		ctl_say("--store-port is only for a dyn_o_mite.yml");
		return CTL_USAGE;
	}
	return tree_open(c, operand != NULL ? operand : route, out);
}

void racks_source_fini(struct racks_source *s)
{
	racks_fini(&s->racks);
	free(s->pools);
	views_fini(&s->views);
	config_free(&s->config);
}

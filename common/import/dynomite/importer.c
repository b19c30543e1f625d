/* importer.c - make the proxy's configuration from a dyn_o_mite.yml.
 *
 * A node is one Dynomite process, and its data store is the Redis or memcached behind it. The other
 * nodes are its peers. A rack is a set of nodes that holds one replica of all keys, and a site is a
 * datacenter.
 *
 * Each rack becomes a pool, with one server for each node. For the local node, that server is the
 * node's data store. For a peer, the server is the peer's `dyn_listen` address. The peer passes the
 * requests that arrive at that address straight to its own data store. So a request passes through
 * at most one other node.
 */
#include "common/import/importer.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/import/dynomite/racks.h"

/* As in Dynomite, the timeout for a peer is longer than that for a data store. So if the peer's
 * data store times out, the peer's error reply reaches us before our own timeout expires. */
enum { SITE_EXTRA_MS = 200, REMOTE_EXTRA_MS = 5000 };
/* As in Dynomite, writes to a peer get an even longer timeout, so that they survive a short
 * outage. */
enum { WRITE_EXTRA_MS = 20000 };
/* While a node hangs, requests queue on each connection to it. Two limits apply to that queue:
 * INFLIGHT_MAX to the number of requests, and ASYNC_MAX to the bytes of asynchronous writes. If
 * each write has 128 bytes, the queue reaches both limits at the same time. */
enum { INFLIGHT_MAX = 262144 };
#define ASYNC_MAX "32m"
#define SPOOL	  "/var/spool/dynomite"

static json_t *server_json(const char *name, const struct endpoint *at)
{
	json_t *server = json_pack("{s:s, s:s}", "name", name, "host", at->host);
	if (at->port != 0) json_object_set_new(server, "port", json_integer(at->port));
	return server;
}

/* Takes ownership of `servers`. */
static json_t *pool_json(const struct dynomite_file *f, json_t *servers, uint32_t extra_ms,
			 uint32_t connections)
{
	json_t *pool = json_pack(
	    "{s:s, s:o, s:s, s:I, s:I, s:b}", "protocol", protocol_name(f->protocol), "servers",
	    servers, "failover", "error", "timeout_ms", (json_int_t)f->timeout_ms + extra_ms,
	    "server_connections", (json_int_t)connections, "preconnect", f->preconnect);
	if (f->failure_limit != 0)
		json_object_set_new(pool, "server_failure_limit", json_integer(f->failure_limit));
	if (f->retry_ms != 0) json_object_set_new(pool, "probe_max_ms", json_integer(f->retry_ms));
	if (f->password != NULL)
		json_object_set_new(pool, "auth", json_pack("{s:s}", "password", f->password));
	return pool;
}

static json_t *rack_servers(const struct dynomite_file *f, const struct dynomite_rack *rack)
{
	json_t *servers = json_array();
	for (uint32_t i = 0; i < rack->count; i++) {
		const struct dynomite_node *node = rack->nodes[i];
		char *name = dynomite_server_name(node);
		json_t *server = server_json(name, node == f->nodes ? &f->store : &node->endpoint);
		json_object_set_new(server, "token", json_integer(node->token));
		json_array_append_new(servers, server);
		free(name);
	}
	return servers;
}

static json_t *rack_json(const struct dynomite_file *f, const struct dynomite_rack *rack,
			 bool is_own)
{
	const bool is_remote = strcmp(rack->nodes[0]->site, f->nodes[0].site) != 0;
	uint32_t extra_ms = is_remote ? REMOTE_EXTRA_MS : SITE_EXTRA_MS;
	uint32_t connections = is_remote ? f->remote_connections : f->local_connections;
	if (is_own && rack->count == 1) extra_ms = 0;
	/* The local rack's pool contains both the data store and the peers. Dynomite has a
	 * connection count for each kind, but a pool has only one, so use the larger. */
	if (is_own && (rack->count == 1 || f->store_connections > connections))
		connections = f->store_connections;
	json_t *pool = pool_json(f, rack_servers(f, rack), extra_ms, connections);
	if (!is_own || rack->count > 1)
		json_object_set_new(pool, "write_extra_ms", json_integer(WRITE_EXTRA_MS));
	json_object_set_new(pool, "inflight_max", json_integer(INFLIGHT_MAX));
	json_object_set_new(pool, "distribution", json_string("dynomite"));
	json_object_set_new(pool, "hash", json_string(hash_kind_name(f->hash)));
	if (f->hash_tag[0] != '\0') json_object_set_new(pool, "hash_tag", json_string(f->hash_tag));
	if (f->protocol == PROTOCOL_MEMCACHED)
		json_object_set_new(pool, "meta_commands", json_false());
	return pool;
}

static json_t *listener_json(const struct dynomite_file *f, const struct listen_spec *address,
			     const char *kind, const char *name)
{
	return json_pack("{s:s, s:s, s:I, s:b}", "listen", address->text, kind, name, "backlog",
			 (json_int_t)f->backlog, "tcpkeepalive", true);
}

/* Convert the file to our own configuration format. TLS is left out; encrypt_links() adds it
 * later. */
static json_t *native_json(const struct dynomite_file *f, const struct dynomite_racks *racks)
{
	json_t *pools = json_object();
	json_t *proxy =
	    json_pack("{s:s, s:s}", "metrics", f->stats_listen.text, "unheard_max", ASYNC_MAX);
	/* Use one thread, as Dynomite does, so that all replicas get this node's writes in the same
	 * order. Several threads would each have their own connections, so their writes could reach
	 * each replica in a different order. */
	if (racks->count > 1) json_object_set_new(proxy, "threads", json_integer(1));
	for (uint32_t i = 0; i < racks->count; i++)
		json_object_set_new(pools, racks->items[i].pool,
				    rack_json(f, &racks->items[i], i == racks->own));
	json_t *store = json_pack("[o]", server_json(f->store_name, &f->store));
	json_t *own = pool_json(f, store, 0, f->store_connections);
	json_object_set_new(own, "store_access", json_true());
	json_object_set_new(pools, DYNOMITE_STORE_POOL, own);
	if (racks->count > 1)
		json_object_set_new(proxy,
				    f->protocol == PROTOCOL_MEMCACHED ? "spool" : "heal_journal",
				    json_string(SPOOL));
	return json_pack("{s:o, s:[o, o], s:o, s:o}", "proxy", proxy, "listeners",
			 listener_json(f, &f->listen, "route", DYNOMITE_CLIENT_ROUTE),
			 listener_json(f, &f->dyn_listen, "pool", DYNOMITE_STORE_POOL), "pools",
			 pools, "routes", dynomite_routes(f));
}

/* Give the generated YAML node `n` and its descendants the line and column of `at`. Our own parser
 * may find a problem in the generated nodes, such as too many racks. Its message then points to the
 * file's top-level key. */
static void place_at(struct node *n, const struct node *at)
{
	n->line = n->key_line = at->key_line;
	n->column = n->key_column = at->key_column;
	for (struct node *child = n->first; child != NULL; child = child->next) place_at(child, at);
}

static void copy_tls(struct tls_spec *to, const struct tls_spec *from)
{
	*to = *from;
	to->key = xstrdup(from->key);
}

/* Enable TLS for connections to peers, but not to this node's data store. The pools are in the
 * order of native_json(), so pool i is rack i. */
static void encrypt_links(struct config *c, const struct dynomite_file *f,
			  const struct dynomite_racks *racks)
{
	copy_tls(&c->listeners[1].tls, &f->tls);
	for (uint32_t i = 0; i < racks->count; i++) {
		struct pool_spec *pool = &c->topology->pools[i];
		copy_tls(&pool->tls, &f->tls);
		for (uint32_t k = 0; k < pool->server_count; k++)
			pool->servers[k].is_plain = racks->items[i].nodes[k] == f->nodes;
	}
}

/* Set up forwarding. A write for another site is sent to just one node of that site, the forwarder,
 * which passes it on to all racks there. The pools are in the order of native_json(), so pool i is
 * rack i. */
static void set_forwarding(struct config *c, const struct dynomite_file *f,
			   const struct dynomite_racks *racks)
{
	c->dialect.site_digest = dynomite_site_digest(f, racks, f->nodes[0].site);
	for (uint32_t i = 0; i < racks->count; i++) {
		struct pool_spec *pool = &c->topology->pools[i];
		if (strcmp(pool->site, f->nodes[0].site) == 0) continue;
		pool->site_digest = dynomite_site_digest(f, racks, pool->site);
		const struct dynomite_node *first = dynomite_first_forwarder(f, racks, pool->site);
		for (uint32_t k = 0; k < pool->server_count; k++)
			pool->servers[k].is_first_forwarder = racks->items[i].nodes[k] == first;
	}
}

static void configure(struct config *c, const struct dynomite_file *f, const struct node *top,
		      struct report *r)
{
	struct dynomite_racks racks;
	dynomite_racks_init(&racks, f);
	json_t *json = native_json(f, &racks);
	struct node *native = node_from_json(json, r);
	place_at(native, top);
	config_read_native(c, native, r);
	/* Set the names of racks and sites directly, because Dynomite allows more characters in
	 * them than our parser does. */
	for (uint32_t i = 0; r->error_count == 0 && i < racks.count; i++) {
		struct pool_spec *pool = &c->topology->pools[i];
		pool->rack = xstrdup(racks.items[i].nodes[0]->rack);
		pool->site = xstrdup(racks.items[i].nodes[0]->site);
		for (uint32_t k = 0; k < pool->server_count; k++)
			pool->servers[k].is_own_store = racks.items[i].nodes[k] == f->nodes;
	}
	if (r->error_count == 0) set_forwarding(c, f, &racks);
	if (r->error_count == 0 && f->tls.is_key_shared) encrypt_links(c, f, &racks);
	if (r->error_count == 0 && racks.count > 1)
		report_warning(r, top, AT_KEY,
			       "the replicas in these %u racks can differ, as with Dynomite: a "
			       "replica misses writes while it is down, and two writers can leave "
			       "different values; 'twinringctl copies compare' finds such keys",
			       racks.count);
	node_free(&native);
	json_decref(json);
	dynomite_racks_fini(&racks);
}

static void free_file(struct dynomite_file *f)
{
	dynomite_file_fini(f);
	free(f);
}

static void read_dynomite(struct config *c, const struct node *doc,
			  const struct mcrouter_options *o, struct report *r)
{
	(void)o;
	c->dynomite = xcalloc(1, sizeof(*c->dynomite));
	c->free_dynomite = free_file;
	c->dialect = (struct dialect){ .divides_connections = true,
				       .allows_script_flush = true,
				       .hides_options = true,
				       .failures_say_err = true,
				       .store_pool = DYNOMITE_STORE_POOL };
	for (unsigned i = 0; i < SIDE_ROUTE_MAX; i++)
		c->dialect.side_routes[i] = dynomite_side_route_name(i);
	struct report unservable = { .label = r->label };
	dynomite_file_read(doc, c->dynomite, r, &unservable);
	config_issues_take(&c->unservable, &unservable);
	report_fini(&unservable);
	if (r->error_count == 0) configure(c, c->dynomite, doc->first, r);
}

const struct importer importer_dynomite = {
	.syntax = CONFIG_DYNOMITE,
	.recognizes = dynomite_file_is,
	.read = read_dynomite,
};

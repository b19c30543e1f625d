#include "common/model/config.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/memory.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/routes/route_spec.h"
#include "common/model/document/yaml.h"

#define DEFAULT_ROUTE "default" /* the name of the top-level `route` */

/* --- native form --------------------------------------------------------------------------- */

static void config_read_routes(struct config *c, const struct node *doc, struct report *r)
{
	const struct node *routes = node_get(doc, "routes"), *route = node_get(doc, "route");
	if (routes != NULL) topology_read_routes(c->topology, routes, r);
	if (route == NULL) return;
	if (routes != NULL && node_get(routes, DEFAULT_ROUTE) != NULL)
		report_error(r, route, AT_KEY,
			     "'route' and the route '" DEFAULT_ROUTE "' are the same");
	topology_read_route(c->topology, DEFAULT_ROUTE, route, routes, r);
}

static void listener_check_pool(const struct config *c, struct listener_spec *l,
				const struct node *n, struct report *r)
{
	const struct pool_spec *p = topology_pool(c->topology, slice_of(l->pool));
	const struct node *protocol = node_get(n, "protocol");
	/* Without pools of its own the proxy waits for the agent to name them. */
	if (p == NULL && c->topology->pool_count == 0 && c->proxy.control != NULL) return;
	if (p == NULL) {
		topology_report_no_pool(c->topology, l->pool, node_get(n, "pool"), r);
		return;
	}
	if (protocol != NULL && l->protocol != p->protocol)
		report_error(r, protocol, AT_VALUE, "pool '%.60s' speaks %s", l->pool,
			     protocol_name(p->protocol));
	l->protocol = p->protocol;
}

static void listener_check_route(const struct config *c, struct listener_spec *l,
				 const struct node *n, struct report *r)
{
	const struct node *at = node_get(n, "route"), *protocol = node_get(n, "protocol");
	if (json_object_get(c->topology->routes, l->route) == NULL) {
		/* In a file without pools the route is the agent's to name, too. */
		if (c->topology->pool_count == 0 && c->proxy.control != NULL) return;
		report_error(r, at != NULL ? at : n, AT_VALUE, "route '%.80s' is not defined",
			     l->route);
		return;
	}
	const struct pool_spec *p = route_first_pool(c->topology, l->route);
	if (!c->proxy.spool && route_has_type(c->topology, l->route, ROUTE_SPOOL))
		report_error(r, at != NULL ? at : n, AT_VALUE,
			     "the route has a SpoolRoute, which needs 'spool' in 'proxy'");
	if (c->topology->pool_count == 0 && c->proxy.control != NULL) return;
	if (p == NULL && protocol == NULL)
		report_error(r, n, AT_VALUE,
			     "the route leads to no pool: 'protocol' must be given");
	if (p != NULL && protocol != NULL && l->protocol != p->protocol)
		report_error(r, protocol, AT_VALUE,
			     "the route leads to pool '%.60s', which speaks %s", p->name,
			     protocol_name(p->protocol));
	if (p != NULL) l->protocol = p->protocol;
}

static void listener_check_tls(const struct listener_spec *l, const struct node *n,
			       struct report *r)
{
	const struct node *at = node_get(n, "tls");
	const struct tls_spec *t = &l->tls;
	if (at == NULL) return;
	if (t->certificate == NULL || t->key == NULL)
		report_error(r, at, AT_KEY, "'tls' needs 'certificate' and 'key'");
	if ((t->client_certificate != TLS_CLIENTS_ANY) != (t->ca != NULL))
		report_error(
		    r, at, AT_KEY,
		    "'client_certificate: optional' or 'required' and 'ca' need each other");
	if (t->client_names != NULL && t->client_certificate != TLS_CLIENTS_MUST_HAVE)
		report_error(r, at, AT_KEY, "'client_names' needs 'client_certificate: required'");
}

static void listener_read(const struct config *c, struct listener_spec *l, const struct node *n,
			  struct report *r)
{
	settings_defaults(&listener_settings, l, SETTING_NATIVE);
	if (!settings_expect(n, NODE_MAP, "listener", r)) return;
	settings_read(&listener_settings, l, n, r);
	if (node_get(n, "listen") == NULL)
		report_error(r, n, AT_VALUE, "the listener has no 'listen'");

	const struct node *pool = node_get(n, "pool"), *route = node_get(n, "route");
	if (pool != NULL && route != NULL)
		report_error(r, route, AT_KEY, "a listener has a pool or a route, not both");
	if (pool == NULL && route == NULL) {
		if (json_object_get(c->topology->routes, DEFAULT_ROUTE) == NULL) {
			report_error(r, n, AT_VALUE, "the listener has neither 'pool' nor 'route'");
			return;
		}
		l->route = xstrdup(DEFAULT_ROUTE);
	}
	listener_check_tls(l, n, r);
	if (l->pool != NULL) listener_check_pool(c, l, n, r);
	if (l->route != NULL) listener_check_route(c, l, n, r);
}

static void config_read_listeners(struct config *c, const struct node *doc, struct report *r)
{
	const struct node *list = node_get(doc, "listeners");
	if (list == NULL) {
		report_error(r, doc, AT_VALUE, "'listeners' is missing");
		return;
	}
	if (!settings_expect(list, NODE_LIST, "listeners", r)) return;
	if (list->count == 0 || list->count > LISTENERS_MAX) {
		report_error(r, list, AT_VALUE, "there must be 1 to %d listeners, not %u",
			     LISTENERS_MAX, list->count);
		return;
	}
	c->listeners = xcalloc(list->count, sizeof(*c->listeners));
	c->listener_count = list->count;
	NODE_FOREACH (child, list) listener_read(c, &c->listeners[child->index], child, r);
}

/* One message instead of one for every line of a file that is something else. */
static bool config_is_native(const struct node *doc)
{
	NODE_FOREACH (child, doc)
		if (settings_find(&config_settings, child->key) != NULL) return true;
	return false;
}

static void config_read_native(struct config *c, const struct node *doc, struct report *r)
{
	if (!settings_expect(doc, NODE_MAP, "the file", r)) return;
	if (!config_is_native(doc)) {
		report_error(r, doc, AT_VALUE,
			     "this is neither our own form (with 'listeners' and "
			     "'pools') nor a nutcracker.yml (pools with 'listen' and "
			     "'servers')");
		return;
	}
	report_duplicate_keys_deep(r, doc);
	settings_read(&config_settings, c, doc, r);
	const struct node *proxy = node_get(doc, "proxy");
	if (proxy != NULL && settings_expect(proxy, NODE_MAP, "proxy", r))
		settings_read(&proxy_settings, &c->proxy, proxy, r);
	const struct node *pools = node_get(doc, "pools");
	if (pools != NULL || c->proxy.control == NULL)
		topology_read_pools(c->topology, doc, pools, r);
	config_read_routes(c, doc, r);
	/* Those of mcrouter stand in its command line. */
	if (c->syntax != CONFIG_MCROUTER || node_get(doc, "listeners"))
		config_read_listeners(c, doc, r);
}

/* --- both forms ---------------------------------------------------------------------------- */

/* `n` itself if it has no such child: a key that is given twice may have two lists. */
static const struct node *node_child(const struct node *n, uint32_t index)
{
	const struct node *child = n->first;
	while (child != NULL && child->index != index) child = child->next;
	return child != NULL ? child : n;
}

/* An address and its place in the file, for sorting. */
struct listen_place {
	const struct listen_spec *at;
	uint32_t listener, index;
};

static const struct node *config_listen_node(const struct config *c, const struct node *doc,
					     const struct listen_place *place)
{
	const struct node *n = c->syntax == CONFIG_NUTCRACKER ? doc : node_get(doc, "listeners");
	const struct node *listen = node_get(node_child(n, place->listener), "listen");
	return listen->kind == NODE_LIST ? node_child(listen, place->index) : listen;
}

static int listen_place_cmp(const void *a, const void *b)
{
	const struct listen_place *x = a, *y = b;
	int c = listen_spec_compare(x->at, y->at);
	if (c == 0) c = (x->listener > y->listener) - (x->listener < y->listener);
	return c != 0 ? c : (x->index > y->index) - (x->index < y->index);
}

/* All addresses, sorted. The caller frees them. */
static struct listen_place *config_sort_addresses(const struct config *c, uint32_t *count_out)
{
	uint32_t n = 0, all = 0;
	for (uint32_t i = 0; i < c->listener_count; i++) all += c->listeners[i].listen.count;
	struct listen_place *places = xmalloc((all + 1) * sizeof(*places));
	for (uint32_t i = 0; i < c->listener_count; i++) {
		const struct listen_list *l = &c->listeners[i].listen;
		for (uint32_t k = 0; k < l->count; k++)
			if (l->items[k].host != NULL)
				places[n++] = (struct listen_place){ &l->items[k], i, k };
	}
	qsort(places, n, sizeof(*places), listen_place_cmp);
	*count_out = n;
	return places;
}

/* The kernel finds what is spelt in two ways, such as a name and its address. Port 0 is checked,
 * too: an address is known by its text, over reloads and to whoever reads the ready line. */
static void config_check_addresses(const struct config *c, const struct node *doc, struct report *r)
{
	uint32_t n;
	struct listen_place *places = config_sort_addresses(c, &n);
	if (n > LISTENERS_MAX)
		report_error(r, doc, AT_VALUE, "the listeners may have %d addresses, not %u",
			     LISTENERS_MAX, n);
	for (uint32_t i = 1; i < n; i++) {
		const struct listen_place *a = &places[i - 1], *b = &places[i];
		if (listen_spec_compare(a->at, b->at) != 0) continue;
		report_error(r, config_listen_node(c, doc, b), AT_VALUE,
			     a->listener == b->listener
				 ? "the listener has the address '%.80s' twice"
				 : "two listeners have the address '%.80s'",
			     b->at->text);
	}
	free(places);
}

static struct config *config_new(void)
{
	struct config *c = xcalloc(1, sizeof(*c));
	c->topology = topology_new();
	c->loaded_s = clock_wall_us() / 1000000;
	settings_defaults(&proxy_settings, &c->proxy, SETTING_NATIVE);
	return c;
}

static void config_read(struct config *c, const struct node *doc, const struct mcrouter_options *o,
			struct report *r)
{
	struct node *expanded = NULL, *converted = NULL;
	if (config_is_nutcracker(doc) && !o) {
		c->syntax = CONFIG_NUTCRACKER;
		config_read_nutcracker(c, doc, r);
	} else if (mcrouter_is(doc) || o) {
		c->syntax = CONFIG_MCROUTER;
		expanded = mcrouter_expand(doc, o, &c->sources, r);
		if (!expanded) return;
		doc = converted = mcrouter_convert(expanded, o, &c->sources, r);
		/* What is missing after an error would only be reported again. */
		if (r->error_count == 0) config_read_native(c, doc, r);
	} else config_read_native(c, doc, r);
	if (r->error_count == 0 || !converted) config_check_addresses(c, doc, r);
	node_free(&expanded);
	node_free(&converted);
}

void config_issues_take(struct config_issues *issues, struct report *r)
{
	report_sort(r);
	if (r->dropped > 0)
		report_error(r, NULL, AT_VALUE, "%u more problems are not shown", r->dropped);
	issues->items = xcalloc(r->count + 1, sizeof(*issues->items));
	for (uint32_t i = 0; i < r->count; i++)
		issues->items[i] = (struct config_issue){ r->items[i].warning, r->items[i].at };
	issues->count = r->count;
	issues->error_count = r->error_count;
}

/* Takes what *sources has. */
static enum err config_parse_text(struct slice whole, const char *label, struct sources *sources,
				  const struct mcrouter_options *o, struct config **config_out,
				  struct config_issues *issues_out)
{
	struct report r = { .label = label };
	struct config *c = config_new();
	const size_t n = whole.n;
	c->sources = *sources;
	*sources = (struct sources){ 0 };
	char *plain = memcpy(xmalloc(n + 1), whole.p, n);
	mcrouter_blank_comments(plain, n);
	struct node *doc = yaml_parse(plain, n, &r);
	*config_out = NULL;
	*issues_out = (struct config_issues){ 0 };
	hash_md5_text(whole, c->digest);
	if (doc != NULL) config_read(c, doc, o, &r);
	free(plain);
	node_free(&doc);

	enum err e = report_outcome(&r, NULL);
	config_issues_take(issues_out, &r);
	report_fini(&r);
	if (e != ERR_NONE) {
		issues_out->tried = c->sources;
		c->sources = (struct sources){ 0 };
		config_free(&c);
	}
	*config_out = c;
	return e;
}

enum err config_parse_mcrouter(const char *text, size_t n, const char *label,
			       const struct mcrouter_options *o, struct config **config_out,
			       struct config_issues *issues_out)
{
	struct sources none = { 0 };
	return config_parse_text((struct slice){ text, n }, label, &none, o, config_out,
				 issues_out);
}

enum err config_load_sources(struct sources *sources, const struct mcrouter_options *o,
			     struct config **config_out, struct config_issues *issues_out)
{
	const struct source *file = sources->first;
	return config_parse_text(scratch_slice(&file->text), file->path, sources, o, config_out,
				 issues_out);
}

enum err config_parse(const char *text, size_t n, const char *label, struct config **config_out,
		      struct config_issues *issues_out)
{
	return config_parse_mcrouter(text, n, label, NULL, config_out, issues_out);
}

/* --- files --------------------------------------------------------------------------------- */

bool config_read_file(const char *path, struct scratch *text_out, struct config_issues *issues_out)
{
	*issues_out = (struct config_issues){ 0 };
	/* It may be a pipe. */
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool good = fd >= 0 && disk_read_fd(fd, YAML_TEXT_MAX, text_out);
	int why = errno;
	if (fd >= 0) close(fd);
	if (good) return true;
	struct report r = { .label = path };
	report_error(&r, NULL, AT_VALUE, "cannot be read: %s", strerror(why));
	config_issues_take(issues_out, &r);
	report_fini(&r);
	sources_put(&issues_out->tried, path, SLICE(""), why);
	return false;
}

enum err config_load(const char *path, const struct mcrouter_options *o, struct config **config_out,
		     struct config_issues *issues_out)
{
	struct scratch text = { 0 };
	*config_out = NULL;
	enum err e = ERR_IO;
	if (config_read_file(path, &text, issues_out)) {
		struct sources sources = { 0 };
		sources_put(&sources, path, scratch_slice(&text), 0);
		e = config_load_sources(&sources, o, config_out, issues_out);
	}
	scratch_fini(&text);
	return e;
}

/* --- out and the end ----------------------------------------------------------------------- */

json_t *config_to_json(const struct config *c)
{
	json_t *topology = topology_to_json(c->topology), *listeners = json_array();
	json_t *out = json_object(), *routes = json_object_get(topology, "routes");
	for (uint32_t i = 0; i < c->listener_count; i++)
		json_array_append_new(listeners,
				      settings_to_json(&listener_settings, &c->listeners[i]));
	json_object_set_new(out, "proxy", settings_to_json(&proxy_settings, &c->proxy));
	json_object_set_new(out, "listeners", listeners);
	/* Without pools, the agent names them. */
	if (c->topology->pool_count > 0)
		json_object_set(out, "pools", json_object_get(topology, "pools"));
	if (routes != NULL) json_object_set(out, "routes", routes);
	json_decref(topology);
	return out;
}

void config_free(struct config **c)
{
	if (*c == NULL) return;
	for (uint32_t i = 0; i < (*c)->listener_count; i++)
		settings_fini(&listener_settings, &(*c)->listeners[i]);
	free((*c)->listeners);
	settings_fini(&proxy_settings, &(*c)->proxy);
	topology_free(&(*c)->topology);
	sources_fini(&(*c)->sources);
	free(*c);
	*c = NULL;
}

void config_issues_fini(struct config_issues *issues)
{
	free(issues->items);
	sources_fini(&issues->tried);
	*issues = (struct config_issues){ 0 };
}

/* --- the tables ---------------------------------------------------------------------------- */

static const char *listener_protocol_word(unsigned value)
{
	return value < PROTOCOL_MAX ? protocol_name((enum protocol)value) : NULL;
}

static const char *tls_clients_word(unsigned value)
{
	static const char *const words[TLS_CLIENTS_MAX] = { "none", "optional", "required" };
	return value < TLS_CLIENTS_MAX ? words[value] : NULL;
}

/* Names in one text, each on a line of its own. */
static bool names_set(void *field, const struct node *value, char *why, size_t cap)
{
	char **names = field, *had = *names;
	if (value->kind != NODE_STRING || !value->text[0] || strchr(value->text, '\n')) {
		snprintf(why, cap, "must be a name, or a list of them");
		return false;
	}
	*names = had ? xasprintf("%s\n%s", had, value->text) : xstrdup(value->text);
	free(had);
	return true;
}

static json_t *names_to_json(const void *field)
{
	const char *at = *(char *const *)field;
	json_t *out = at ? json_array() : NULL;
	for (size_t n; at && *at; at += n + (at[n] == '\n')) {
		n = strcspn(at, "\n");
		json_array_append_new(out, json_stringn(at, n));
	}
	return out;
}

static void names_fini(void *field)
{
	free(*(char **)field);
	*(char **)field = NULL;
}

static void names_copy(void *field, const void *from)
{
	*(char **)field = xstrdup(*(char *const *)from);
}

static const struct setting_ops names_ops = { .list = true,
					      .set = names_set,
					      .to_json = names_to_json,
					      .fini = names_fini,
					      .copy = names_copy };

static const char *spool_format_word(unsigned value)
{
	static const char *const words[] = { [SPOOL_AS1] = "AS1.0", [SPOOL_AS2] = "AS2.0" };
	return value < sizeof(words) / sizeof(words[0]) ? words[value] : NULL;
}

/* clang-format off */
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

#define SETTING(type, name, ...) { .offset = offsetof(struct proxy_spec, name), __VA_ARGS__ },
static const struct setting proxy_items[] = {
#include "common/model/proxy_settings.def"
};
#undef SETTING

const struct settings proxy_settings = {
	.title = "proxy",
	.intro = "The process as a whole. All of it may be left out.",
	.items = proxy_items, .count = COUNT(proxy_items),
};

#define FIELD(name) .offset = offsetof(struct listener_spec, name)

static const struct setting listener_tls_items[] = {
	{ .key = "certificate", .type = SETTING_NAME, FIELD(tls.certificate), .min = 1, .max = 4096,
	  .help = "clients have to speak TLS; file with the listener's certificate, followed by "
		  "intermediate ones" },
	{ .key = "key", .type = SETTING_NAME, FIELD(tls.key), .min = 1, .max = 4096,
	  .help = "file with its key" },
	{ .key = "min_version", .type = SETTING_ENUM, FIELD(tls.min_version),
	  .words = tls_version_word, .def = "TLSv1.2", .late = true,
	  .help = "the oldest version that clients may speak" },
	{ .key = "client_certificate", .type = SETTING_ENUM, FIELD(tls.client_certificate),
	  .words = tls_clients_word, .def = "none", .late = true,
	  .help = "whether clients need a certificate of their own, from the authorities of `ca`" },
	{ .key = "ca", .type = SETTING_NAME, FIELD(tls.ca), .min = 1, .max = 4096,
	  .help = "file with the certificates of authorities that clients' certificates come from" },
	{ .key = "client_names", .type = SETTING_CUSTOM, FIELD(tls.client_names), .ops = &names_ops,
	  .unit = "name, or list of names",
	  .help = "a client's certificate must have one of these, such as `*.shop.example`; without "
		  "them any will do" },
};

const struct settings listener_tls_settings = {
	.title = "listener tls",
	.intro = "`tls` of a listener. Files are read again when the proxy reads its configuration "
		 "again (HUP); clients that are connected stay.",
	.items = listener_tls_items, .count = COUNT(listener_tls_items),
};

static const struct setting listener_items[] = {
	{ .key = "listen", .type = SETTING_CUSTOM, FIELD(listen), .ops = &listen_list_ops,
	  .unit = "address, or list of addresses", .alias = "listen",
	  .help = "`host:port`, `[v6]:port`, `:port`, or `/path` of a Unix socket; port 0: any. After "
		  "the path, a space and the octal mode of the socket's file: `/path 0666` lets every "
		  "user of the host connect, `/path 0660` the group; without a mode the umask decides" },
	{ .key = "pool", .type = SETTING_NAME, FIELD(pool), .min = 1, .max = NAME_BYTES_MAX,
	  .help = "the pool that serves these clients" },
	{ .key = "route", .type = SETTING_NAME, FIELD(route), .min = 1, .max = NAME_BYTES_MAX,
	  .help = "or the route that serves them" },
	{ .key = "protocol", .type = SETTING_ENUM, FIELD(protocol),
	  .words = listener_protocol_word, .def = "(of the pool)",
	  .help = "only needed if the route leads to no pool" },
	{ .key = "backlog", .type = SETTING_U32, FIELD(backlog), .max = NUMBER_MAX,
	  .def = "512", .alias = "backlog", .help = "connections that wait to be accepted" },
	{ .key = "client_connections", .type = SETTING_U32, FIELD(client_connections),
	  .max = NUMBER_MAX, .def = "0", .alias = "client_connections",
	  .help = "clients at the same time; 0: as many as there are file descriptors" },
	{ .key = "allow", .type = SETTING_CUSTOM, FIELD(allow), .ops = &networks_ops,
	  .unit = "network, or list of networks", .def = "(everybody)",
	  .help = "clients of other networks are refused: `[10.0.0.0/8, \"::1\"]`. Who comes by a Unix "
		  "socket needs only the rights to its file" },
	{ .key = "tls", .type = SETTING_GROUP, .group = &listener_tls_settings,
	  .help = "encrypt connections of clients" },
	{ .key = "tcpkeepalive", .type = SETTING_BOOL, FIELD(tcpkeepalive), .def = "false",
	  .alias = "tcpkeepalive", .help = "TCP keepalive on connections of clients" },
	{ .key = "reuseport", .type = SETTING_BOOL, FIELD(reuseport), .def = "false",
	  .alias = "reuseport", .help = "let several processes listen on one port" },
};
#undef FIELD

const struct settings listener_settings = {
	.title = "listener",
	.intro = "Each entry of `listeners`.",
	.items = listener_items, .count = COUNT(listener_items),
};

static const struct setting config_items[] = {
	{ .key = "proxy", .type = SETTING_READER, .unit = "mapping", .help = "see *proxy*" },
	{ .key = "listeners", .type = SETTING_READER, .unit = "list of mappings",
	  .help = "see *listener*" },
	{ .key = "pools", .type = SETTING_READER, .unit = "mapping of mappings",
	  .help = "see *pool*" },
	{ .key = "routes", .type = SETTING_READER, .unit = "mapping of routes",
	  .help = "see *routes*" },
	{ .key = "route", .type = SETTING_READER, .unit = "route",
	  .help = "the route of listeners that name neither pool nor route; its own name is `default`" },
};

const struct settings config_settings = {
	.title = "file",
	.intro = "The top level of a configuration file in our own form.",
	.items = config_items, .count = COUNT(config_items),
};
/* clang-format on */

/* --- addresses ----------------------------------------------------------------------------- */

static bool listen_read(const struct node *value, struct listen_spec *out, char *why, size_t cap)
{
	const char *reason;
	if (value->kind != NODE_STRING) {
		snprintf(why, cap, "must be an address to listen on, not %s",
			 node_kind_name(value));
		return false;
	}
	if (listen_spec_parse(value->text, out, &reason)) return true;
	snprintf(why, cap, "%s: '%.80s'", reason, value->text);
	return false;
}

static bool listen_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct listen_spec parsed;
	if (!listen_read(value, &parsed, why, cap)) return false;
	listen_spec_fini(field);
	*(struct listen_spec *)field = parsed;
	return true;
}

/* The word that switches a default off again. */
static bool listen_set_optional(void *field, const struct node *value, char *why, size_t cap)
{
	if (value->kind != NODE_STRING || strcmp(value->text, "off") != 0)
		return listen_set(field, value, why, cap);
	listen_spec_fini(field);
	return true;
}

static json_t *listen_to_json(const void *field)
{
	const struct listen_spec *l = field;
	if (l->text == NULL) return NULL;
	char *text = listen_spec_text(l);
	json_t *out = json_string(text);
	free(text);
	return out;
}

static void listen_fini(void *field)
{
	listen_spec_fini(field);
}

const struct setting_ops listen_ops = { .set = listen_set,
					.to_json = listen_to_json,
					.fini = listen_fini };
const struct setting_ops optional_listen_ops = { .set = listen_set_optional,
						 .to_json = listen_to_json,
						 .fini = listen_fini };

static bool listen_list_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct listen_spec parsed;
	if (!listen_read(value, &parsed, why, cap)) return false;
	listen_list_add(field, parsed);
	return true;
}

/* One address as a text, as most people write it. */
static json_t *listen_list_to_json(const void *field)
{
	const struct listen_list *l = field;
	if (l->count <= 1) return l->count == 0 ? NULL : listen_to_json(&l->items[0]);
	json_t *out = json_array();
	for (uint32_t i = 0; i < l->count; i++)
		json_array_append_new(out, listen_to_json(&l->items[i]));
	return out;
}

static void listen_list_fini(void *field)
{
	struct listen_list *l = field;
	for (uint32_t i = 0; i < l->count; i++) listen_spec_fini(&l->items[i]);
	free(l->items);
	*l = (struct listen_list){ 0 };
}

static void listen_list_copy(void *field, const void *from)
{
	const struct listen_list *source = from;
	struct listen_list *l = field;
	*l = (struct listen_list){ 0 };
	for (uint32_t i = 0; i < source->count; i++) {
		struct listen_spec item = source->items[i];
		item.text = xstrdup(item.text);
		item.host = xstrdup(item.host);
		listen_list_add(l, item);
	}
}

const struct setting_ops listen_list_ops = { .list = true,
					     .set = listen_list_set,
					     .to_json = listen_list_to_json,
					     .fini = listen_list_fini,
					     .copy = listen_list_copy };

/* --- log level ----------------------------------------------------------------------------- */

static const struct {
	const char *word;
	uint32_t level; /* on nutcracker's scale */
} log_levels[] = {
	{ "error", 3 }, { "warn", 4 }, { "notice", 5 }, { "info", 6 }, { "debug", 7 },
};

static bool log_level_set(void *field, const struct node *value, char *why, size_t cap)
{
	for (size_t i = 0; i < sizeof(log_levels) / sizeof(log_levels[0]); i++) {
		if (value->kind != NODE_STRING || strcmp(value->text, log_levels[i].word) != 0)
			continue;
		*(uint32_t *)field = log_levels[i].level;
		return true;
	}
	if (value->kind == NODE_INT && strlen(value->text) <= 2) {
		int level = atoi(value->text);
		if (level >= 0 && level <= 11) {
			*(uint32_t *)field = (uint32_t)level;
			return true;
		}
	}
	snprintf(why, cap, "must be error, warn, notice, info, debug or a number from 0 to 11");
	return false;
}

static json_t *log_level_to_json(const void *field)
{
	return json_integer(*(const uint32_t *)field);
}

const struct setting_ops log_level_ops = { .set = log_level_set, .to_json = log_level_to_json };

static bool listen_digits(const char *text, const char *digits)
{
	return *text != '\0' && text[strspn(text, digits)] == '\0';
}

static bool listen_parse_port(const char *text, struct listen_spec *out)
{
	if (!listen_digits(text, "0123456789") || strlen(text) > 5) return false;
	unsigned long port = strtoul(text, NULL, 10);
	if (port > 65535) return false;
	out->port = (uint16_t)port;
	out->port_any = port == 0;
	return true;
}

/* "/path" or "/path mode": after a space there must be a mode, so that a path with spaces needs
 * one. */
static const char *listen_parse_path(const char *text, struct listen_spec *out)
{
	const char *space = strrchr(text, ' ');
	size_t n = space != NULL ? (size_t)(space - text) : strlen(text);
	if (n >= sizeof(((struct sockaddr_un *)0)->sun_path))
		return "has a path longer than 107 bytes";
	if (space != NULL) {
		unsigned long mode = strtoul(space + 1, NULL, 8);
		if (!listen_digits(space + 1, "01234567") || strlen(space + 1) > 4 || mode > 0777)
			return "must end in an octal mode from 0 to 0777, as in /path 0770";
		out->mode = (uint32_t)mode;
	}
	out->host = xstrndup(text, n);
	return NULL;
}

static const char *listen_parse_tcp(const char *text, struct listen_spec *out)
{
	const char *colon = strrchr(text, ':');
	if (colon == NULL || strchr(text, ' ') != NULL)
		return "must be host:port, [v6]:port, :port or /path mode";
	if (!listen_parse_port(colon + 1, out)) return "must end in a port from 0 to 65535";

	size_t n = (size_t)(colon - text);
	if (n > 255) return "has a host longer than 255 bytes";
	if (text[0] == '[') {
		if (n < 3 || text[n - 1] != ']') return "must be [v6]:port";
		out->host = xstrndup(text + 1, n - 2);
	} else if (memchr(text, ':', n) != NULL) {
		return "must have an IPv6 address in brackets, as in [::1]:22121";
	} else {
		/* "*" as people write it elsewhere */
		out->host = n == 1 && text[0] == '*' ? xstrdup("") : xstrndup(text, n);
	}
	return NULL;
}

bool listen_spec_parse(const char *text, struct listen_spec *out, const char **why_out)
{
	*out = (struct listen_spec){ 0 };
	for (const unsigned char *p = (const unsigned char *)text; *p != '\0'; p++) {
		if (*p >= 0x20 && *p != 0x7f) continue;
		*why_out = "holds a control character";
		return false;
	}
	*why_out = text[0] == '/' ? listen_parse_path(text, out) : listen_parse_tcp(text, out);
	if (*why_out == NULL) {
		out->text = xstrdup(text);
		return true;
	}
	listen_spec_fini(out);
	return false;
}

void listen_spec_fini(struct listen_spec *l)
{
	free(l->text);
	free(l->host);
	*l = (struct listen_spec){ 0 };
}

char *listen_spec_text(const struct listen_spec *l)
{
	bool path = l->port == 0 && !l->port_any;
	if (path && (l->mode != 0 || strchr(l->host, ' ') != NULL))
		return xasprintf("%s 0%o", l->host, l->mode);
	if (path) return xstrdup(l->host);
	bool v6 = strchr(l->host, ':') != NULL;
	return xasprintf(v6 ? "[%s]:%u" : "%s:%u", l->host, l->port);
}

int listen_spec_compare(const struct listen_spec *a, const struct listen_spec *b)
{
	int c = strcmp(a->host, b->host);
	return c != 0 ? c : (a->port > b->port) - (a->port < b->port);
}

void listen_list_add(struct listen_list *l, struct listen_spec address)
{
	l->items = xreallocarray(l->items, l->count + 1, sizeof(*l->items));
	l->items[l->count++] = address;
}

char *listen_list_text(const struct listen_list *l)
{
	struct scratch out = { 0 };
	for (uint32_t i = 0; i < l->count; i++)
		scratch_printf(&out, "%s%s", i > 0 ? ", " : "", l->items[i].text);
	return out.p;
}

char *listener_spec_text(const struct listener_spec *l)
{
	char *addresses = listen_list_text(&l->listen);
	char *text = xasprintf("listener %s leads to %s '%s'", addresses,
			       l->pool != NULL ? "pool" : "route", l->pool ? l->pool : l->route);
	free(addresses);
	return text;
}

/* --- networks ------------------------------------------------------------------------------ */

enum { IP_BYTES = 16, IP_BITS = 8 * IP_BYTES, V4_BYTES = 4, V4_AT = IP_BYTES - V4_BYTES };

/* IPv4 is ::ffff:0:0/96. */
struct network {
	unsigned char bytes[IP_BYTES];
	uint8_t bits; /* so many of them count */
	bool v4;
};

static const unsigned char v4_begins[V4_AT] = { [10] = 0xff, [11] = 0xff };

static void put_v4(unsigned char bytes[IP_BYTES], const void *v4)
{
	memcpy(bytes, v4_begins, V4_AT);
	memcpy(bytes + V4_AT, v4, V4_BYTES);
}

static bool is_in(const struct network *n, const unsigned char bytes[IP_BYTES])
{
	const unsigned whole = n->bits / 8, rest = n->bits % 8;
	if (memcmp(n->bytes, bytes, whole) != 0) return false;
	return rest == 0 || (n->bytes[whole] ^ bytes[whole]) >> (8 - rest) == 0;
}

bool networks_have(const struct networks *n, const struct sockaddr_storage *address)
{
	unsigned char bytes[IP_BYTES];
	if (address->ss_family == AF_INET)
		put_v4(bytes, &((const struct sockaddr_in *)address)->sin_addr);
	else if (address->ss_family == AF_INET6)
		memcpy(bytes, &((const struct sockaddr_in6 *)address)->sin6_addr, IP_BYTES);
	else return false;
	for (uint32_t i = 0; i < n->count; i++)
		if (is_in(&n->items[i], bytes)) return true;
	return false;
}

/* "10.0.0.0/8", or an address alone. */
static bool network_read(const char *text, struct network *out)
{
	char address[INET6_ADDRSTRLEN];
	unsigned char v4[V4_BYTES];
	const char *slash = strchr(text, '/');
	const size_t n = slash ? (size_t)(slash - text) : strlen(text);
	uint64_t bits;
	if (n >= sizeof(address)) return false;
	memcpy(address, text, n);
	address[n] = 0;
	out->v4 = inet_pton(AF_INET, address, v4) == 1;
	if (out->v4) put_v4(out->bytes, v4);
	else if (inet_pton(AF_INET6, address, out->bytes) != 1) return false;
	const unsigned most = out->v4 ? 8 * V4_BYTES : IP_BITS;
	if (!slash) bits = most;
	else if (!slice_number(slice_of(slash + 1), &bits) || bits > most) return false;
	out->bits = (uint8_t)(IP_BITS - most + bits);
	return true;
}

static bool networks_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct networks *n = field;
	struct network read = { .bits = 0 };
	if (value->kind != NODE_STRING || !network_read(value->text, &read)) {
		snprintf(why, cap, "must be networks such as 10.0.0.0/8 or \"::1\", not '%.80s'",
			 value->text ? value->text : node_kind_name(value));
		return false;
	}
	n->items = xreallocarray(n->items, n->count + 1, sizeof(*n->items));
	n->items[n->count++] = read;
	return true;
}

static json_t *network_to_json(const struct network *n)
{
	char address[INET6_ADDRSTRLEN];
	unsigned bits = n->v4 ? n->bits - 8u * V4_AT : n->bits;
	inet_ntop(n->v4 ? AF_INET : AF_INET6, n->v4 ? n->bytes + V4_AT : n->bytes, address,
		  sizeof(address));
	return json_sprintf("%s/%u", address, bits);
}

static json_t *networks_to_json(const void *field)
{
	const struct networks *n = field;
	json_t *out = n->count > 0 ? json_array() : NULL;
	for (uint32_t i = 0; i < n->count; i++)
		json_array_append_new(out, network_to_json(&n->items[i]));
	return out;
}

static void networks_fini(void *field)
{
	struct networks *n = field;
	free(n->items);
	*n = (struct networks){ 0 };
}

static void networks_copy(void *field, const void *from)
{
	const struct networks *had = from;
	struct networks *n = field;
	n->items = xcalloc(had->count + 1, sizeof(*n->items));
	for (uint32_t i = 0; i < had->count; i++) n->items[i] = had->items[i];
}

const struct setting_ops networks_ops = { .list = true,
					  .set = networks_set,
					  .to_json = networks_to_json,
					  .fini = networks_fini,
					  .copy = networks_copy };

#include "agent/view/view.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/store/ephemeral.h"
#include "agent/store/store_client.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/pool/ring_body.h"

void view_path(const char *pool, const char *part, char path_out[STORE_PATH_MAX])
{
	snprintf(path_out, STORE_PATH_MAX, "pools/%s%s%s", pool, part != NULL ? "/" : "",
		 part != NULL ? part : "");
}

/* --- reading ------------------------------------------------------------------------------- */

struct spec *view_read_policy(struct store_client *c, const char *pool,
			      const struct pool_state *state)
{
	char path[STORE_PATH_MAX];
	struct spec *options = NULL;
	struct config_issues issues = { 0 };
	if (state->policy[0] == '\0') return NULL;
	snprintf(path, sizeof(path), "pools/%.200s/policies/%s", pool, state->policy);
	struct client_node n = client_get(c, path, CLIENT_ONCE);
	if (n.rc == STORE_OK) spec_parse(n.data, n.n, pool, path, &options, &issues);
	config_issues_fini(&issues);
	client_node_fini(&n);
	return options;
}

static void view_parse_spec_as(struct pool_view *v, enum omitted_mode omitted)
{
	char label[STORE_PATH_MAX];
	if (v->spec_node.rc != STORE_OK) return;
	spec_free(&v->spec);
	config_issues_fini(&v->issues);
	view_path(v->name, "spec", label);
	spec_parse_as((struct slice){ v->spec_node.data, v->spec_node.n }, omitted, v->name, label,
		      &v->spec, &v->issues);
}

/* Finds the mode in force, too. The policy is read only if the spec does not tell that mode. */
static void view_parse_spec(struct store_client *c, struct pool_view *v)
{
	struct pool_state state = { 0 };
	struct err_at unused;
	const struct slice text = { v->state_node.data, v->state_node.n };
	const bool has_state =
	    v->state_node.rc == STORE_OK && pool_state_parse(text, &state, &unused) == ERR_NONE;
	const bool is_applied =
	    has_state && state.spec_version == (uint64_t)v->spec_node.stat.mzxid;
	view_parse_spec_as(v, is_applied ? OMITTED_FOLLOWS_OPTIONS : OMITTED_IS_STORAGE);
	const bool states_mode = v->spec != NULL && !v->spec->mode_assumed;
	struct spec *policy =
	    has_state && !(is_applied && states_mode) ? view_read_policy(c, v->name, &state) : NULL;
	v->omitted = spec_omitted_mode(policy == NULL && is_applied ? v->spec : policy);
	if (policy != NULL && !states_mode) view_parse_spec_as(v, v->omitted);
	spec_free(&policy);
	pool_state_fini(&state);
}

/* NULL: *at says why. */
static struct topology *view_read_body(struct store_client *c, struct pool_view *v, const char *hex,
				       struct err_at *at)
{
	char path[STORE_PATH_MAX];
	struct topology *ring = NULL;
	snprintf(path, sizeof(path), "pools/%s/rings/%s", v->name, hex);
	struct client_node body = client_get(c, path, CLIENT_ONCE);
	if (body.rc == STORE_REFUSED) v->is_closed = true;
	if (body.rc != STORE_OK) snprintf(at->why, sizeof(at->why), "%s", store_rc_text(body.rc));
	else ring_body_parse((struct slice){ body.data, body.n }, hex, v->name, &ring, at);
	snprintf(at->where, sizeof(at->where), "rings/%.70s", hex);
	client_node_fini(&body);
	return ring;
}

static void view_read_ring(struct store_client *c, struct pool_view *v)
{
	const struct state_transition *t = v->state.transition;
	struct err_at none;
	v->ring = view_read_body(c, v, v->state.ring, &v->problem);
	if (v->ring != NULL) v->problem = (struct err_at){ 0 };
	if (t != NULL && strcmp(t->next, v->state.ring) != 0)
		v->next = view_read_body(c, v, t->next, &none);
}

static void view_parse_state(struct store_client *c, struct pool_view *v)
{
	struct slice text = { v->state_node.data, v->state_node.n };
	snprintf(v->problem.where, sizeof(v->problem.where), "state");
	if (v->state_node.rc != STORE_OK) {
		snprintf(v->problem.why, sizeof(v->problem.why), "%s",
			 v->state_node.rc == STORE_NO_NODE ? "there is none yet"
							   : store_rc_text(v->state_node.rc));
		return;
	}
	struct err_at at;
	v->has_state = pool_state_parse(text, &v->state, &at) == ERR_NONE;
	if (v->has_state) view_read_ring(c, v);
	else snprintf(v->problem.why, sizeof(v->problem.why), "%.120s: %.110s", at.where, at.why);
}

enum store_rc view_read(struct store_client *c, const char *pool, unsigned parts,
			struct pool_view *out)
{
	char paths[3][STORE_PATH_MAX];
	char *wanted[] = { paths[0], paths[1], paths[2] };
	struct client_node nodes[3];
	*out = (struct pool_view){ .name = xstrdup(pool) };
	view_path(pool, "spec", paths[0]);
	view_path(pool, "state", paths[1]);
	view_path(pool, "status", paths[2]);
	client_get_many(c, wanted, 3, parts & VIEW_WATCH ? CLIENT_WATCH : CLIENT_ONCE, nodes);
	out->spec_node = nodes[0];
	out->state_node = nodes[1];
	out->status_node = nodes[2];
	bool found = false;
	for (int i = 0; i < 3; i++) {
		if (nodes[i].rc == STORE_AWAY || nodes[i].rc == STORE_REFUSED) return nodes[i].rc;
		found |= nodes[i].rc != STORE_NO_NODE && nodes[i].rc != STORE_INVALID;
	}
	if (!found) return STORE_NO_NODE;
	if (parts & VIEW_SPEC) view_parse_spec(c, out);
	const bool has_dns = view_has_dns(out);
	if ((parts & VIEW_STATE) || has_dns) view_parse_state(c, out);
	if (out->spec != NULL) view_complete_spec(out, out->spec);
	if (view_spec_is_applied(out)) spec_keep_values(out->spec, view_goal(out), NULL);
	if ((parts & VIEW_STATUS) && nodes[2].rc == STORE_OK)
		out->status = json_loadb(nodes[2].data, nodes[2].n, JSON_REJECT_DUPLICATES, NULL);
	return out->is_closed ? STORE_REFUSED : STORE_OK;
}

bool view_lacks_init(struct store_client *c)
{
	if (!client_is_zookeeper(c)) return false;
	struct client_node n = client_get(c, "cluster", CLIENT_ONCE);
	const bool lacks = n.rc == STORE_NO_NODE;
	client_node_fini(&n);
	return lacks;
}

bool view_spec_is_in_force(const struct pool_view *v)
{
	char sum[sizeof(v->state.spec_sum)];
	if (!v->has_state || v->spec_node.rc != STORE_OK) return false;
	pool_state_spec_sum((struct slice){ v->spec_node.data, v->spec_node.n }, sum);
	const bool has_dns = view_has_dns(v);
	return v->state.spec_version == (uint64_t)v->spec_node.stat.mzxid ||
	       strncmp(sum, v->state.spec_sum, has_dns ? DNS_SUM_TEXT_CHARS : sizeof(sum)) == 0;
}

bool view_spec_is_applied(const struct pool_view *v)
{
	return v->spec != NULL && view_goal(v) != NULL && view_spec_is_in_force(v);
}

bool view_has_dns(const struct pool_view *v)
{
	return v->spec != NULL && dns_source_name(&v->spec->dns) != NULL;
}

void view_complete_spec(const struct pool_view *v, struct spec *spec)
{
	spec_keep_transactions(spec, view_goal(v));
	if (dns_source_name(&spec->dns) != NULL && view_goal(v) != NULL)
		spec_set_servers(spec, server_set_of(view_goal(v)));
}

void view_fini(struct pool_view *v)
{
	free(v->name);
	client_node_fini(&v->spec_node);
	client_node_fini(&v->state_node);
	client_node_fini(&v->status_node);
	spec_free(&v->spec);
	config_issues_fini(&v->issues);
	pool_state_fini(&v->state);
	topology_free(&v->ring);
	topology_free(&v->next);
	json_decref(v->status);
	*v = (struct pool_view){ 0 };
}

/* --- all of them --------------------------------------------------------------------------- */

/* The pools `names`, without those that are gone meanwhile. */
static enum store_rc views_add(struct store_client *c, const struct client_names *names,
			       unsigned parts, struct pool_views *out)
{
	enum store_rc rc = STORE_OK;
	for (uint32_t i = 0; i < names->count && rc == STORE_OK; i++) {
		rc = view_read(c, names->names[i], parts, &out->items[out->count++]);
		if (rc == STORE_NO_NODE) rc = STORE_OK;
	}
	return rc;
}

enum store_rc pools_read(struct store_client *c, const char *pool, unsigned parts,
			 struct pool_views *out)
{
	struct client_names names;
	*out = (struct pool_views){ 0 };
	if (pool != NULL) {
		out->items = xcalloc(1, sizeof(*out->items));
		out->count = 1;
		return view_read(c, pool, parts, &out->items[0]);
	}
	enum store_rc rc =
	    client_list(c, "pools", parts & VIEW_WATCH ? CLIENT_WATCH : CLIENT_ONCE, &names);
	out->items = xcalloc(names.count + 1, sizeof(*out->items));
	if (rc == STORE_OK) rc = views_add(c, &names, parts, out);
	client_names_fini(&names);
	return rc == STORE_NO_NODE ? STORE_OK : rc;
}

void views_fini(struct pool_views *v)
{
	for (uint32_t i = 0; i < v->count; i++) view_fini(&v->items[i]);
	free(v->items);
	*v = (struct pool_views){ 0 };
}

/* --- the ring ------------------------------------------------------------------------------ */

const struct pool_spec *view_pool(const struct pool_view *v)
{
	return v->ring != NULL ? &v->ring->pools[0] : NULL;
}

const struct pool_spec *view_goal(const struct pool_view *v)
{
	bool back = v->state.transition != NULL && v->state.transition->back;
	return v->next != NULL && !back ? &v->next->pools[0] : view_pool(v);
}

enum err view_ring(const struct pool_view *v, enum view_ejected how, struct ring **ring_out)
{
	const struct pool_spec *pool = view_pool(v);
	*ring_out = NULL;
	if (pool == NULL) return ERR_UNKNOWN_NAME;
	struct pool_spec now = *pool;
	now.servers = xcalloc(pool->server_count + 1, sizeof(*now.servers));
	if (now.servers == NULL) return ERR_NOMEM;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		struct server_spec *s = &now.servers[i];
		*s = pool->servers[i]; /* its texts are borrowed */
		s->ejected =
		    how == VIEW_EJECTED && pool_state_ejection(&v->state, s->ring_name) != NULL;
	}
	enum err e = pool_ring_build(&now, ring_out);
	free(now.servers);
	return e;
}

/* All children of `dir` with what they hold; none when it is not there. */
struct children {
	struct client_names names;
	struct client_node *nodes;
};

static enum store_rc children_read(struct store_client *c, const char *dir, struct children *out)
{
	enum store_rc rc = client_list(c, dir, CLIENT_ONCE, &out->names);
	uint32_t n = out->names.count;
	char **paths = xcalloc(n + 1, sizeof(*paths));
	out->nodes = xcalloc(n + 1, sizeof(*out->nodes));
	for (uint32_t i = 0; i < n; i++) paths[i] = xasprintf("%s/%s", dir, out->names.names[i]);
	client_get_many(c, paths, n, CLIENT_ONCE, out->nodes);
	for (uint32_t i = 0; i < n; i++) {
		if (out->nodes[i].rc == STORE_AWAY || out->nodes[i].rc == STORE_REFUSED)
			rc = out->nodes[i].rc;
		free(paths[i]);
	}
	free(paths);
	return rc == STORE_NO_NODE ? STORE_OK : rc;
}

static void children_fini(struct children *ch)
{
	for (uint32_t i = 0; i < ch->names.count; i++) client_node_fini(&ch->nodes[i]);
	free(ch->nodes);
	client_names_fini(&ch->names);
}

static json_t *node_object(const struct client_node *n)
{
	json_t *doc = n->rc == STORE_OK ? json_loadb(n->data, n->n, 0, NULL) : NULL;
	if (json_is_object(doc)) return doc;
	json_decref(doc);
	return json_object();
}

static json_t *child_json(const struct children *ch, uint32_t i)
{
	return node_object(&ch->nodes[i]);
}

json_t *view_read_object(struct store_client *c, struct arena *a, const char *path)
{
	struct client_node n = client_get(c, path, CLIENT_ONCE);
	json_t *doc = arena_hold(a, node_object(&n));
	client_node_fini(&n);
	return doc;
}

static int name_cmp(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool names_have(const struct client_names *n, const char *name)
{
	char *key = (char *)(uintptr_t)name;
	return n->count > 0 &&
	       bsearch(&key, n->names, n->count, sizeof(*n->names), name_cmp) != NULL;
}

/* --- agents -------------------------------------------------------------------------------- */

enum store_rc hosts_read(struct store_client *c, struct arena *a, int64_t wanted,
			 struct host_statuses *out)
{
	struct children ch;
	struct client_names live;
	enum store_rc e = children_read(c, "agents", &ch);
	enum store_rc rc = client_list(c, "live", CLIENT_ONCE, &live);
	if (e == STORE_OK && rc != STORE_NO_NODE) e = rc;
	*out = (struct host_statuses){ 0 };
	for (uint32_t i = 0; i < ch.names.count; i++) {
		struct host_status host = host_status_read(a, arena_hold(a, child_json(&ch, i)));
		host.agent = arena_text(a, ch.names.names[i]);
		host.live = names_have(&live, host.agent);
		host.stopped &= !host.live;
		host.deregistered_at_ms = 0;
		/* What a silent host has said last may be long over. */
		if (!host.live) host.reports = (struct host_reports){ 0 };
		array_each (p, host.proxies) {
			const int64_t has = p->version.value > 0 ? p->version.value : 0;
			p->lag.is_known = p->version.is_known;
			p->lag.value = p->version.is_known && has < wanted ? wanted - has : 0;
		}
		*array_add(a, out) = host;
	}
	children_fini(&ch);
	client_names_fini(&live);
	return e;
}

/* --- nannies and coordinator --------------------------------------------------------------- */

enum store_rc nannies_read(struct store_client *c, struct arena *a, struct nanny_statuses *out)
{
	struct children ch;
	enum store_rc e = children_read(c, "lock/nanny", &ch);
	for (uint32_t i = 0; i < ch.names.count; i++) {
		struct nanny_status *nanny = array_add(a, out);
		READ_AS(nanny_status, a, arena_hold(a, child_json(&ch, i)), nanny);
		nanny->agent = arena_text(a, ch.names.names[i]);
	}
	children_fini(&ch);
	return e;
}

enum store_rc coordinator_read(struct store_client *c, json_t **out)
{
	struct children ch;
	enum store_rc e = children_read(c, "lock/coordinator", &ch);
	*out = json_null();
	uint32_t first = 0;
	for (uint32_t i = 1; i < ch.names.count; i++)
		if (strcmp(election_sequence(ch.names.names[i]),
			   election_sequence(ch.names.names[first])) < 0)
			first = i;
	if (ch.names.count > 0) {
		json_t *from = child_json(&ch, first);
		*out = json_string(out_string(from, "id"));
		json_decref(from);
	}
	children_fini(&ch);
	return e;
}

/* --- decisions ----------------------------------------------------------------------------- */

enum store_rc decisions_read(struct store_client *c, uint32_t most, json_t **out)
{
	struct client_names names;
	enum store_rc rc = client_list(c, "log", CLIENT_ONCE, &names);
	uint32_t n = names.count < most ? names.count : most;
	char **paths = xcalloc(n + 1, sizeof(*paths));
	struct client_node *nodes = xcalloc(n + 1, sizeof(*nodes));
	*out = json_array();
	for (uint32_t i = 0; i < n; i++)
		paths[i] = xasprintf("log/%s", names.names[names.count - 1 - i]);
	client_get_many(c, paths, n, CLIENT_ONCE, nodes);
	for (uint32_t i = 0; i < n; i++) {
		json_t *doc =
		    nodes[i].rc == STORE_OK ? json_loadb(nodes[i].data, nodes[i].n, 0, NULL) : NULL;
		if (json_is_object(doc)) json_array_append(*out, doc);
		if (nodes[i].rc == STORE_AWAY || nodes[i].rc == STORE_REFUSED) rc = nodes[i].rc;
		json_decref(doc);
		client_node_fini(&nodes[i]);
		free(paths[i]);
	}
	free(nodes);
	free(paths);
	client_names_fini(&names);
	return rc == STORE_NO_NODE ? STORE_OK : rc;
}

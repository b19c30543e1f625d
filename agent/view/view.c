#include "agent/view/view.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/view/out.h"
#include "agent/store/ephemeral.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/ring_body.h"
#include "common/net/ctlmsg.h"

void view_path(const char *pool, const char *part, char path_out[STORE_PATH_MAX])
{
	snprintf(path_out, STORE_PATH_MAX, "pools/%s%s%s", pool, part != NULL ? "/" : "",
		 part != NULL ? part : "");
}

/* --- reading ------------------------------------------------------------------------------- */

static void view_parse_spec(struct pool_view *v)
{
	char label[STORE_PATH_MAX];
	if (v->spec_node.rc != STORE_OK) return;
	view_path(v->name, "spec", label);
	spec_parse(v->spec_node.data, v->spec_node.n, v->name, label, &v->spec, &v->issues);
}

/* NULL: *at says why. */
static struct topology *view_read_body(struct store_client *c, const struct pool_view *v,
				       const char *hex, struct err_at *at)
{
	char path[STORE_PATH_MAX];
	struct topology *ring = NULL;
	snprintf(path, sizeof(path), "pools/%s/rings/%s", v->name, hex);
	struct client_node body = client_get(c, path, CLIENT_ONCE);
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
	if (parts & VIEW_SPEC) view_parse_spec(out);
	if (parts & VIEW_STATE) view_parse_state(c, out);
	if ((parts & VIEW_STATUS) && nodes[2].rc == STORE_OK)
		out->status = json_loadb(nodes[2].data, nodes[2].n, JSON_REJECT_DUPLICATES, NULL);
	return STORE_OK;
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
		if (out->nodes[i].rc == STORE_AWAY) rc = STORE_AWAY;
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

static json_t *child_json(const struct children *ch, uint32_t i)
{
	const struct client_node *n = &ch->nodes[i];
	json_t *doc = n->rc == STORE_OK ? json_loadb(n->data, n->n, 0, NULL) : NULL;
	if (json_is_object(doc)) return doc;
	json_decref(doc);
	return json_object();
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

/* NULL counts as null. */
static void take(json_t *to, const json_t *from, const char *key)
{
	json_t *value = json_object_get(from, key);
	json_object_set(to, key, value != NULL ? value : json_null());
}

static json_t *proxy_of(const json_t *from, int64_t wanted)
{
	static const char *const keys[] = { "name", "pid", "version", "state", "error", "listens" };
	json_t *out = json_object();
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) take(out, from, keys[i]);
	const json_t *version = json_object_get(from, "version");
	int64_t lag = wanted - json_integer_value(version);
	json_object_set_new(
	    out, "lag", json_is_integer(version) ? json_integer(lag > 0 ? lag : 0) : json_null());
	return out;
}

static json_t *agent_of(const char *id, const json_t *from, bool live, int64_t wanted)
{
	json_t *out = json_pack("{s:s, s:b}", "agent", id, "live", live), *proxies = json_array();
	size_t i;
	json_t *p;
	take(out, from, "host");
	take(out, from, "rack");
	take(out, from, "version");
	take(out, from, "lineage");
	take(out, from, "epoch");
	take(out, from, "problem");
	json_array_foreach (json_object_get(from, "proxies"), i, p)
		json_array_append_new(proxies, proxy_of(p, wanted));
	json_object_set_new(out, "proxies", proxies);
	return out;
}

enum store_rc hosts_read(struct store_client *c, int64_t wanted, json_t **out)
{
	struct children ch;
	struct client_names live;
	enum store_rc e = children_read(c, "agents", &ch);
	enum store_rc rc = client_list(c, "live", CLIENT_ONCE, &live);
	if (e == STORE_OK && rc != STORE_NO_NODE) e = rc;
	*out = json_array();
	for (uint32_t i = 0; i < ch.names.count; i++) {
		json_t *from = child_json(&ch, i);
		json_array_append_new(*out, agent_of(ch.names.names[i], from,
						     names_have(&live, ch.names.names[i]), wanted));
		json_decref(from);
	}
	children_fini(&ch);
	client_names_fini(&live);
	return e;
}

static void agents_row(struct table *t, const json_t *a, const json_t *p)
{
	table_json(t, json_object_get(a, "agent"));
	table_json(t, json_object_get(a, "host"));
	table_text(t, json_is_true(json_object_get(a, "live")) ? "live" : "dead");
	table_json(t, json_object_get(p, "name"));
	table_json(t, json_object_get(p, "pid"));
	table_json(t, json_object_get(p, "version"));
	table_json(t, json_object_get(p, "lag"));
	table_json(t, json_object_get(p, "state"));
	const char *error = out_string(p, "error");
	table_text(t, *error != '\0' ? error : out_string(a, "problem"));
}

void agents_print(const json_t *agents)
{
	static const char *const headings[] = { "AGENT",   "HOST", "LIVE",  "PROXY", "PID",
						"VERSION", "LAG",  "STATE", "ERROR" };
	struct table t;
	size_t i, k;
	json_t *a, *p;
	table_begin(&t, headings, 9);
	json_array_foreach (agents, i, a) {
		json_t *proxies = json_object_get(a, "proxies");
		json_array_foreach (proxies, k, p) agents_row(&t, a, p);
		if (json_array_size(proxies) == 0) agents_row(&t, a, NULL);
	}
	table_print(&t, "no agents");
}

/* --- nannies and coordinator --------------------------------------------------------------- */

enum store_rc nannies_read(struct store_client *c, json_t **out)
{
	struct children ch;
	enum store_rc e = children_read(c, "lock/nanny", &ch);
	*out = json_array();
	for (uint32_t i = 0; i < ch.names.count; i++) {
		json_t *from = child_json(&ch, i);
		json_t *one = json_pack("{s:s}", "agent", ch.names.names[i]);
		take(one, from, "abstains");
		json_array_append_new(*out, one);
		json_decref(from);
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
		if (nodes[i].rc == STORE_AWAY) rc = STORE_AWAY;
		json_decref(doc);
		client_node_fini(&nodes[i]);
		free(paths[i]);
	}
	free(nodes);
	free(paths);
	client_names_fini(&names);
	return rc == STORE_NO_NODE ? STORE_OK : rc;
}

/* --- the proxies of this host -------------------------------------------------------------- */

static bool call_fails(struct err_at *at, const char *why)
{
	snprintf(at->why, sizeof(at->why), "%s", why);
	return false;
}

/* Ready for `events` before the deadline? */
static bool call_wait(int fd, short events, uint64_t deadline, struct err_at *at)
{
	for (;;) {
		struct pollfd p = { .fd = fd, .events = events };
		uint64_t now = clock_now_us();
		int ms = now < deadline ? (int)((deadline - now + 999) / 1000) : 0;
		int n = poll(&p, 1, ms);
		if (n > 0) return true;
		if (n == 0) return call_fails(at, "no answer in time");
		if (errno != EINTR) return call_fails(at, strerror(errno));
	}
}

static bool call_connect(int fd, const char *path, struct err_at *at)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	struct ucred peer;
	if (strlen(path) >= sizeof(to.sun_path)) return call_fails(at, "the path is too long");
	memcpy(to.sun_path, path, strlen(path) + 1);
	if (connect(fd, (struct sockaddr *)&to, sizeof(to)) != 0)
		return call_fails(at, strerror(errno));
	if (!peer_is_genuine(fd, path, &peer))
		return call_fails(at, "it is another user's process");
	return true;
}

static bool call_send(int fd, struct slice line, uint64_t deadline, struct err_at *at)
{
	while (line.n > 0) {
		if (!call_wait(fd, POLLOUT, deadline, at)) return false;
		ssize_t n = send(fd, line.p, line.n, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			return call_fails(at, strerror(errno));
		if (n <= 0) continue;
		line.p += n;
		line.n -= (size_t)n;
	}
	return true;
}

/* One line, its newline included. */
static bool call_receive(int fd, struct scratch *line, uint64_t deadline, struct err_at *at)
{
	while (line->n == 0 || line->p[line->n - 1] != '\n') {
		if (line->n >= CTLMSG_LINE_MAX) return call_fails(at, "the answer is too long");
		if (!call_wait(fd, POLLIN, deadline, at)) return false;
		ssize_t n = recv(fd, scratch_reserve(line, 65536), 65536, MSG_DONTWAIT);
		if (n == 0) return call_fails(at, "it closed the connection");
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			return call_fails(at, strerror(errno));
		if (n > 0) line->n += (size_t)n;
	}
	return true;
}

static json_t *call_result(struct slice line, struct err_at *at)
{
	json_t *doc = json_loadb(line.p, line.n, 0, NULL), *result = json_object_get(doc, "result");
	const char *why =
	    json_string_value(json_object_get(json_object_get(doc, "error"), "message"));
	if (result == NULL) call_fails(at, why != NULL ? why : "no answer that makes sense");
	json_incref(result);
	json_decref(doc);
	return result;
}

json_t *proxy_call(const char *socket_path, const char *method, json_t *params, uint32_t timeout_ms,
		   struct err_at *why_out)
{
	struct scratch out = { 0 }, in = { 0 };
	uint64_t deadline = clock_now_us() + timeout_ms * 1000ull;
	json_t *request = json_pack("{s:i, s:s, s:o}", "id", 1, "method", method, "params", params);
	json_t *result = NULL;
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	*why_out = (struct err_at){ 0 };
	snprintf(why_out->where, sizeof(why_out->where), "%.150s", socket_path);
	ctlmsg_put(request, &out);
	if (fd < 0) call_fails(why_out, strerror(errno));
	else if (call_connect(fd, socket_path, why_out) &&
		 call_send(fd, scratch_slice(&out), deadline, why_out) &&
		 call_receive(fd, &in, deadline, why_out))
		result = call_result(scratch_slice(&in), why_out);
	if (fd >= 0) close(fd);
	json_decref(request);
	scratch_fini(&out);
	scratch_fini(&in);
	return result;
}

static int socket_filter(const struct dirent *d)
{
	size_t n = strlen(d->d_name);
	return d->d_name[0] != '.' && n > 5 && strcmp(d->d_name + n - 5, ".sock") == 0;
}

void proxy_sockets(const char *dir, struct client_names *out)
{
	struct dirent **found;
	int n = scandir(dir, &found, socket_filter, alphasort);
	*out = (struct client_names){ 0 };
	if (n < 0) return;
	out->names = xcalloc((size_t)n + 1, sizeof(*out->names));
	for (int i = 0; i < n; i++) {
		out->names[out->count++] = xstrdup(found[i]->d_name);
		free(found[i]);
	}
	free(found);
}

void proxies_find(const char *run_dir, struct client_names *out)
{
	proxy_sockets(run_dir, out);
	for (uint32_t i = 0; i < out->count; i++) {
		char *path = xasprintf("%s/%s", run_dir, out->names[i]);
		free(out->names[i]);
		out->names[i] = path;
	}
}

json_t *proxies_ask(const struct client_names *paths, const char *method, uint32_t timeout_ms,
		    struct err_at *why_out)
{
	json_t *out = json_object();
	for (uint32_t i = 0; i < paths->count; i++) {
		struct err_at why;
		json_t *got = proxy_call(paths->names[i], method, json_object(), timeout_ms, &why);
		if (got != NULL) json_object_set_new(out, paths->names[i], got);
		else *why_out = why;
	}
	return out;
}

json_t *proxies_stats(const char *run_dir, uint32_t timeout_ms)
{
	struct client_names paths;
	struct err_at ignored;
	proxies_find(run_dir, &paths);
	json_t *out = proxies_ask(&paths, "stats.show", timeout_ms, &ignored);
	client_names_fini(&paths);
	return out;
}

json_t *traffic_between(const json_t *before, json_t *now, uint64_t took_us)
{
	const char *name;
	json_t *out = json_object(), *proxy;
	json_object_foreach (now, name, proxy) {
		const json_t *old = json_object_get(before, name);
		if (old != NULL) traffic_add(out, old, proxy, took_us);
	}
	traffic_finish(out);
	return out;
}

enum { TRAFFIC_US = 1000000 };

json_t *traffic_read(const char *run_dir, uint32_t timeout_ms)
{
	json_t *before = proxies_stats(run_dir, timeout_ms), *now = NULL;
	uint64_t began = clock_now_us();
	if (json_object_size(before) > 0) {
		clock_sleep_us(TRAFFIC_US);
		now = proxies_stats(run_dir, timeout_ms);
	}
	json_t *out = traffic_between(before, now, clock_now_us() - began);
	json_decref(before);
	json_decref(now);
	return out;
}

/* --- servers ------------------------------------------------------------------------------ */

/* The servers of a pool, now and after its transition. */
struct rings {
	const struct pool_spec *now, *then; /* `then` NULL: no transition             */
	json_t *now_shares, *then_shares;   /* lists, in per cent; NULL: not known    */
};

/* Takes `ring`. */
static json_t *shares_json(struct ring *ring, uint32_t count)
{
	double *shares = ring_shares(ring, count);
	json_t *out = json_array();
	for (uint32_t i = 0; i < count; i++) json_array_append_new(out, json_real(shares[i]));
	free(shares);
	ring_free(&ring);
	return out;
}

/* Takes `ring`: of the pool as it is now; NULL: not known. */
static void rings_count(struct ring *ring, struct rings *r)
{
	if (ring != NULL) r->now_shares = shares_json(ring, r->now->server_count);
	ring = NULL;
	if (r->then != NULL && pool_ring_build(r->then, &ring) == ERR_NONE)
		r->then_shares = shares_json(ring, r->then->server_count);
}

/* False: a ring says nothing of its servers' shares. */
static bool rings_begin(const struct pool_spec *now, const struct pool_spec *then,
			struct rings *out)
{
	*out = (struct rings){ .now = now };
	if (now == NULL || now->distribution == RING_RANDOM) return false;
	if (then != now) out->then = then;
	return true;
}

/* `known`: {POOL: {"state", "now", "then"}}, the shares by that version of its state; or NULL. */
static void rings_read(const struct pool_view *v, json_t *known, struct rings *out)
{
	struct ring *ring = NULL;
	json_int_t state = v->state_node.stat.mzxid;
	const json_t *kept = json_object_get(known, v->name);
	if (!rings_begin(view_pool(v), view_goal(v), out)) return;
	if (kept != NULL && out_integer(kept, "state") == state) {
		out->now_shares = json_incref(json_object_get(kept, "now"));
		out->then_shares = json_incref(json_object_get(kept, "then"));
		return;
	}
	view_ring(v, VIEW_EJECTED, &ring);
	rings_count(ring, out);
	if (known != NULL)
		json_object_set_new(known, v->name,
				    json_pack("{s:I, s:O*, s:O*}", "state", state, "now",
					      out->now_shares, "then", out->then_shares));
}

static void rings_fini(struct rings *r)
{
	json_decref(r->now_shares);
	json_decref(r->then_shares);
}

/* RING_NONE: the pool has no such server. */
static uint32_t place_of(const struct pool_spec *pool, const char *name)
{
	for (uint32_t i = 0; pool != NULL && i < pool->server_count; i++)
		if (strcmp(pool->servers[i].ring_name, name) == 0) return i;
	return RING_NONE;
}

static json_t *share_json(const json_t *shares, uint32_t place)
{
	if (shares == NULL) return json_null();
	return place != RING_NONE ? json_incref(json_array_get(shares, place)) : json_real(0);
}

/* `pool`: its state in the tree; NULL: only a proxy was asked. */
static json_t *server_state(const struct pool_state *pool, const struct rings *r,
			    const struct server_spec *s, const json_t *traffic)
{
	const char *state = "up", *name = s->ring_name;
	const struct ejection *e = pool != NULL ? pool_state_ejection(pool, name) : NULL;
	json_int_t since_ms = e != NULL ? (json_int_t)e->since_ms : 0;
	if (e != NULL) state = e->returning ? "returning" : "out";
	else if (pool == NULL && s->ejected) {
		state = "out";
		since_ms = out_integer(traffic, "ejected_at_us") / 1000;
	} else if (place_of(r->now, name) == RING_NONE) state = "joining";
	else if (r->then != NULL && place_of(r->then, name) == RING_NONE) state = "leaving";
	else if (json_is_true(json_object_get(traffic, "marked_down"))) state = "failing";
	return json_pack("{s:s, s:o, s:s?}", "state", state, "since",
			 since_ms > 0 ? json_integer(since_ms) : json_null(), "why",
			 e != NULL ? e->why : NULL);
}

static json_t *server_json(const struct pool_state *state, const struct rings *r,
			   const struct server_spec *s, json_t *traffic)
{
	json_t *out = server_state(state, r, s, traffic);
	json_object_set_new(out, "server", json_string(s->ring_name));
	json_object_set_new(out, "address", address_json(s));
	json_object_set_new(out, "weight", json_integer(s->weight));
	json_object_set_new(out, "share_percent",
			    share_json(r->now_shares, place_of(r->now, s->ring_name)));
	json_object_set_new(out, "next_share_percent",
			    r->then != NULL
				? share_json(r->then_shares, place_of(r->then, s->ring_name))
				: json_null());
	json_object_set(out, "traffic", traffic != NULL ? traffic : json_null());
	return out;
}

/* Those of both rings, each once. `measured`: the traffic of this pool's servers. */
static json_t *servers_of(const struct pool_state *state, const struct rings *r,
			  const json_t *measured)
{
	json_t *out = json_array();
	for (uint32_t i = 0; r->now != NULL && i < r->now->server_count; i++) {
		const struct server_spec *s = &r->now->servers[i];
		json_array_append_new(
		    out, server_json(state, r, s, json_object_get(measured, s->ring_name)));
	}
	for (uint32_t i = 0; r->then != NULL && i < r->then->server_count; i++) {
		const struct server_spec *s = &r->then->servers[i];
		if (place_of(r->now, s->ring_name) != RING_NONE) continue;
		json_array_append_new(
		    out, server_json(state, r, s, json_object_get(measured, s->ring_name)));
	}
	return out;
}

json_t *servers_json(const struct pool_view *v, const json_t *traffic, json_t *known)
{
	struct rings r;
	const json_t *pool = json_object_get(traffic, v->name);
	json_t *hits = json_object_get(pool, "hit_percent");
	rings_read(v, known, &r);
	json_t *servers = servers_of(&v->state, &r, json_object_get(pool, "servers"));
	rings_fini(&r);
	return json_pack("{s:s, s:o, s:o}", "pool", v->name, "hit_percent",
			 hits != NULL ? json_incref(hits) : json_null(), "servers", servers);
}

json_t *servers_of_proxy(const struct pool_spec *pool, const json_t *traffic)
{
	struct rings r;
	struct ring *ring = NULL;
	const struct pool_spec *then = pool->transition != NULL ? pool->transition->next : NULL;
	if (rings_begin(pool, then, &r)) {
		pool_ring_build(pool, &ring);
		rings_count(ring, &r);
	}
	const json_t *measured = json_object_get(traffic, pool->name);
	json_t *out = servers_of(NULL, &r, json_object_get(measured, "servers"));
	rings_fini(&r);
	return out;
}

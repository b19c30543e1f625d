#include "agent/view/server_list.h"

#include <dirent.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/view/fault_list.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "agent/view/view.h"
#include "common/model/pool/fault.h"
#include "common/model/pool/origin.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/ring_body.h"
#include "common/model/usage/cluster_report.h"
#include "common/model/usage/gutter_report.h"
#include "common/net/ctlmsg.h"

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

static void add_copies(json_t *server, const struct rings *r, const json_t *copies)
{
	static const char *const keys[] = { "primary", "term", "protected", "needs_operator",
					    "copies" };
	const char *name = out_string(server, "server");
	const struct pool_spec *pool = place_of(r->now, name) != RING_NONE ? r->now : r->then;
	if (pool->protocol != PROTOCOL_REDIS) return;
	json_t *report = json_incref(json_object_get(copies, name));
	if (report == NULL) report = replica_status_of_plain_server(pool_spec_server(pool, name));
	else if (!json_is_string(json_object_get(report, "primary")) &&
		 strcmp(out_string(server, "state"), "up") == 0)
		json_object_set_new(server, "state", json_string("failing"));
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		json_object_set(server, keys[i], json_object_get(report, keys[i]));
	json_object_set(server, "why_unprotected", json_object_get(report, "why"));
	json_decref(report);
}

/* A server that is out stays so. */
static void add_fault(json_t *server, const json_t *faults)
{
	const json_t *fault = fault_list_find(faults, out_string(server, "server"));
	if (fault == NULL || strcmp(out_string(server, "state"), "out") == 0) return;
	const enum fault f = fault_by_name(out_string(fault, "error"));
	json_object_set_new(server, "state", json_string("failing"));
	json_object_set(server, "since", json_object_get(fault, "since"));
	json_object_set_new(server, "why", json_string(fault_description(f)));
}

/* A server fails also while the gutter hides that from clients. */
static void add_gutter(json_t *server, const json_t *status)
{
	const char *name = out_string(server, "server");
	json_t *gutter = json_object_get(json_object_get(status, "gutter"), name);
	if (gutter != NULL) json_object_set(server, "gutter", gutter);
	if (!gutter_report_is_away(status, name) || strcmp(out_string(server, "state"), "up") != 0)
		return;
	json_object_set_new(server, "state", json_string("failing"));
	json_object_set(server, "since", json_object_get(gutter, "since"));
	json_object_set_new(server, "why", json_string(GUTTER_AWAY_TEXT));
}

/* Takes `servers`. `measured`: the traffic of the pool. */
static json_t *list_json(json_t *servers, const json_t *measured, const json_t *status)
{
	for (size_t i = 0; i < json_array_size(servers); i++) {
		add_fault(json_array_get(servers, i), json_object_get(status, "faults"));
		add_gutter(json_array_get(servers, i), status);
	}
	origin_name_servers(status, servers);
	json_t *out =
	    json_pack("{s:s, s:O?, s:O?, s:O?, s:O?, s:o}", "pool", out_string(status, "pool"),
		      "health", json_object_get(status, "health"), "requests_per_s",
		      json_object_get(measured, "requests_per_s"), "errors_per_s",
		      json_object_get(measured, "errors_per_s"), "hit_percent",
		      json_object_get(measured, "hit_percent"), "servers", servers);
	traffic_copy_figures(out, measured);
	json_object_set(out, "helm_release", json_object_get(status, "helm_release"));
	return out;
}

/* The shards of a Redis Cluster take the place of its seeds. */
static json_t *shards_json(const json_t *traffic, const json_t *status)
{
	const json_t *measured = json_object_get(traffic, out_string(status, "pool"));
	json_t *cluster = json_object_get(status, "cluster");
	json_t *out =
	    list_json(cluster_report_servers(cluster, json_object_get(measured, "servers")),
		      measured, status);
	json_object_set(out, "cluster", cluster);
	return out;
}

json_t *servers_json(const struct pool_view *v, const json_t *traffic, const json_t *status,
		     json_t *known)
{
	struct rings r;
	const json_t *pool = json_object_get(traffic, v->name);
	if (json_object_get(status, "cluster") != NULL) return shards_json(traffic, status);
	rings_read(v, known, &r);
	json_t *servers = servers_of(&v->state, &r, json_object_get(pool, "servers"));
	for (size_t i = 0; i < json_array_size(servers); i++)
		add_copies(json_array_get(servers, i), &r, json_object_get(status, "replicated"));
	rings_fini(&r);
	return list_json(servers, pool, status);
}

json_t *servers_of_proxy(const struct pool_spec *pool, const json_t *traffic, const json_t *status)
{
	struct rings r;
	struct ring *ring = NULL;
	const struct pool_spec *then = pool->transition != NULL ? pool->transition->next : NULL;
	if (pool_is_cluster(pool)) return shards_json(traffic, status);
	if (rings_begin(pool, then, &r)) {
		pool_ring_build(pool, &ring);
		rings_count(ring, &r);
	}
	const json_t *measured = json_object_get(traffic, pool->name);
	json_t *out = servers_of(NULL, &r, json_object_get(measured, "servers"));
	for (size_t i = 0; i < json_array_size(out); i++) {
		json_t *server = json_array_get(out, i);
		json_t *primary = json_object_get(json_object_get(server, "traffic"), "primary");
		if (primary != NULL) json_object_set(server, "primary", primary);
	}
	rings_fini(&r);
	return list_json(out, measured, status);
}

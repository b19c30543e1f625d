#include "agent/coordinate/origins_node.h"

#include <stdlib.h>

#include "agent/coordinate/spec/options.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/origin.h"

enum {
	CHECK_MS = 500,
	REFUSED_AGAIN_MS = 60000,
	/* The maximum number of pod names, for all pools together. It keeps the node well below
	 * ZooKeeper's 1 MB. */
	PODS_MAX = 4096,
};

/* --- pods ---------------------------------------------------------------------------------- */

static void on_pod_news(void *ctx)
{
	const struct origins_node *o = ctx;
	coordination_pass_in(o->c, 0);
}

/* Add the pod name of each server of `ring` to `pods`, until `pods` has `room` entries. `before`
 * has the pod names that are now in the tree. If DNS gives no name for a server, keep the name in
 * `before`, because DNS may have forgotten the pod. */
static void add_pods(struct origins_node *o, const struct pool_spec *ring, const json_t *before,
		     size_t room, json_t *pods)
{
	for (uint32_t i = 0; i < ring->server_count && json_object_size(pods) < room; i++) {
		const struct server_spec *s = &ring->servers[i];
		const char *pod = pod_names_ask(o->pod_names, s->endpoint.host);
		if (pod == NULL) pod = json_string_value(json_object_get(before, s->ring_name));
		if (pod != NULL) json_object_set_new(pods, s->ring_name, json_string(pod));
	}
}

/* Returns {SERVER: POD} for the pool's servers, including those that a transition is adding. */
static json_t *pods_of(struct origins_node *o, const struct managed_pool *mp, const json_t *before,
		       size_t room)
{
	const bool is_moving = mp->has_state && mp->state.transition != NULL;
	if (o->pod_names == NULL) o->pod_names = pod_names_new(o->c->loop, on_pod_news, o);
	if (o->pod_names == NULL || mp->body == NULL || (is_moving && mp->next_body == NULL))
		return json_deep_copy(before);
	json_t *pods = json_object();
	add_pods(o, &mp->body->pools[0], before, room, pods);
	if (is_moving) add_pods(o, &mp->next_body->pools[0], before, room, pods);
	return pods;
}

/* --- the document -------------------------------------------------------------------------- */

static bool has_origin(const struct spec *spec)
{
	return spec != NULL &&
	       (dns_source_name(&spec->dns) != NULL || spec->helm_release[0] != '\0');
}

static bool any_has_origin(const struct coordination *c)
{
	for (const struct managed_pool *mp = c->pools; mp; mp = mp->next)
		if (has_origin(options_wanted(mp))) return true;
	return false;
}

static json_t *origin_of(struct origins_node *o, const struct managed_pool *mp,
			 const json_t *before, size_t room)
{
	const struct spec *spec = options_wanted(mp);
	json_t *origin = json_object();
	if (dns_source_name(&spec->dns) != NULL) json_object_set_new(origin, "dns", json_true());
	if (spec->helm_release[0] != '\0')
		json_object_set_new(origin, "helm_release", json_string(spec->helm_release));
	/* Look up pods only for `dns.host`. With `dns.srv`, the servers are named after their pods
	 * already. */
	json_t *pods =
	    spec->dns.host != NULL ? pods_of(o, mp, json_object_get(before, "pods"), room) : NULL;
	if (json_object_size(pods) > 0) json_object_set(origin, "pods", pods);
	json_decref(pods);
	return origin;
}

/* A pool keeps its origin while its spec is invalid, or has not been read. */
static json_t *origins_of_pools(struct origins_node *o, const json_t *written)
{
	json_t *all = json_object();
	size_t room = PODS_MAX;
	for (const struct managed_pool *mp = o->c->pools; mp; mp = mp->next) {
		json_t *before = json_object_get(written, mp->name);
		if (has_origin(options_wanted(mp)))
			json_object_set_new(all, mp->name, origin_of(o, mp, before, room));
		else if (options_wanted(mp) == NULL && before != NULL)
			json_object_set(all, mp->name, before);
		const size_t count = json_object_size(origins_pods(all, mp->name));
		room -= count < room ? count : room;
	}
	return all;
}

/* --- writing ------------------------------------------------------------------------------- */

static void on_written(void *ctx, enum store_rc rc, const struct store_stat *stat, const char *path)
{
	(void)stat;
	(void)path;
	struct origins_node *o = ctx;
	o->is_writing = false;
	if (!o->c->elected) return;
	if (rc == STORE_REFUSED) {
		log_warn("cannot write %s: %s", ORIGINS_PATH, store_rc_text(rc));
		o->next_check_ms = clock_now_us() / 1000 + REFUSED_AGAIN_MS;
	}
	mirror_refresh(o->c->mirror, ORIGINS_PATH);
	coordination_pass_in(o->c, CHECK_MS);
}

static void write_origins(struct origins_node *o, const struct mirror_node *node, json_t *origins)
{
	char *text = json_text_take(json_incref(origins), JSON_COMPACT);
	o->is_writing = true;
	if (node->state == MIRROR_OK)
		store_put(o->c->store, ORIGINS_PATH, slice_of(text), node->stat.version, on_written,
			  o);
	else store_create(o->c->store, ORIGINS_PATH, slice_of(text), STORE_PARENTS, on_written, o);
	free(text);
}

void origins_node_run(struct origins_node *o, struct coordination *c)
{
	const uint64_t now_ms = clock_now_us() / 1000;
	const struct mirror_node *node = mirror_data(c->mirror, ORIGINS_PATH);
	if (o->is_writing || node->state == MIRROR_PENDING) return;
	if (node->state == MIRROR_NONE && !any_has_origin(c)) return;
	if (now_ms < o->next_check_ms) {
		coordination_pass_in(c, o->next_check_ms - now_ms);
		return;
	}
	o->c = c;
	o->next_check_ms = now_ms + CHECK_MS;
	json_t *written = origins_parse(node->state == MIRROR_OK ? node->data : SLICE(""));
	json_t *wanted = origins_of_pools(o, written);
	if (!json_equal(written, wanted)) write_origins(o, node, wanted);
	json_decref(written);
	json_decref(wanted);
	if (o->pod_names == NULL) return;
	pod_names_sweep(o->pod_names);
	coordination_pass_in(c, POD_NAMES_REFRESH_MS);
}

void origins_node_forget(struct origins_node *o)
{
	o->next_check_ms = 0;
	pod_names_free(&o->pod_names);
}

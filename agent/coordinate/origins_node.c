#include "agent/coordinate/origins_node.h"

#include <stdlib.h>

#include "agent/coordinate/spec/options.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/origin.h"

enum { CHECK_MS = 500, REFUSED_AGAIN_MS = 60000 };

/* --- the document -------------------------------------------------------------------------- */

static bool has_origin(const struct spec *spec)
{
	return spec != NULL && dns_source_name(&spec->dns) != NULL;
}

static bool any_has_origin(const struct coordination *c)
{
	for (const struct managed_pool *mp = c->pools; mp; mp = mp->next)
		if (has_origin(options_wanted(mp))) return true;
	return false;
}

static json_t *origin_of(const struct managed_pool *mp)
{
	const struct spec *spec = options_wanted(mp);
	json_t *origin = json_object();
	if (dns_source_name(&spec->dns) != NULL) json_object_set_new(origin, "dns", json_true());
	return origin;
}

/* A pool keeps its origin while its spec is invalid, or has not been read. */
static json_t *origins_of_pools(struct origins_node *o, const json_t *written)
{
	json_t *all = json_object();
	for (const struct managed_pool *mp = o->c->pools; mp; mp = mp->next) {
		json_t *before = json_object_get(written, mp->name);
		if (has_origin(options_wanted(mp)))
			json_object_set_new(all, mp->name, origin_of(mp));
		else if (options_wanted(mp) == NULL && before != NULL)
			json_object_set(all, mp->name, before);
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
}

void origins_node_forget(struct origins_node *o)
{
	o->next_check_ms = 0;
}

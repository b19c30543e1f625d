#include "proxy/redis/leaves.h"

#include <xxhash.h>

#include "common/proto/redis/resp_commands.h"
#include "proxy/core/split_pools.h"
#include "proxy/routes/handle.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/multi_all.h"
#include "proxy/session/replies.h"

void scan_leaf(const struct route *leaf, void *ctx)
{
	struct scan_leaves *l = ctx;
	if (all_leaf_is_keyless(leaf)) return;
	const struct server_spec *s = l->view->dests[leaf->leaf]->server->spec;
	l->digest = XXH3_64bits_withSeed(s->endpoint.host, strlen(s->endpoint.host),
					 l->digest + s->endpoint.port);
	/* A cursor of one primary means nothing to the next. */
	const struct server_copy *copy = l->view->dests[leaf->leaf]->server->copy;
	if (copy) l->digest = XXH3_64bits_withSeed(copy->process, strlen(copy->process), l->digest);
	if (l->count++ == l->at) l->wanted = leaf;
}

bool leaf_has_stale_copy(const struct route *leaf, const struct request *req, struct slice key)
{
	struct snapshot_view *view = req->view;
	struct dual_way way;
	if (!req->pool->in_transition ||
	    !dual_way_at(route_locate(req->pool->root, key, &view->core->rng), view, key, &way))
		return false;
	return (way.phase == PHASE_DRAIN || way.phase == PHASE_DRAIN_R) &&
	       !server_spec_same_address(view->dests[leaf->leaf]->server->spec,
					 way.owner->server->spec);
}

bool leaf_is_up(const struct route *leaf, const struct snapshot_view *view)
{
	const bool is_fenced = leaf == leaf->pool->root;
	return !is_fenced && !all_leaf_is_keyless(leaf) &&
	       dest_state(view->dests[leaf->leaf]) == DEST_READY;
}

bool leaf_makes_wait(const struct route *leaf, const struct snapshot_view *view)
{
	return leaf != leaf->pool->root && pool_is_like_single(leaf->pool->spec) &&
	       dest_can_fail_over(view->dests[leaf->leaf]);
}

const struct route *leaf_next_up(const struct route *entry, const struct snapshot_view *view,
				 uint32_t *next)
{
	for (;;) {
		struct scan_leaves l = { .view = view, .at = (*next)++ };
		entry->type->each(entry, scan_leaf, &l);
		if (!l.wanted || dest_state(view->dests[l.wanted->leaf]) == DEST_READY ||
		    leaf_makes_wait(l.wanted, view))
			return l.wanted;
	}
}

const struct route *leaves_entry(const struct route *entry, const struct op_info *info)
{
	const unsigned l = info->local;
	const bool walks = l == LOCAL_SCAN || l == LOCAL_KEYS || l == LOCAL_INFO ||
			   l == LOCAL_CONFIG_GET || info->id == RESP_DBSIZE;
	return walks ? tree_pool_for(entry, info) : entry;
}

bool client_refuses_behind_route(struct client_conn *c, const struct route *entry,
				 const struct command *cmd)
{
	const unsigned l = cmd->info->local, id = cmd->info->id;
	if (entry == entry->pool->root ||
	    (l != LOCAL_WAIT && l != LOCAL_REPLICAS && l != LOCAL_SCAN && l != LOCAL_KEYS &&
	     id != RESP_WATCH && id != RESP_DBSIZE && id != RESP_FLUSHDB))
		return false;
	struct scratch text = { 0 };
	scratch_printf(&text, "-ERR '%s' is not supported %s\r\n", cmd->info->name,
		       entry->pool->limits.hides_options
			   ? "in a cluster of several nodes"
			   : "behind a route; use a listener of the pool");
	client_say(c, cmd->info, scratch_slice(&text));
	scratch_fini(&text);
	return true;
}

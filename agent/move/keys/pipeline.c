#include "agent/move/keys/pipeline.h"

#include <stdlib.h>

#include "agent/move/keys/batch.h"
#include "agent/move/keys/key_errors.h"
#include "agent/move/keys/key_replicas.h"
#include "agent/move/keys/left.h"
#include "agent/move/keys/pass.h"
#include "agent/move/keys/spool.h"
#include "agent/server/server_label.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/usage/key_mention.h"

enum { SPOOL_BYTES = 32 << 20 };

/* --- life ---------------------------------------------------------------------------------- */

static void read_plan(struct key_pipeline *p, const struct mover_plan *plan, int which)
{
	const struct mover_job *m = p->m;
	const struct pool_spec *pool = &m->pools->pools[which];
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		struct key_server *n = &p->servers[m->node_of[which][i]];
		n->has_strays |=
		    !plan->owners || json_object_get(plan->owners, s->ring_name) || s->held;
		if (which == (m->back ? 0 : 1))
			n->discard_leftovers = names_apply_to(plan->discard, s->ring_name);
	}
}

struct key_pipeline *pipeline_new(struct mover_job *m, const struct mover_plan *plan,
				  const struct pipeline_gates *gates)
{
	struct key_pipeline *p = xcalloc(1, sizeof(*p) + m->node_count * sizeof(*p->servers));
	p->m = m;
	p->ops = m->protocol == PROTOCOL_REDIS ? &mover_redis_ops : &mover_mc_ops;
	p->gates = *gates;
	p->keeps_both = plan->keeps_both;
	p->byte_at_us = clock_now_us();
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct key_server *n = &p->servers[i];
		*n = (struct key_server){ .pipeline = p, .m = m, .node = &m->nodes[i] };
		n->scan = plan->only_sets_up ? SCAN_DONE : SCAN_START;
		spool_init(&n->spool, SPOOL_BYTES);
		mover_batches_init(n);
	}
	for (int which = 0; which < 2 && !m->over; which++) read_plan(p, plan, which);
	return p;
}

void pipeline_free(struct key_pipeline *p)
{
	for (uint32_t i = 0; i < p->m->node_count; i++) {
		struct key_server *n = &p->servers[i];
		struct mover_key *k = NULL, *next = NULL;
		LIST_FOREACH_SAFE (k, &n->busy, link, next) {
			scratch_fini(&k->value);
			free(k);
		}
		spool_fini(&n->spool);
		free(n->redis.kept_marks);
		free(n->leftover);
	}
	for (uint32_t i = 0; i < p->big_count; i++) free(p->bigs[i].key);
	free(p);
}

/* --- turns --------------------------------------------------------------------------------- */

void pipeline_tend(struct key_pipeline *p)
{
	mover_limit_held(p);
	for (uint32_t i = 0; i < p->m->node_count && !p->m->over; i++)
		mover_replicas_turn(&p->servers[i]);
}

bool pipeline_turn(struct key_pipeline *p, uint64_t now_us)
{
	bool all_done = true;
	for (uint32_t i = 0; i < p->m->node_count && !p->m->over; i++) {
		struct key_server *n = &p->servers[i];
		if (!n->node->is_scanned) continue;
		mover_node_turn(n, now_us);
		all_done &= n->scan == SCAN_DONE;
	}
	return all_done && !p->m->over;
}

void pipeline_list_more(struct key_pipeline *p)
{
	for (uint32_t i = 0; i < p->m->node_count; i++) mover_node_list_more(&p->servers[i]);
}

void pipeline_send(struct key_pipeline *p)
{
	mover_batches_send(p);
}

void pipeline_on_down(struct key_pipeline *p, const struct mover_node *node)
{
	struct key_server *n = &p->servers[node->index];
	if (n->scan == SCAN_ASKED || n->scan == SCAN_LISTED) mover_node_restart(n);
}

void pipeline_on_list_down(struct key_pipeline *p, const struct mover_node *node)
{
	struct key_server *n = &p->servers[node->index];
	if (n->scan == SCAN_ASKED) mover_node_restart(n);
}

void pipeline_on_new_limits(struct key_pipeline *p)
{
	p->byte_tokens = 0; /* the new limit counts from now on */
	p->byte_at_us = clock_now_us();
	for (uint32_t i = 0; i < p->m->node_count; i++) p->servers[i].redis.at_us = 0;
}

/* --- results ------------------------------------------------------------------------------- */

static void mover_fail_by_big(struct key_pipeline *p, uint64_t bigs)
{
	const struct mover_big *b = &p->bigs[0];
	struct scratch key = { 0 };
	key_mention_put(&key, (struct slice){ b->key, b->n }, 80);
	mover_fail(p->m, NULL,
		   "%llu %s because the new server cannot hold %s, like the %.*s at %s: %s",
		   (unsigned long long)bigs, bigs == 1 ? "key stays" : "keys stay",
		   bigs == 1 ? "it" : "them", (int)key.n, key.p, b->server, b->why);
	scratch_fini(&key);
}

static void mover_fail_by_leftovers(const struct key_server *n)
{
	unsigned long long count = n->round.leftover;
	mover_fail(n->m, NULL,
		   count == 1 ? "%s holds %llu key that belongs on another server but is missing "
				"there, the %s: the only copy may be here"
			      : "%s holds %llu keys that belong on other servers but are missing "
				"there, like the %s: the only copies may be here",
		   n->node->name, count, n->leftover);
}

void pipeline_fail_if_keys_stay(struct key_pipeline *p)
{
	const uint64_t bigs = pipeline_big_count(p);
	for (uint32_t i = 0; i < p->m->node_count; i++)
		if (p->servers[i].round.leftover) mover_fail_by_leftovers(&p->servers[i]);
	if (p->m->kind == MOVER_MOVE && bigs && p->m->protocol == PROTOCOL_REDIS)
		mover_fail_by_big(p, bigs);
}

struct pipeline_progress pipeline_progress(const struct key_pipeline *p,
					   const struct mover_node *node)
{
	const struct key_server *n = &p->servers[node->index];
	const double listed = (double)n->pass.listed;
	if (!node->is_scanned) return (struct pipeline_progress){ .received = n->received };
	return (struct pipeline_progress){
		.is_done = n->scan == SCAN_DONE,
		.is_resting = n->scan == SCAN_RESTING,
		.cannot_list = n->no_list,
		.total = n->total,
		.found = listed > 0 ? (double)n->total * (double)n->pass.found / listed : 0,
		.share = mover_node_share(n),
		.pass_left = mover_node_keys_left(n),
		.left = n->left,
		.left_known = n->left_known,
		.received = n->received,
		.fastest_scan_s = n->redis.fastest_s,
	};
}

size_t pipeline_held_bytes(const struct key_pipeline *p)
{
	return p->held;
}

uint64_t pipeline_big_count(const struct key_pipeline *p)
{
	uint64_t bigs = 0;
	for (uint32_t i = 0; i < p->m->node_count; i++) bigs += p->servers[i].round.big;
	return bigs;
}

bool pipeline_big_key(const struct key_pipeline *p, uint32_t i, struct mover_big_key *out)
{
	if (i >= p->big_count) return false;
	const struct mover_big *b = &p->bigs[i];
	*out = (struct mover_big_key){ b->server, { b->key, b->n }, b->bytes, b->why };
	return true;
}

#include "agent/coordinate/spec/moving_edits.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/spec_summary.h"
#include "agent/coordinate/transition/transition.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

enum { RING, NEXT };

static const struct pool_spec *ring_in_force(const struct managed_pool *mp, int which)
{
	return which == RING ? &mp->body->pools[0] : &mp->next_body->pools[0];
}

/* --- which edits there are ----------------------------------------------------------------- */

/* True if an edit of this server must wait for the end of the transition. An edit needs the
 * server's record, the entry in the tree that names its primary and replicas. Two kinds of servers
 * have none:
 * - A server that the transition has given up as lost.
 * - A machine that the transition replaces with a new machine of the same name. Each name has only
 *   one record, and that record describes the new machine. */
static bool must_wait(const struct managed_pool *mp, int which, const struct server_spec *s)
{
	const struct server_spec *next = pool_spec_server(ring_in_force(mp, NEXT), s->ring_name);
	if (transition_is_lost(&mp->state.transition->rules, s->ring_name)) return true;
	return which == RING && next != NULL && !server_spec_same(s, next);
}

static void edit_ring(const struct managed_pool *mp, const struct spec *wanted, int which,
		      struct moving_edits *e)
{
	const struct pool_spec *ring = ring_in_force(mp, which);
	e->rings[which] = replica_edits_apply(ring, wanted);
	e->rings[which].local_cache = wanted->pool->local_cache;
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *was = &ring->servers[i];
		struct server_spec *is = &e->rings[which].servers[i];
		if (e->keeps_replicas || server_instances_equal(was, is) ||
		    must_wait(mp, which, was)) {
			*is = *was;
			continue;
		}
		e->gives_first |= was->replicas.count == 0 && is->replicas.count > 0;
		e->takes_last |= was->replicas.count > 0 && is->replicas.count == 0;
		if (pool_spec_server(&e->edited, is->ring_name) == NULL)
			e->edited.servers[e->edited.server_count++] = *is;
	}
}

bool moving_edits_find(struct managed_pool *mp, const struct spec *in_force,
		       const struct spec *wanted, struct moving_edits *out)
{
	if (!mp->has_state || mp->state.transition == NULL || in_force == NULL || wanted == NULL ||
	    !managed_pool_read_rings(mp))
		return false;
	const struct pool_spec *ring = ring_in_force(mp, RING), *next = ring_in_force(mp, NEXT);
	/* Compare `local_cache` even if no spec is waiting. An operator may edit the option during
	 * the transition, and then undo the edit. The spec is then the one that began the
	 * transition, and counts as applied. But the rings still have the edited value. */
	const bool changes_cache =
	    !local_cache_spec_equal(&next->local_cache, &wanted->pool->local_cache);
	/* Leave the replicas as they are in these cases:
	 * - No spec is waiting to be applied.
	 * - The spec changes `promoted_by`.
	 * - The coordinator would set up the replication, but the `mode` in force is not storage.
	 * Neither `promoted_by` nor `mode` can change during the transition. */
	const bool keeps_replicas = !options_spec_waits(mp) ||
				    pool_promoted_by(wanted->pool) != pool_promoted_by(next) ||
				    (pool_is_coordinated(next) && in_force->mode != MODE_STORAGE);
	if (keeps_replicas && !changes_cache) return false;
	*out = (struct moving_edits){ .spec = *in_force,
				      .edited = *next,
				      .keeps_replicas = keeps_replicas };
	out->edited.local_cache = wanted->pool->local_cache;
	out->spec.pool = &out->edited;
	out->spec.label = wanted->label;
	out->spec.confirm_loss = wanted->confirm_loss;
	out->spec.moving = wanted->moving;
	out->edited.server_count = 0;
	out->edited.servers =
	    xcalloc(ring->server_count + next->server_count + 1, sizeof(*out->edited.servers));
	edit_ring(mp, wanted, RING, out);
	edit_ring(mp, wanted, NEXT, out);
	if (out->edited.server_count > 0 || changes_cache) return true;
	moving_edits_fini(out);
	return false;
}

void moving_edits_fini(struct moving_edits *e)
{
	free(e->rings[RING].servers);
	free(e->rings[NEXT].servers);
	free(e->edited.servers);
}

/* --- what is refused ----------------------------------------------------------------------- */

/* True if no edited server shares an address with another server of `ring`. Checking the spec is
 * not enough: a server that is leaving is still in the ring, but not in the spec. */
static bool has_own_addresses(const struct moving_edits *e, const struct pool_spec *ring,
			      struct err_at *why_out)
{
	for (uint32_t i = 0; i < e->edited.server_count; i++) {
		const struct server_spec *s = &e->edited.servers[i];
		for (uint32_t k = 0; k < ring->server_count; k++) {
			const struct server_spec *other = &ring->servers[k];
			const bool is_itself = strcmp(s->ring_name, other->ring_name) == 0 &&
					       server_instances_equal(s, other);
			if (is_itself || !servers_share_address(s, other)) continue;
			snprintf(why_out->why, sizeof(why_out->why),
				 "server %.60s would get an address that server %.60s still uses: "
				 "this edit waits until the transition is over",
				 s->ring_name, other->ring_name);
			return false;
		}
	}
	return true;
}

/* True if the edited ring is valid, which is tested by printing and parsing it. The edits may
 * conflict with the options in force, such as `write_copies_min: 2`. */
static bool reads_back(const struct pool_spec *ring, struct err_at *why_out)
{
	struct scratch body = { 0 };
	struct topology *t = NULL;
	struct err_at fault = { .why = "no ring can be built" };
	char hex[RING_HEX_CHARS + 1];
	const bool good =
	    ring_body_print(ring, &body, hex) == ERR_NONE &&
	    ring_body_parse(scratch_slice(&body), hex, ring->name, &t, &fault) == ERR_NONE;
	if (!good)
		snprintf(why_out->why, sizeof(why_out->why),
			 "this waits until the change is over: %.180s", fault.why);
	topology_free(&t);
	scratch_fini(&body);
	return good;
}

enum replica_edits_verdict moving_edits_check(const struct managed_pool *mp,
					      const struct moving_edits *e, struct err_at *why_out)
{
	enum replica_edits_verdict verdict = REPLICA_EDITS_GOOD;
	snprintf(why_out->where, sizeof(why_out->where), "servers");
	for (int which = RING; which <= NEXT && verdict == REPLICA_EDITS_GOOD; which++) {
		const struct pool_spec *ring = &e->rings[which];
		if (!has_own_addresses(e, ring, why_out) || !reads_back(ring, why_out))
			return REPLICA_EDITS_REFUSED;
		struct pool_spec pool = *ring;
		struct spec wanted = e->spec;
		wanted.pool = &pool;
		verdict = replica_edits_check(mp, ring_in_force(mp, which), &wanted, why_out);
	}
	return verdict;
}

/* --- the step ------------------------------------------------------------------------------ */

bool moving_edits_are_due(const struct managed_pool *mp, const struct moving_edits *e,
			  bool is_acked)
{
	const enum phase lead = transition_lead(mp->state.transition->rules.phases);
	/* Only an edit that adds a first replica, or removes a last one, has to wait. Other edits
	 * are due at once, even in the phase HOLD. There, the write of the mark may be stuck until
	 * an edit supplies a replica. */
	if (!e->gives_first && !e->takes_last) return true;
	return is_acked && lead != PHASE_DRAIN && lead != PHASE_DRAIN_R;
}

static void chain_body(struct managed_pool *mp, struct chain *chain, const struct pool_spec *ring,
		       char hex_out[RING_HEX_CHARS + 1])
{
	char path[STORE_PATH_MAX];
	struct scratch body = { 0 };
	ring_body_print(ring, &body, hex_out); /* cannot fail: see moving_edits_check() */
	pool_path(path, mp->name, "rings/%s", hex_out);
	chain_create(chain, path, scratch_slice(&body), STORE_PARENTS);
	scratch_fini(&body);
}

void moving_edits_write(struct managed_pool *mp, const struct moving_edits *e,
			const struct mirror_node *state)
{
	struct pool_state next;
	char why[200];
	struct chain *chain = managed_pool_chain(mp);
	pool_state_copy(&next, &mp->state);
	struct state_transition *t = next.transition;
	chain_body(mp, chain, &e->rings[RING], next.ring);
	chain_body(mp, chain, &e->rings[NEXT], t->next);
	next.step++;
	next.replicas = pool_replication_setting(&e->rings[RING]) != NULL ||
			pool_replication_setting(&e->rings[NEXT]) != NULL;
	/* When the mover writes the mark, it also records each target's identity. That is the term
	 * (promotion number) if the target has replicas, and otherwise its run_id. A target that
	 * gets its first replica, or loses its last, needs the other kind of identity. So make the
	 * mover write the mark again. */
	if (e->gives_first || e->takes_last) transition_renew_mark(t->rules.phases, t->back);
	const int shown = strcmp(t->next, mp->state.transition->next) != 0 ? NEXT : RING;
	snprintf(why, sizeof(why), "%s during the change: ring %.12s to %.12s, epoch %llu",
		 e->edited.server_count > 0 ? "replicas" : "local_cache", next.ring, t->next,
		 (unsigned long long)next.epoch);
	managed_pool_decide_change(
	    mp, "applied", why,
	    spec_summary(ring_in_force(mp, shown), &e->rings[shown], NULL, NULL));
	managed_pool_add_parts(mp, json_object());
	managed_pool_commit(mp, chain, &next, state->stat.version);
	pool_state_fini(&next);
}

#include "agent/coordinate/pool_pass.h"

#include "agent/coordinate/ejector.h"
#include "agent/coordinate/newer.h"
#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/pool/replicas.h"
#include "agent/coordinate/pool_status.h"
#include "agent/coordinate/spec/apply_spec.h"
#include "agent/coordinate/spec/dns_spec.h"
#include "agent/coordinate/spec/moving_edits.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/shared_servers.h"
#include "agent/coordinate/spec/spec_loss.h"
#include "agent/coordinate/split/splitter.h"
#include "agent/coordinate/walker.h"
#include "agent/move/marks/label_keeper.h"

/* What the steps of one pass share. */
struct pool_pass {
	struct managed_pool *mp;
	const struct mirror_node *spec, *state;
	struct barrier_result barrier; /* which agents have applied the state */
	struct moving_edits edits;
	bool has_edits;
};

/* --- first: find out what is in force, and what is wanted ---------------------------------- */

enum pass_next {
	PASS_GO_ON,
	PASS_REPORT, /* skip the other steps, and write the status */
	PASS_END,    /* skip the status, too */
};

/* After the tree was restored from a backup, agents may have a newer state of the pool than the
 * tree has. Write that newer state back to the tree. */
static enum pass_next restore_newer_state(struct pool_pass *p)
{
	if (newer_put_back(p->mp, p->spec, p->state)) return PASS_GO_ON;
	managed_pool_tell_problem(p->mp);
	return p->mp->problem.why[0] ? PASS_REPORT : PASS_END;
}

static enum pass_next read_options(struct pool_pass *p)
{
	const bool is_read = options_read_in_force(p->mp, p->spec);
	options_read_spec(p->mp, p->spec);
	if (!is_read) return PASS_END;
	dns_spec_update(p->mp, p->spec);
	return PASS_GO_ON;
}

/* Pass the pool's servers to the code that manages replicas. This runs before any step that can
 * wait for agents, because a promotion must not wait for them. */
static enum pass_next keep_replicas(struct pool_pass *p)
{
	struct managed_pool *mp = p->mp;
	const struct spec *in_force = options_in_force(mp), *wanted = options_wanted(mp);
	if (mp->has_state && mp->state.transition) {
		p->has_edits = moving_edits_find(mp, in_force, wanted, &p->edits);
		wanted = p->has_edits ? &p->edits.spec : NULL;
	}
	replicas_update(mp, in_force, wanted);
	return PASS_GO_ON;
}

/* After a state was restored, nothing else is written until all agents have acknowledged it. */
static enum pass_next await_restored_state(struct pool_pass *p)
{
	if (newer_all_heard(p->mp, &p->barrier)) return PASS_GO_ON;
	walker_forget(p->mp); /* the walker's jobs were for an earlier state */
	return PASS_REPORT;
}

static enum pass_next restore_lost_spec(struct pool_pass *p)
{
	if (p->mp->has_spec) return PASS_GO_ON;
	newer_write_spec(p->mp);
	return PASS_END;
}

static enum pass_next watch_primaries(struct pool_pass *p)
{
	walker_watch_primaries(p->mp);
	return PASS_GO_ON;
}

static enum pass_next apply_spec(struct pool_pass *p)
{
	return apply_spec_run(p->mp, p->state) ? PASS_GO_ON : PASS_END;
}

static enum pass_next (*const preparations[])(struct pool_pass *p) = {
	restore_newer_state, read_options,    keep_replicas, await_restored_state,
	restore_lost_spec,   watch_primaries, apply_spec,
};

/* --- then: act, until a step begins to write ----------------------------------------------- */

static void write_options(struct pool_pass *p)
{
	options_write_in_force(p->mp, p->state);
}

static void ask_barrier(struct pool_pass *p)
{
	barrier_ask(p->mp, &p->barrier);
	p->mp->is_heard = p->barrier.heard;
}

/* Decide which servers are ejected, and which return. This also runs while a new spec is refused,
 * because the previous spec is still in force, and its servers may fail. */
static void judge_servers(struct pool_pass *p)
{
	walker_stop_for_held_keys(p->mp);
	if (options_in_force(p->mp)) ejector_judge(p->mp, p->state, &p->barrier);
}

/* Some changes of the servers' replicas are allowed during a transition (moving_edits.h). Apply
 * those changes. Returns true if a write to the tree has begun. */
static bool edit_replicas(struct pool_pass *p)
{
	struct managed_pool *mp = p->mp;
	if (!p->has_edits || !apply_spec_admit_edits(mp, &p->edits) ||
	    !moving_edits_are_due(mp, &p->edits, p->barrier.acked && !p->barrier.pending))
		return false;
	moving_edits_write(mp, &p->edits, p->state);
	if (p->edits.gives_first) walker_note_first_replica(mp);
	return true;
}

/* Takes the next step of a transition. */
static void walk(struct pool_pass *p)
{
	struct managed_pool *mp = p->mp;
	if (!mp->state.transition) walker_rest(mp, p->state, &p->barrier);
	else if (options_in_force(mp) && !edit_replicas(p)) walker_run(mp, p->state, &p->barrier);
}

static void split_database(struct pool_pass *p)
{
	const struct label_keeper *keeper = walker_labels(p->mp);
	const bool has_closed = keeper && label_keeper_has_closed(keeper, p->mp->state.ring_epoch);
	splitter_run(p->mp, &(struct split_pass){ p->state, &p->barrier, has_closed });
}

/* Set the flag `labelled` in the state once a storage pool's servers have labels. If a proxy starts
 * without its agent, the flag makes that proxy refuse any server that has no label. The flag stays
 * set as long as the pool is a storage pool. */
static void record_labels(struct pool_pass *p)
{
	struct managed_pool *mp = p->mp;
	const struct spec *options = options_in_force(mp);
	if (!options || mp->state.transition) return;
	if (mp->body && pool_is_cluster(&mp->body->pools[0])) return;
	const struct label_keeper *keeper = walker_labels(mp);
	const bool has_written = keeper && label_keeper_has_labelled(keeper);
	const bool labelled = options->mode == MODE_STORAGE && (mp->state.labelled || has_written);
	if (labelled == mp->state.labelled) return;
	struct pool_state next;
	struct scratch text = { 0 };
	pool_state_copy(&next, &mp->state);
	next.labelled = labelled;
	/* Skip the write if the state would become too large, as it can with very many
	 * ejections. */
	if (pool_state_print(&next, &text) == ERR_NONE)
		managed_pool_commit(mp, managed_pool_chain(mp), &next, p->state->stat.version);
	scratch_fini(&text);
	pool_state_fini(&next);
}

static void delete_old_barriers(struct pool_pass *p)
{
	barrier_delete_old(p->mp, &p->barrier);
}

static void delete_unused_bodies(struct pool_pass *p)
{
	managed_pool_delete_unused(p->mp, p->state);
}

/* The most urgent action comes first. A pass stops at the first action that writes. When that write
 * ends, another pass begins and gets further. */
static const struct {
	void (*run)(struct pool_pass *p);
	bool needs_state; /* skipped while the pool has no state yet */
} actions[] = {
	{ .run = write_options },
	{ .run = ask_barrier, .needs_state = true },
	{ .run = judge_servers, .needs_state = true },
	{ .run = walk, .needs_state = true },
	{ .run = split_database, .needs_state = true },
	{ .run = record_labels, .needs_state = true },
	{ .run = delete_old_barriers, .needs_state = true },
	{ .run = delete_unused_bodies },
};

/* --- the pass ------------------------------------------------------------------------------ */

/* Read the pool's state. Returns PASS_GO_ON only if the state is valid, or if the pool has no state
 * yet. */
static enum pass_next read_state(struct pool_pass *p)
{
	struct managed_pool *mp = p->mp;
	mp->has_spec = p->spec->state == MIRROR_OK;
	mp->known |= p->spec->state == MIRROR_NONE;
	if (mp->writing || p->spec->state == MIRROR_PENDING) return PASS_END;
	if (!mp->has_spec && !newer_is_lost(mp, p->state)) {
		walker_stop_watching(mp);
		replicas_forget(mp);
		splitter_forget(mp);
		dns_spec_forget(mp);
		return PASS_END;
	}
	const bool good = managed_pool_read_state(mp, p->state);
	if ((!good && !mp->problem.why[0]) || !managed_pool_read_epoch(mp)) return PASS_END;
	mp->known |= !good || managed_pool_knows_rings(mp);
	if (good) return PASS_GO_ON;
	return mp->has_spec ? PASS_REPORT : PASS_END;
}

static enum pass_next run_steps(struct pool_pass *p)
{
	enum pass_next next = read_state(p);
	for (size_t i = 0; next == PASS_GO_ON && i < sizeof(preparations) / sizeof(*preparations);
	     i++)
		next = preparations[i](p);
	if (next != PASS_GO_ON) return next;
	for (size_t i = 0; !p->mp->writing && i < sizeof(actions) / sizeof(*actions); i++)
		if (p->mp->has_state || !actions[i].needs_state) actions[i].run(p);
	return PASS_REPORT;
}

/* True if further passes over this pool would decide the same, and so can be skipped. Passes resume
 * when one of the pool's timers expires, or when a node changes that this pass has read. A pool
 * that shares servers with other pools is never skipped. */
static bool may_rest(const struct pool_pass *p)
{
	const struct managed_pool *mp = p->mp;
	return mp->has_state && !mp->state.transition && !mp->state.unswept[0] && !mp->writing &&
	       !mp->problem.why[0] && !mp->put_back && !mp->behind && !mp->unfollowed_us &&
	       !p->barrier.pending && options_spec_is_applied(mp) && !options_refusal(mp)->why[0] &&
	       !shared_servers_were_found(mp) && !mp->notices && !splitter_is_active(mp);
}

static void take_turn(struct managed_pool *mp)
{
	char spec_path[STORE_PATH_MAX], state_path[STORE_PATH_MAX];
	pool_path(spec_path, mp->name, "spec");
	pool_path(state_path, mp->name, "state");
	struct pool_pass p = { .mp = mp };
	p.spec = mirror_data(mp->c->mirror, spec_path);
	p.state = mirror_data(mp->c->mirror, state_path);
	/* The coordinator remembers which nodes a pool's last pass has read, and skips an idle pool
	 * until one of them changes (may_rest()). A change of the node "cluster" must also wake
	 * this pool, so read that node here, although it is parsed elsewhere. */
	mirror_data(mp->c->mirror, "cluster");
	mp->is_at_rest = false;
	spec_loss_check(mp, p.spec, p.state);
	if (run_steps(&p) == PASS_REPORT) {
		managed_pool_tell_problem(mp);
		pool_report(mp, p.spec, &p.barrier);
		mp->is_at_rest = may_rest(&p);
	}
	barrier_result_fini(&p.barrier);
	if (p.has_edits) moving_edits_fini(&p.edits);
}

void pool_pass(struct managed_pool *mp)
{
	struct coordination *c = mp->c;
	if (mp->is_at_rest && !mirror_has_news(&mp->notes) && managed_pool_is_followed(mp)) return;
	c->passing = mp;
	mirror_note(c->mirror, &mp->notes);
	take_turn(mp);
	mirror_note(c->mirror, NULL);
	c->passing = NULL;
	shared_servers_wake_neighbours(mp);
}

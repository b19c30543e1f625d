/* moving_edits.h - applies two kinds of edits of a pool's spec while a transition is running:
 * changes to a server's list of replicas, and to the option `local_cache`.
 *
 * Most edits of a spec wait until a running transition has ended. Edits of replicas must not wait,
 * because the transition itself may be waiting for a replica. So the coordinator copies these edits
 * from the spec into both the old and the new ring, in one step. The rest of the spec waits.
 *
 * `local_cache` is applied in the same way, because the fix for a hot key or for stale values
 * cannot wait for hours either.
 *
 * Adding a server's first replica, or removing its last, changes how the mover and the proxies
 * write to that server. So such an edit waits until all agents have applied the latest step that
 * the coordinator has written. After the edit, the transition repeats its phase HOLD, so that the
 * mover writes a new mark on the servers.
 *
 * Threads:   the agent's loop.
 * Ownership: the edits borrow from the pool's rings and specs, and are valid for one pass.
 * Errors:    moving_edits_check() gives the reason why the edits are refused.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_MOVING_EDITS_H
#define TWINRING_AGENT_COORDINATE_SPEC_MOVING_EDITS_H

#include "agent/coordinate/spec/replica_edits.h"

struct moving_edits {
	struct pool_spec rings[2]; /* the old and the new ring, with the edits */
	/* A spec that has the options in force, but lists only the edited servers. `spec.pool`
	 * points to `edited`. */
	struct spec spec;
	struct pool_spec edited;
	bool gives_first, takes_last; /* some server gets its first replica, or loses its last */
	bool keeps_replicas;	      /* only `local_cache` is taken from the spec */
};

/* Find the two kinds of edits in the spec `wanted`. Returns false if there are none, or if the pool
 * is not in transition. If the result is true, the caller must call moving_edits_fini(). `in_force`
 * and `wanted` may be NULL. */
bool moving_edits_find(struct managed_pool *mp, const struct spec *in_force,
		       const struct spec *wanted, struct moving_edits *out);
void moving_edits_fini(struct moving_edits *e);

enum replica_edits_verdict moving_edits_check(const struct managed_pool *mp,
					      const struct moving_edits *e, struct err_at *why_out);
/* True if the step with these edits may be written now. `is_acked` says that all agents have
 * applied the previous step. */
bool moving_edits_are_due(const struct managed_pool *mp, const struct moving_edits *e,
			  bool is_acked);
/* Begin to write the step with these edits. */
void moving_edits_write(struct managed_pool *mp, const struct moving_edits *e,
			const struct mirror_node *state);

#endif

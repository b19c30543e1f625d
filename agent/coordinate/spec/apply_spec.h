/* apply_spec.h - checks a new spec, and brings it into force at once or begins a transition.
 *
 * Threads:   the agent's loop.
 * Ownership: the caller frees what apply_spec_new() returns with free().
 * Errors:    a spec that cannot be applied leaves the state as it is; options_refusal() says why.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_APPLY_SPEC_H
#define TWINRING_AGENT_COORDINATE_SPEC_APPLY_SPEC_H

#include "agent/coordinate/pool/managed_pool.h"

struct moving_edits;

struct apply_spec *apply_spec_new(void);
void apply_spec_forget(struct managed_pool *mp);

/* Begin to write what the spec wants, or note why it is refused. False: something that this needs
 * has not been read yet. */
bool apply_spec_run(struct managed_pool *mp, const struct mirror_node *state);
/* What the spec's ring waits for, to follow "a change waits for"; NULL: no other pool holds it up.
 */
const char *apply_spec_waits_for(const struct managed_pool *mp);
/* True if the spec has passed all checks in this pass, but maps a database that has to be split off
 * first. apply_spec_end_split() then begins to write that spec, and lifts the fence. */
bool apply_spec_awaits_split(const struct managed_pool *mp);
void apply_spec_end_split(struct managed_pool *mp, const struct mirror_node *state);
/* May these edits of the spec come into force during the transition? False: they are refused, or
 * their new copies have not all been asked yet. Call it in each pass until then. */
bool apply_spec_admit_edits(struct managed_pool *mp, const struct moving_edits *e);

#endif

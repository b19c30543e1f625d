/* options.h - what operators want of a pool, and which options are in force.
 *
 * The spec in the tree does not say which options are in force: it may be refused, or wait for a
 * transition to end. So the coordinator writes each spec that it applies to pools/P/policies/HEX,
 * whole and with its values spelled out, and names it in the state. HEX is the SHA-256 of the
 * text; the node never changes. A successor reads it there and assumes nothing: a guessed mode
 * would let it empty servers that hold the only copy of their keys.
 *
 * Threads:   the agent's loop.
 * Ownership: specs that are returned stay here, and are good until the next pass.
 * Errors:    a spec that cannot be applied leaves the state as it is; options_refusal() says why.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_OPTIONS_H
#define TWINRING_AGENT_COORDINATE_SPEC_OPTIONS_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"
#include "common/model/pool/spec.h"

struct pool_options *options_new(void);
void options_forget(struct managed_pool *mp);

/* --- the spec in the tree ------------------------------------------------------------------ */

/* Parse it, unless it is the one that was parsed last. Call options_read_in_force() first, because
 * a spec without `mode` keeps the mode in force. */
void options_read_spec(struct managed_pool *mp, const struct mirror_node *node);
/* For a spec with `dns`: it has these servers now. Other servers make it count as a new spec. */
void options_set_servers(struct managed_pool *mp, struct server_set servers);
/* For spec_defaults.h, which sets the options that it omits. */
struct spec *options_wanted_to_edit(struct managed_pool *mp);
/* Its confirm_shrink_to counts no more, until the spec is written again. */
void options_drop_shrink_confirmation(struct managed_pool *mp);
/* NULL: it cannot be parsed. */
const struct spec *options_wanted(const struct managed_pool *mp);
/* The modification id of the spec; 0: none was read. */
int64_t options_wanted_id(const struct managed_pool *mp);
/* pool_label_ring() of the ring that the spec wants. */
const char *options_wanted_ring(const struct managed_pool *mp);
/* Why the spec is refused; why[0] == 0: it is not. */
const struct err_at *options_refusal(const struct managed_pool *mp);
/* Is it the one that was applied last? By its text: in a tree that was copied modification ids
 * begin anew. */
bool options_spec_is_applied(const struct managed_pool *mp);
/* A spec has been read, and is not applied yet. */
bool options_spec_waits(const struct managed_pool *mp);
/* It is applied, but its ring is not in force: an operator has aborted the transition to it, or the
 * state in force is newer than the tree that the spec comes from. */
bool options_is_undone(struct managed_pool *mp);

/* Refuse the spec, and log each new reason once. */
void options_refuse(struct managed_pool *mp, const struct err_at *where);
/* Call these two around the checks of a spec. options_end_judging() returns true if the checks have
 * refused the spec. Otherwise it ends an earlier refusal. */
void options_begin_judging(struct managed_pool *mp);
bool options_end_judging(struct managed_pool *mp);

/* `twinringctl recover` says that there have been epochs up to c->epoch_floor, and that the specs
 * are right. It counts until the state has a higher epoch. */
bool options_is_recovered(const struct managed_pool *mp);
/* The next state counts the whole spec as applied. */
void options_mark_applied(const struct managed_pool *mp, struct pool_state *next);
/* Count the spec as applied in `next`, and its ring as aborted: an old spec from a backup must not
 * undo a later state. Not if it is in force already, if it was written after `next`, or if an
 * operator has just said that the specs are right (`twinringctl recover`). */
void options_skip_spec(struct managed_pool *mp, struct pool_state *next);
/* Do not believe has_data of the spec any more: see pool_state_doubt(). `all`: none of it; else
 * only what was not believed before, as far as the spec still says it. */
void options_doubt_has_data(const struct managed_pool *mp, struct pool_state *next, bool all);

/* --- the options in force ------------------------------------------------------------------ */

/* Find out which options are in force. False: something has not been read yet. */
bool options_read_in_force(struct managed_pool *mp, const struct mirror_node *spec);
/* Health, pins and ejection go by them. NULL: not known; then no server may be ejected, returned or
 * emptied. */
const struct spec *options_in_force(const struct managed_pool *mp);
/* As long as the options in force are not known, a Redis pool may be a store. */
bool options_is_store(const struct managed_pool *mp);
/* What changes when `pool` comes into force; NULL for a new pool. `keeps_options`: the other
 * options of the spec come later. The caller frees the text. */
char *options_news(const struct managed_pool *mp, const struct pool_spec *pool, bool keeps_options);
/* Limits and pace of the transition. Those of a spec that waits count at once. The options in force
 * must be known. */
const struct moving_spec *options_moving(const struct managed_pool *mp);
/* Add the policy of `s` to the chain, and name it in `next`. */
void options_chain_policy(struct managed_pool *mp, struct chain *chain, const struct spec *s,
			  struct pool_state *next);
/* Can the policy of the spec be parsed again? One that cannot would be written again and again. */
bool options_policy_reads_back(struct managed_pool *mp);
/* Write the options to the tree if they are not there (an older program wrote the state), or report
 * that they are not known. */
void options_write_in_force(struct managed_pool *mp, const struct mirror_node *state);
/* The tree has lost the pool's spec: write one that wants what is in force. */
void options_write_spec(struct managed_pool *mp);

#endif

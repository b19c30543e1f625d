/* new_term.h - the steps that every change of the primary goes through: raise the term, detach the
 * followers, and record the new primary.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_NEW_TERM_H
#define TWINRING_AGENT_PROMOTE_NEW_TERM_H

#include "agent/promote/server_case.h"

/* Make *out the step that raises the term, the first step of every promotion. Returns false if this
 * attempt at a promotion has already raised the term. */
bool new_term_raise(struct server_case *c, struct step *out);
/* True if the instance has been polled since the term was raised, and was found to be detached.
 * Otherwise returns false, and puts the step that detaches the instance in *out. An instance that
 * is busy with another batch gets no new one. */
bool new_term_detach(const struct server_case *c, struct instance *instance, struct step *out);
/* True once all followers that answer have stopped confirming writes. Otherwise *out may get the
 * next step that is needed for that. */
bool new_term_detach_followers(const struct server_case *c, struct step *out);
/* Returns a new record in which `instance` is the primary, alone and without followers. */
struct primary_record new_term_record(const struct server_case *c, const struct instance *instance);
/* Keep `instance` as a follower in the new record, and clear the record's `alone`. Call it only if
 * `instance` has every acknowledged write. */
void new_term_keep_follower(struct primary_record *record, const struct instance *instance);
/* Call it if another instance is about to become a replica of the new primary. For a short time,
 * writes then wait for that replica, instead of being acknowledged by the primary alone. */
void new_term_expect_replica(struct server_case *c);
/* True if `a` is a better primary than `b`, given that both have the same data. `b` may be NULL.
 * In this order, it prefers: a listed instance, a replica-priority other than 0, the older version,
 * the earlier rack of `primary_racks`, and the lower replica-priority. */
bool new_term_prefers(const struct instance *a, const struct instance *b);

#endif

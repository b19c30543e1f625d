/* new_term.h - the steps that every change of the primary goes through: raise the term, cut the
 * followers, and record the new primary.
 *
 * Terms:
 * - A server consists of a Redis primary and its replicas. Each of these is an instance ("copy" in
 *   the code).
 * - A server's record is its entry in the tree. The record names the primary, and the replicas that
 *   follow that primary.
 * - A follower is a replica that is listed in the server's record.
 * - A replica confirms a write when it tells the primary that it has the write. WAIT counts these
 *   confirmations.
 * - The term is a number that grows with each promotion.
 * - To cut an instance is to make it a replica of port 0. The instance then refuses writes from
 *   clients, and gets none from a primary.
 * - An order is a batch of commands that changes an instance.
 * - A primary is alone if the record has the flag `alone`. The primary may then acknowledge writes
 *   that no replica has.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_NEW_TERM_H
#define TWINRING_AGENT_PROMOTE_NEW_TERM_H

#include "agent/promote/server_case.h"

/* Make *out the step that raises the term, the first step of every promotion. Returns false if this
 * attempt at a promotion has already raised the term. */
bool new_term_raise(struct server_case *c, struct step *out);
/* True if the instance has been polled since the term was raised, and was found to be cut.
 * Otherwise returns false, and puts the order to cut the instance in *out. An instance that is busy
 * with another order gets no new one. */
bool new_term_detach(const struct server_case *c, struct instance *instance, struct step *out);
/* True once all followers that answer have stopped confirming writes. Otherwise *out may get the
 * next order that is needed for that. */
bool new_term_detach_followers(const struct server_case *c, struct step *out);
/* Returns a new record in which `copy` is the primary, alone and without followers. */
struct primary_record new_term_record(const struct server_case *c, const struct instance *instance);
/* Keep `copy` as a follower in the new record, and clear the record's `alone`. Call it only if
 * `copy` has every acknowledged write. */
void new_term_keep_follower(struct primary_record *record, const struct instance *instance);
/* Call it if another instance is about to become a replica of the new primary. For a short time,
 * writes then wait for that replica, instead of being acknowledged by the primary alone. */
void new_term_expect_replica(struct server_case *c);
/* True if `a` is a better primary than `b`, given that both have the same data. `b` may be NULL. */
bool new_term_prefers(const struct instance *a, const struct instance *b);

#endif

/* new_term.h - the steps that every change of the primary takes: raise the term, cut the followers
 * off, and record the new primary.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_NEW_TERM_H
#define TWINRING_AGENT_PROMOTE_NEW_TERM_H

#include "agent/promote/server_case.h"

/* Raise the term: the first step of every promotion. False: this attempt has already raised it. */
bool new_term_raise(struct server_case *c, struct step *out);
/* True if the instance is known to be cut in this attempt. Otherwise *out may be the order that
 * cuts it. */
bool new_term_cut(const struct server_case *c, struct copy *copy, struct step *out);
/* True if no follower that answers can confirm a write any more. Otherwise *out may be an order. */
bool new_term_cut_followers(const struct server_case *c, struct step *out);
/* The record in which `copy` is the primary, alone and without followers. */
struct primary_record new_term_record(const struct server_case *c, const struct copy *copy);
/* Keep `copy` as a follower in the new record. It must have every acknowledged write, so it
 * protects the new primary at once. */
void new_term_keep_follower(struct primary_record *record, const struct copy *copy);
/* Another instance is about to follow the new primary. Let writes wait briefly for that replica,
 * rather than continue alone. */
void new_term_expect_replica(struct server_case *c);
/* Of two instances with the same data: is `a` the better primary? `b` may be NULL. */
bool new_term_prefers(const struct copy *a, const struct copy *b);

#endif

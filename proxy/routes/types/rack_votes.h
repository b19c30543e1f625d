/* rack_votes.h - collects the answers of all replicas to one request. Each answer is turned into
 * one *vote* for each key. A vote says whether the replica has failed, and has a digest of the
 * key's value, so that rack_plan.h can compare the replicas.
 *
 * Threads:   the worker's own.
 * Ownership: the votes are part of the request's state (its fan, see ../fan.h). They hold
 *            references to the replies that may still be needed.
 * Errors:    a replica's failure is recorded as VOTE_FAILED.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_VOTES_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_VOTES_H

#include "proxy/routes/fan.h"
#include "proxy/routes/types/rack_plan.h"

/* One replica's answer as a whole. */
struct rack_answer {
	struct frame frame; /* gets the answer; must be the first member */
	struct slice bytes; /* the reply; for a failed replica, only its error or nothing */
	/* Our reference to the buffer that contains the reply. NULL if `bytes` is only borrowed, or
	 * has been released. */
	struct buf *buf;
	enum reply_kind kind;
	enum err err;
	uint16_t tag;
	/* The replica has failed, but it may have run the request, or may still run it. */
	bool is_in_doubt;
};

struct rack_votes {
	const struct rack_plan *plan; /* valid until the last request to a replica is freed */
	uint32_t replica_count;
	/* How many keys get separate votes. It is 1 if the reply is compared as a whole. */
	uint32_t key_count;
	struct rack_answer *answers; /* [replica_count] */
	struct rack_vote *votes;     /* [key_count][replica_count] */
};

/* How much memory rack_votes_init() needs for this request. */
size_t rack_votes_bytes(const struct rack_plan *plan, const struct request *req);
/* `memory` must have rack_votes_bytes() bytes, and must be zeroed. */
void rack_votes_init(struct rack_votes *v, const struct rack_plan *plan, const struct request *req,
		     void *memory);
/* Release all replies. */
void rack_votes_fini(struct rack_votes *v);
/* Release the replies of the replicas that have succeeded (VOTE_GOOD). Keep the error replies. */
void rack_votes_drop_values(struct rack_votes *v);

static inline struct rack_vote *rack_votes_of_key(const struct rack_votes *v, uint32_t key)
{
	return &v->votes[(size_t)key * v->replica_count];
}

/* Returns the state of a replica's votes. That state is the same for all keys. */
static inline enum vote_state rack_votes_state(const struct rack_votes *v, uint32_t replica)
{
	return v->votes[replica].state;
}

/* Record a replica's answer to `req`. The answer must be in one buffer: see answer_join(). This
 * function takes a reference to an error reply, but only borrows any other reply. If you need a
 * borrowed reply after `a` has become invalid, call rack_votes_keep(). */
void rack_votes_take(struct rack_votes *v, const struct fan *f, uint32_t replica,
		     const struct request *req, const struct answer *a);
void rack_votes_keep(struct rack_votes *v, const struct fan *f, uint32_t replica,
		     const struct answer *a);
/* Forget a replica's answer, because the request is sent to that replica again. */
void rack_votes_reopen(struct rack_votes *v, uint32_t replica);

/* True if two replicas have given different answers for some key. Only replicas below an
 * AllMajorityRoute are compared. A replica that has failed, or has not answered yet, is ignored. */
bool rack_votes_differ(const struct rack_votes *v);

#endif

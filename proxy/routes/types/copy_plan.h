/* copy_plan.h - the copies below a route, and which of their answers counts.
 *
 * AllInitialRoute, AllFastestRoute and AllSyncRoute with `copies`, and AllMajorityRoute with
 * `compare: bytes`, may stand below each other. The topmost asks all copies itself, so that it can
 * count them. Its plan has the copies in the order of the configuration, and the routes in between
 * as rules.
 *
 * Threads:   any; a plan never changes once it is made.
 * Ownership: part of a handle. The routes of the copies are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_COPY_PLAN_H
#define TWINRING_PROXY_ROUTES_TYPES_COPY_PLAN_H

#include "proxy/routes/handle.h"

struct copy_place {
	const struct route *route;
	bool is_needed;	  /* the client always waits for its answer to a write */
	bool is_compared; /* it stands below a majority */
	bool is_remote;	  /* its site may get a write once for all racks: server/site_link.h */
};

struct copy_plan {
	struct copy_place *copies;
	struct plan_rule *rules; /* a tree in preorder */
	uint32_t copy_count, rule_count;
	bool compares; /* some copy is compared */
};

/* True if the route treats its children as copies. */
bool route_has_copies(const struct route_spec *s);

void copy_plan_init(struct copy_plan *plan, const struct tree_route *t);
void copy_plan_fini(struct copy_plan *plan);

enum vote_state {
	VOTE_OPEN,   /* the copy has not answered yet */
	VOTE_FAILED, /* the copy cannot answer: its server is down, or too slow */
	VOTE_ERROR,  /* it has answered that the request is wrong, such as WRONGTYPE */
	VOTE_GOOD,
};

/* What one copy says of one key. */
struct copy_vote {
	uint64_t digest;    /* equal for answers that agree */
	int64_t ms;	    /* the answer, if it is a lifetime; else 0 */
	uint32_t at, bytes; /* where the key's value lies in the copy's reply */
	enum vote_state state;
};

struct copy_ballot {
	const struct copy_vote *votes; /* [copy_count] */
	bool is_read;		       /* AllInitialRoute goes on when its first child fails */
	bool keeps_order; /* the answer has a token or a cursor, so earlier copies are awaited */
};

enum copy_outcome { COPY_OPEN, COPY_ANSWERS, COPY_TOO_FEW, COPY_MISMATCH };

struct copy_verdict {
	enum copy_outcome outcome;
	uint32_t copy; /* with COPY_ANSWERS: whose answer counts */
};

struct copy_verdict copy_plan_judge(const struct copy_plan *plan, const struct copy_ballot *ballot);

#endif

/* rack_plan.h - lists the replicas below a route, and decides whose answer the client gets.
 *
 * These routes treat their children as replicas of the same keys:
 * - AllInitialRoute with `copies` (RULE_OF_FIRST): the first child's answer counts.
 * - AllFastestRoute with `copies` (RULE_OF_ANY): the first good answer counts.
 * - AllSyncRoute with `copies` (RULE_OF_EACH): all children must answer.
 * - AllMajorityRoute with `compare: bytes` (RULE_OF_MAJORITY): most children must agree.
 *
 * Such routes may be nested. The topmost route bypasses the nested ones and sends the request to
 * all replicas itself, so that it can count the replicas. The topmost route's *plan* lists the
 * replicas in the order of the configuration, and has one of the above rules for each route.
 *
 * A replica's answer for one key is its *vote*. A replica that has lost its data is refilled from
 * the other replicas. Until it has all its data again, the replica *abstains*: its vote normally
 * does not count towards a majority.
 *
 * Threads:   any; a plan never changes once it is made.
 * Ownership: a plan is part of its route. The routes of the replicas are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_PLAN_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_PLAN_H

#include "proxy/routes/handle.h"

/* One replica. */
struct rack_plan_place {
	const struct route *route;
	bool is_needed;	  /* the client always waits for this replica's answer to a write */
	bool is_compared; /* it is below an AllMajorityRoute */
	/* The replica is in another site (data center). Its writes may be sent through a proxy in
	 * that site: see server/site_link.h. */
	bool is_remote;
};

struct rack_plan {
	struct rack_plan_place *replicas;
	struct plan_rule *rules; /* a tree, stored in preorder */
	uint32_t replica_count, rule_count;
	bool compares; /* some replica is below an AllMajorityRoute */
};

/* True if the route treats its children as replicas. */
bool route_has_replicas(const struct route_spec *s);

void rack_plan_init(struct rack_plan *plan, const struct tree_route *t);
void rack_plan_fini(struct rack_plan *plan);

enum vote_state {
	VOTE_OPEN,   /* the replica has not answered yet */
	VOTE_FAILED, /* the replica cannot answer: its server is down, or too slow */
	VOTE_ERROR,  /* it has answered that the request is wrong, such as WRONGTYPE */
	VOTE_GOOD,
};

/* One replica's answer for one key. */
struct rack_vote {
	uint64_t digest;    /* equal for answers that agree */
	int64_t ms;	    /* the answer, if it is a TTL; else 0 */
	uint32_t at, bytes; /* the position of the key's value in the replica's reply */
	enum vote_state state;
	/* Only with VOTE_FAILED: the replica has refused this write, for example because it is
	 * full, but it still serves reads and commands such as LPOP. No other replica may
	 * acknowledge the write in its place, because the client's next read would still go to this
	 * replica, and would not see the write. */
	bool still_serves;
};

/* The input of rack_plan_judge(): the votes for one key, and how to count them. */
struct rack_ballot {
	const struct rack_vote *votes; /* [replica_count] */
	/* The request is a read. If the first child of an AllInitialRoute fails, any later child
	 * may answer a read. */
	bool is_read;
	/* If the first child of an AllInitialRoute fails, only certain replicas may answer a write.
	 * This mask has a bit for each of them. */
	uint32_t stand_ins;
	uint32_t abstaining; /* a bit for each replica that has no vote in a majority */
	/* If true, an abstaining replica may break a tie: its vote counts if it agrees with a
	 * replica that does not abstain. */
	bool may_side;
	/* The answer has a cas token or a cursor, which is valid in only one replica. The client's
	 * next request goes to the first replica in the plan that can serve it, so the token or
	 * cursor must come from that same replica. */
	bool keeps_order;
};

/* RACK_OPEN: wait for more answers. RACK_ANSWERS: the client can be answered. RACK_TOO_FEW: too
 * many replicas have failed. RACK_MISMATCH: there is no majority. */
enum rack_outcome { RACK_OPEN, RACK_ANSWERS, RACK_TOO_FEW, RACK_MISMATCH };

struct rack_verdict {
	enum rack_outcome outcome;
	uint32_t replica; /* with RACK_ANSWERS: the replica whose answer the client gets */
};

struct rack_verdict rack_plan_judge(const struct rack_plan *plan, const struct rack_ballot *ballot);

#endif

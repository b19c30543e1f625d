/* promotion_wish.h - an operator's request for a promotion, and its outcome (pools/P/promote/S).
 *
 * 	{"process": RUN_ID, "to": "10.0.2.1:6379", "lose_writes": false, "outcome": "open",
 * 	 "why": null}
 *
 * twinringctl writes the request to the node pools/P/promote/S in the tree (the fleet's shared
 * state). If the node holds an earlier request that was already answered, twinringctl replaces it.
 * P is the pool, and S is the server's name as encoded by node_name(). The coordinator answers in
 * the same node, by compare-and-set: "done" when the new primary takes writes, or "refused". The
 * coordinator does not delete the node, so that twinringctl can read the answer.
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: a request has no pointers.
 * Errors:    parsing returns false if the text is not such a request.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_PROMOTION_WISH_H
#define TWINRING_COMMON_MODEL_POOL_PROMOTION_WISH_H

#include "common/model/pool/replica_report.h"

enum promotion_outcome { PROMOTION_OPEN, PROMOTION_DONE, PROMOTION_REFUSED };

struct promotion_wish {
	/* The run_id of the primary that is to be replaced. A failover may replace that primary
	 * before the coordinator reads the request. The coordinator then does not promote a second
	 * time. */
	char process[INSTANCE_PROCESS_SIZE];
	/* The instance to promote. "" (null in JSON): the coordinator chooses. Once the outcome is
	 * PROMOTION_DONE, this field holds the address of the new primary. */
	char to[INSTANCE_ADDRESS_SIZE];
	bool lose_writes; /* promote also when acknowledged writes may be lost */
	enum promotion_outcome outcome;
	char why[REPORT_WHY_SIZE]; /* the reason for PROMOTION_REFUSED; else "" (null in JSON) */
	char warning[REPORT_WHY_SIZE]; /* may come with PROMOTION_DONE; "" is omitted in JSON */
};

/* Unknown keys are ignored. Only `process` is required. */
bool promotion_wish_parse(struct slice text, struct promotion_wish *out);
/* Replaces the content of *out. The texts of the request must be valid UTF-8. */
void promotion_wish_print(const struct promotion_wish *w, struct scratch *out);

#endif

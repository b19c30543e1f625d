/* placement.h - the verdict on one pool: are its keys where Twinring looks for them?
 *
 * Threads:   one.
 * Ownership: the caller frees a placement with placement_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_PLACEMENT_H
#define TWINRING_AGENT_CTL_DOCTOR_PLACEMENT_H

#include "agent/ctl/doctor/found_keys.h"

/* From good to bad. */
enum pool_verdict {
	POOL_IN_PLACE,
	POOL_LEFTOVERS,
	POOL_NO_RING, /* a Redis Cluster, or `distribution: random` */
	POOL_EMPTY,
	POOL_TOO_FEW,
	POOL_STRAYS,	    /* the ring fits, but many keys have no explanation */
	POOL_OTHER_SERVERS, /* many keys were placed by another list of servers */
	POOL_NOT_SAMPLED,
	POOL_MISPLACED, /* no ring fits */
	POOL_OTHER_DATABASE,
	POOL_OTHER_RING,
};

struct placement {
	enum pool_verdict verdict;
	struct found_keys keys;
	size_t counts[KEY_CLASS_MAX];
	bool *was_out;		   /* for each server; see leftovers.h */
	bool leftovers_are_copies; /* the result of leftovers_mark() */
	json_t *other_ring;	   /* the result of other_ring_find(), or NULL */
	uint32_t failed_count;	   /* servers that could not be sampled */
};

void placement_judge(const struct checkup *c, const struct checked_pool *pool,
		     struct placement *out);
void placement_fini(struct placement *p);

#endif

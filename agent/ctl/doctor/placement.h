/* placement.h - judges whether the keys of one pool are where Twinring would look for them.
 *
 * A ring "fits" if it finds clearly more of the sampled keys than it would by chance. A "leftover"
 * is a misplaced key that was written while a server was out of the ring.
 *
 * Threads:   one.
 * Ownership: the caller frees a placement with placement_fini().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_PLACEMENT_H
#define TWINRING_AGENT_CTL_DOCTOR_PLACEMENT_H

#include "agent/ctl/doctor/found_keys.h"

/* Ordered from best to worst. */
enum pool_verdict {
	POOL_IN_PLACE,
	POOL_LEFTOVERS,
	POOL_NO_RING, /* a Redis Cluster, or `distribution: random` */
	POOL_EMPTY,
	POOL_TOO_FEW,
	POOL_STRAYS,	    /* the ring fits, but many keys are misplaced for no known reason */
	POOL_OTHER_SERVERS, /* many keys were placed with a different list of servers */
	POOL_NOT_SAMPLED,
	POOL_MISPLACED, /* no ring fits */
	POOL_OTHER_DATABASE,
	POOL_OTHER_RING,
};

struct placement {
	enum pool_verdict verdict;
	struct found_keys keys;
	size_t counts[KEY_CLASS_MAX];
	bool *was_out;	       /* for each server: leftovers show that it was out of the ring */
	double found_share;    /* of the pool's keys, what the proxy would find: 0 to 1 */
	double missed_share;   /* what it would not find, without the keys that ejections explain */
	json_t *other_ring;    /* ring settings that find more keys (other_ring.h), or NULL */
	uint32_t failed_count; /* servers that could not be sampled */
};

void placement_judge(const struct checkup *c, const struct checked_pool *pool,
		     struct placement *out);
/* False if the proxy would miss too many keys, or a server could not be sampled. */
bool placement_is_ok(const struct placement *p);
void placement_fini(struct placement *p);

#endif

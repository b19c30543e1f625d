/* gutter_check.h - which pools may have `gutter_ms`.
 *
 * The gutter is a short-lived fallback cache: the other servers take the keys of a server that does
 * not answer. spec.c refuses the option for storage pools, and topology_routes.c for pools below a
 * route that replicates keys.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts are static.
 * Errors:    reported, with what to set.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_GUTTER_CHECK_H
#define TWINRING_COMMON_MODEL_POOL_GUTTER_CHECK_H

#include "common/model/pool/topology.h"

enum {
	GUTTER_MIN_MS = 10000,
	GUTTER_NEW_POOL_MS = 60000, /* what twinringctl writes into a new cache */
	GUTTER_HANGUP_TIMEOUT_MS =
	    5000, /* the `timeout_ms` that twinringctl writes with `gutter_on_hangup` */
};

/* `gutter_on_hangup` without a gutter is allowed and has no effect, so that `gutter_ms=0` remains a
 * valid edit. */
static inline bool pool_watches_hangups(const struct pool_spec *p)
{
	return p->gutter_on_hangup && p->gutter_ms > 0;
}

/* What keeps the pool from having a gutter, and why. NULL: nothing does. */
const char *pool_gutter_obstacle(const struct pool_spec *p);
/* `at`: the pool's node. */
void pool_check_gutter(const struct pool_spec *p, const struct node *at, struct report *r);

#endif

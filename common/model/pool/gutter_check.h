/* gutter_check.h - which pools may have `gutter_ms`.
 *
 * The gutter is a short-lived fallback cache: while a server does not answer, the other servers
 * cache its keys. Two rules about `gutter_ms` are checked outside this module. spec.c refuses
 * `gutter_ms` for storage pools. topology_routes.c refuses it if a route uses the pool as one of
 * several replicas of the same keys.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts are static.
 * Errors:    go into the report, and say which setting to change.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_GUTTER_CHECK_H
#define TWINRING_COMMON_MODEL_POOL_GUTTER_CHECK_H

#include "common/model/pool/topology.h"

enum {
	GUTTER_MIN_MS = 10000,
	GUTTER_DEFAULT_MS = 30000,
	CACHE_TIMEOUT_MS = 5000, /* a cache's default `timeout_ms` */
};

/* True if `gutter_on_hangup` is in effect. In a pool without a gutter, that option is ignored
 * rather than refused. So an operator can turn the gutter off with `gutter_ms=0` alone. */
static inline bool pool_watches_hangups(const struct pool_spec *p)
{
	return p->gutter_on_hangup && p->gutter_ms > 0;
}

/* Returns the setting that rules out a gutter for this pool, with the reason; or NULL. */
const char *pool_gutter_obstacle(const struct pool_spec *p);
/* Report an invalid `gutter_ms`. `at` is the pool's node in the document. */
void pool_check_gutter(const struct pool_spec *p, const struct node *at, struct report *r);

#endif

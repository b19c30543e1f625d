/* origin.h - a pool's origin: whether its servers come from DNS, and whether Helm manages its spec
 * (its configuration).
 *
 * The spec is in the tree (the fleet's shared state). But `twinringctl top` and the web pages get
 * their data from the proxies, and so does `twinringctl status` when the tree is unreachable. So
 * these "displays" must get the origin from the proxies too.
 *
 * The topology that an agent sends to its proxies cannot carry the origin, because older proxies
 * refuse a topology with an unknown member. So the coordinator writes {POOL: ORIGIN} to
 * ORIGINS_PATH in the tree. Each agent passes that document on to its proxies, and the proxies pass
 * it to the displays. The origin is only displayed; no program bases a decision on it. An ORIGIN is
 * a JSON object with these optional members:
 *
 * 	"dns": true                 the pool has the option `dns`
 * 	"pods": {SERVER: POD}       the pod of each server whose name is just an address
 * 	"helm_release": TEXT        see helm_mark.h
 *
 * A pool to which none of these applies has no entry.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; members of a wrong type count as missing.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_ORIGIN_H
#define TWINRING_COMMON_MODEL_POOL_ORIGIN_H

#include <jansson.h>

#include "common/base/slice.h"
#include "common/model/pool/diagnosis.h"

#define ORIGINS_PATH "lock/origins"

/* Parse the content of ORIGINS_PATH. Returns {POOL: ORIGIN} as a new reference. The result is empty
 * if the text is not a JSON object. */
json_t *origins_parse(struct slice text);

/* Whether the pool's servers come from DNS. `origins` is NULL if the agent or proxy is too old to
 * pass on origins; the result is then "unknown". */
enum diagnosis_servers origins_servers(const json_t *origins, const char *pool);
/* Returns the pool's {SERVER: POD}, borrowed; or NULL. */
json_t *origins_pods(const json_t *origins, const char *pool);
/* Returns the pool's Helm release, borrowed; or NULL. */
const char *origins_release(const json_t *origins, const char *pool);

/* Returns the lines of a pool's status with two additions. Where a line first mentions a server,
 * the server's pod follows in parentheses; commands stay unchanged. If a suggested command edits a
 * spec that Helm manages, a warning follows that line. `pods` and `helm_release` may be NULL. */
struct texts origin_explain_lines(struct arena *a, const json_t *pods, const char *helm_release,
				  struct texts lines);

#endif

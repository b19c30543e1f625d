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

/* Copy "pods" and "helm_release" from the pool's origin into `doc`, the pool's status. */
void origins_add_to(const json_t *origins, const char *pool, json_t *doc);
/* Add "pod" to each object of `servers` whose pod is known. `doc` is the pool's status after
 * origins_add_to(). */
void origin_name_servers(const json_t *doc, json_t *servers);
/* Annotate the status messages in `lines`. `doc` is the pool's status after origins_add_to(). Where
 * a line first mentions a server, add the server's pod in parentheses. Commands within a line stay
 * unchanged. If a suggested command edits a spec that Helm manages, insert a warning after that
 * line. */
void origin_explain_lines(const json_t *doc, json_t *lines);

#endif

/* origin.h - where a pool's servers and its spec come from, for displays (status, top, pages) that
 * cannot read the spec.
 *
 * A topology cannot carry this information, because older proxies refuse a topology with an unknown
 * member. So the coordinator writes {POOL: ORIGIN} to ORIGINS_PATH, each agent passes that on to
 * its proxies, and the proxies pass it to the displays. No program bases a decision on it. An
 * origin has:
 *
 *	"dns": true                 the pool has the option `dns`
 *	"pods": {SERVER: POD}       for servers that are named by their addresses
 *	"helm_release": TEXT        see helm_mark.h
 *
 * A pool whose origin would be empty has none.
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

/* Parse the content of ORIGINS_PATH. Returns {POOL: ORIGIN} as a new reference; it is empty if the
 * text is not a JSON object. */
json_t *origins_parse(struct slice text);

/* `origins` is NULL if an older agent or proxy has not passed them on. */
enum diagnosis_servers origins_servers(const json_t *origins, const char *pool);
/* {SERVER: POD}, borrowed; or NULL. */
json_t *origins_pods(const json_t *origins, const char *pool);

/* Copy the members of the pool's origin that displays show into `doc`, the pool's status. */
void origins_add_to(const json_t *origins, const char *pool, json_t *doc);
/* `doc`: as above. Give each object of `servers` its "pod", if that is known. */
void origin_name_servers(const json_t *doc, json_t *servers);
/* `doc`: as above. In each text of `lines`, add the pod in parentheses after the first mention of a
 * server, except inside commands. If a command edits a spec that Helm manages, insert a warning
 * after it. */
void origin_explain_lines(const json_t *doc, json_t *lines);

#endif

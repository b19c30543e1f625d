/* origin.h - where a pool's servers and its spec come from, for screens that cannot read the spec.
 *
 * A topology does not say that, and older proxies refuse one with an unknown member. So the
 * coordinator writes {POOL: ORIGIN} to ORIGINS_PATH, each agent passes that on to its proxies, and
 * the proxies pass it to the screens. No program bases a decision on it. An origin has:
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

/* The body of the node as {POOL: ORIGIN}, a new reference. It is empty if the text is no object. */
json_t *origins_parse(struct slice text);

/* `origins` is NULL if an older agent or proxy has not passed them on. */
enum diagnosis_servers origins_servers(const json_t *origins, const char *pool);
/* {SERVER: POD}, borrowed; or NULL. */
json_t *origins_pods(const json_t *origins, const char *pool);

/* Give `doc`, which is a pool's status, those members of its origin that screens show. */
void origins_add_to(const json_t *origins, const char *pool, json_t *doc);
/* `doc`: as above. Give each object of `servers` its "pod", if that is known. */
void origin_name_servers(const json_t *doc, json_t *servers);
/* `doc`: as above. In each text of `lines`, the first mention of a server gets its pod in
 * parentheses. Commands stay as they are. If a command edits a spec that Helm has written, a line
 * about that follows it. */
void origin_explain_lines(const json_t *doc, json_t *lines);

#endif

/* notable_json.h - the slow requests and hot keys of all pools, as JSON.
 *
 * Threads:   main only.
 * Ownership: each function returns a new reference.
 * Errors:    none. Before the first snapshot exists, the lists are empty.
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_NOTABLE_JSON_H
#define TWINRING_PROXY_PROCESS_CONTROL_NOTABLE_JSON_H

#include <jansson.h>

#include "proxy/process/state.h"
#include "proxy/snapshot/snapshot.h"
#include "proxy/stats/heavy.h"

/* Returns the slow requests of all pools, the newest first. The list is cut to NOTABLE_SLOW
 * entries, which is also the limit for each pool. */
json_t *slow_json(const struct snapshot *s);
/* Returns the hot keys, grouped by pool. Within a pool, the hottest key comes first. */
json_t *hot_json(const struct proxy *proxy);

/* One entry of slow_json(). */
json_t *slow_request_json(const char *pool, const struct slow_request *r);
/* Returns the key in printable form, because keys may contain any bytes. */
json_t *notable_key_json(const struct noted_key *key);
/* Returns a server's name as a JSON string. `name` may have been truncated inside a UTF-8
 * character. */
json_t *notable_name_json(const char *name);
/* Returns a text such as "10.0.0.7:51234", "10.0.0.7:51234 (NAME)" or "pid 4711". If `kind` says
 * that the client is a group of connections from one address, the text has no port. */
json_t *notable_client_json(const struct notable_client *c, enum client_kind kind);

#endif

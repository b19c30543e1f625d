/* pool_text.h - write a pool as people write it.
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: returned JSON is a new reference.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_POOL_TEXT_H
#define TWINRING_COMMON_MODEL_POOL_POOL_TEXT_H

#include <jansson.h>

#include "common/base/scratch.h"
#include "common/model/pool/topology.h"

/* As people write it: only what differs from the defaults, servers as "host:port:weight name". A
 * new reference that reads back to an equal pool. */
json_t *pool_text_native(const struct pool_spec *p);

/* Append the server as "host:port:weight name"; a name is left out when the ring derives it. False,
 * and nothing is appended: only a mapping can say it (a name with blanks, a path with a colon, a
 * password). */
bool pool_text_server(const struct server_spec *s, struct scratch *out);

/* Append "10.0.0.1:11211", "[::1]:11211" or "/path". */
void pool_text_address(const struct server_spec *s, struct scratch *out);
/* The same as a new reference. */
json_t *address_json(const struct server_spec *s);

#define EJECTION_ENDS_BY_ITSELF "back when it answers again"
/* When an ejected server returns, as far as a proxy can tell. `was_auto_ejected`: that proxy has
 * ejected the server by itself. */
const char *ejection_outlook(const struct pool_spec *pool, bool is_from_file,
			     bool was_auto_ejected);

#endif

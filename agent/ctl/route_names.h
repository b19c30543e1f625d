/* route_names.h - the names of pools and routes that a route uses.
 *
 * Threads:   one.
 * Ownership: returned JSON is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_ROUTE_NAMES_H
#define TWINRING_AGENT_CTL_ROUTE_NAMES_H

#include <jansson.h>
#include <stdbool.h>

enum name_kind { NAME_OF_POOL, NAME_OF_ROUTE };

/* The names of this kind that `route` itself uses, as keys. */
json_t *route_names(const json_t *routes, json_t *route, enum name_kind kind);
/* A copy with `prefix` before the name of each route and pool. */
json_t *routes_with_prefix(json_t *routes, const char *prefix);
/* The name of a route that uses this pool, borrowed from `routes`; NULL: none does. */
const char *routes_find_user(json_t *routes, const char *pool);
/* Is the route `name` a part of another one? */
bool routes_have_as_part(json_t *routes, const char *name);
/* The name of a route that uses this pool or route, borrowed from `routes`; NULL: none does. */
const char *routes_find(json_t *routes, enum name_kind kind, const char *wanted);

#endif

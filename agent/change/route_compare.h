/* route_compare.h - where two routes differ.
 *
 * Threads:   one.
 * Ownership: returned JSON is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CHANGE_ROUTE_COMPARE_H
#define TWINRING_AGENT_CHANGE_ROUTE_COMPARE_H

#include <jansson.h>

/* [{"at": "children.0.exptime", "from", "to"}]: where two routes differ. Either may be NULL. */
json_t *route_compare(json_t *from, json_t *to);
void route_compare_print(const json_t *differences);

#endif

/* topology_message.h - read a whole topology from JSON: pools, transitions and routes.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the topology with topology_free().
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_TOPOLOGY_MESSAGE_H
#define TWINRING_COMMON_MODEL_TOPOLOGY_MESSAGE_H

#include "common/model/pool/topology.h"

enum { LEASE_MAX_MS = 86400000 }; /* a proxy refuses a longer lease */

/* Parse and validate a whole snapshot ({lineage, epoch, step, version, pools: {NAME: {...}},
 * transitions: {NAME: {phase, next: {...}, ...}}, routes}); pools in the native spelling. On error
 * nothing is allocated, the first problem is in *where_out with a JSON path, and *count_out (may be
 * NULL) says how many there were. */
enum err topology_from_json(const json_t *doc, struct topology **topology_out,
			    struct err_at *where_out);

/* Like topology_from_json(), but reports all problems. `r` may have a label; the caller frees it.
 */
enum err topology_read_json(const json_t *doc, struct topology **topology_out, struct report *r);

/* Give pools of `t` the transitions of this mapping. The pools must not be shared. */
void topology_read_transitions(struct topology *t, const struct node *map, struct report *r);

#endif

/* typos.h - warns of settings that are valid, but are probably typing mistakes.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: nothing is kept.
 * Errors:    none. These mistakes cause only warnings, because earlier releases accepted them.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_TYPOS_H
#define TWINRING_COMMON_MODEL_POOL_TYPOS_H

#include "common/model/pool/topology.h"

/* Warn of a forgotten comma, a URL in place of a host, and servers or racks whose names differ only
 * in case. nodes[i] is the document's node for server i. */
void typos_check_servers(const struct pool_spec *p, const struct node *const *nodes,
			 struct report *r);
/* Returns a rack of t's pools whose name differs from `rack` only in case. Returns NULL if there is
 * none, or if `rack` is NULL. */
const char *typos_find_rack(const struct topology *t, const char *rack);
/* Warn if the proxy's option `rack` differs only in case from a rack of the pools. `proxy` is the
 * mapping that has this option, or NULL. */
void typos_check_own_rack(const struct topology *t, const char *rack, const struct node *proxy,
			  struct report *r);
/* Warn of keys in `map` that differ only in case. `what` says what the keys name, such as "pools".
 * `map` may be NULL. */
void typos_check_keys(const struct node *map, const char *what, struct report *r);

#endif

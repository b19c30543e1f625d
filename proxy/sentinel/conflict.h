/* conflict.h - finds the configurations in which a Sentinel listener must not answer.
 *
 * - A pool's `sentinels` names the listener. The proxy would take a proxy for the primary.
 * - The listener would announce a Redis instance. Clients would bypass the proxies.
 *
 * No name is looked up. A proxy that reaches a listener under another name recognizes it by its
 * reply: see sentinel_probe.h.
 *
 * Threads:   main only.
 * Ownership: nothing is kept.
 * Errors:    true, with the reason in *where_out.
 */
#ifndef TWINRING_PROXY_SENTINEL_CONFLICT_H
#define TWINRING_PROXY_SENTINEL_CONFLICT_H

#include "common/model/config.h"

/* `l` has `sentinel`. */
bool sentinel_find_conflict(const struct listener_spec *l, const struct topology *t,
			    struct err_at *where_out);

#endif

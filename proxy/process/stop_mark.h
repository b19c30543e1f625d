/* stop_mark.h - tells the next process that the fleet may have changed its cache pools while this
 * proxy was stopped.
 *
 * When a proxy is stopped, its agent may be stopped next. The fleet can then change its cache pools
 * without waiting for this host (agent/follow/host_stop.h), so the topology on the disk may be
 * outdated at the next start. Therefore a proxy that stops while its agent is connected leaves an
 * empty file, the mark, beside the saved topology. If the next process finds the mark, it serves
 * cache pools only after an agent has confirmed the topology. It waits at most 10 s from its own
 * start.
 *
 * Threads:   main only.
 * Ownership: the state is part of struct proxy.
 * Errors:    are logged.
 */
#ifndef TWINRING_PROXY_PROCESS_STOP_MARK_H
#define TWINRING_PROXY_PROCESS_STOP_MARK_H

#include "proxy/process/state.h"

/* Create the mark if an agent is connected. Call it at a stop, before the control socket is
 * released. */
void stop_mark_set(const struct proxy *p);
/* Call it at startup. If the mark exists, it sets p->caches_wait_until_us. */
void stop_mark_read(struct proxy *p);
/* Remove the mark. Call it when an agent has confirmed the topology. */
void stop_mark_clear(const struct proxy *p);

#endif

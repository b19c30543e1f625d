/* stop_mark.h - after a clean stop, the next process does not at first use the saved topology for
 * caches.
 *
 * The agent may be stopped next, and caches can then change without this host:
 * agent/follow/host_stop.h. So a proxy that stops while its agent is connected leaves a file, the
 * mark, beside the saved topology. The next process then serves caches only when an agent has
 * confirmed the topology, or after 10 s.
 *
 * Threads:   main only.
 * Ownership: the state is part of struct proxy.
 * Errors:    are logged.
 */
#ifndef TWINRING_PROXY_PROCESS_STOP_MARK_H
#define TWINRING_PROXY_PROCESS_STOP_MARK_H

#include "proxy/process/state.h"

/* Call it at a stop, before the control socket is released. */
void stop_mark_set(const struct proxy *p);
/* At the start: sets p->caches_wait_until_us if the mark is there. */
void stop_mark_read(struct proxy *p);
/* Remove the mark. Call it when an agent has confirmed the topology. */
void stop_mark_clear(const struct proxy *p);

#endif

/* long_outages.h - what a proxy without an agent does when an outage outlasts `gutter_ms`.
 *
 * With `auto_eject_hosts` it ejects the server (auto_eject.h). Otherwise the log says what to do.
 *
 * Threads:   main only.
 * Ownership: the state is in each server's struct server_outage.
 */
#ifndef TWINRING_PROXY_PROCESS_LONG_OUTAGES_H
#define TWINRING_PROXY_PROCESS_LONG_OUTAGES_H

#include "proxy/process/state.h"

/* Call it once a second. True if an ejection began, so that the ring must be published. */
bool long_outages_check(struct proxy *p);

#endif

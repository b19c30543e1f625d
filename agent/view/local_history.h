/* local_history.h - the rates of requests and errors in the last minutes, summed over all proxies
 * of this host.
 *
 * Threads:   one; calls block.
 * Ownership: the document is a new reference.
 * Errors:    a proxy that does not answer is left out.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_HISTORY_H
#define TWINRING_AGENT_VIEW_LOCAL_HISTORY_H

#include <jansson.h>
#include <stdint.h>

/* Calls the method "history" on each proxy's control socket, and returns the sum of the answers. */
json_t *local_history_read(const char *run_dir, uint32_t timeout_ms);

#endif

/* local_history.h - the requests and errors of the last minutes, of all proxies of this host.
 *
 * Threads:   one; calls block.
 * Ownership: the document is a new reference.
 * Errors:    a proxy that does not answer, or is too old to keep a history, is left out.
 */
#ifndef TWINRING_AGENT_VIEW_LOCAL_HISTORY_H
#define TWINRING_AGENT_VIEW_LOCAL_HISTORY_H

#include <jansson.h>
#include <stdint.h>

/* The answers to the control method "history", added up. */
json_t *local_history_read(const char *run_dir, uint32_t timeout_ms);

#endif

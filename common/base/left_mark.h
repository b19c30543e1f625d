/* left_mark.h - a file in the run directory which says that the agent has deregistered this host.
 *
 * No ring change waits for such a host, so what its programs have saved may be out of date at any
 * moment. The agent sets the mark and then looks for the locks of proxies. A proxy takes its lock
 * and then looks for the mark. So either the agent stays registered, or the proxy does not trust
 * its saved topology.
 *
 * Threads:   any; the calls use the disk.
 * Ownership: none.
 * Errors:    see each function.
 */
#ifndef TWINRING_COMMON_BASE_LEFT_MARK_H
#define TWINRING_COMMON_BASE_LEFT_MARK_H

#include <stdbool.h>

#include "common/base/err.h"

/* ERR_IO: *where_out says why the file cannot be written. */
enum err left_mark_set(const char *run_dir, struct err_at *where_out);
void left_mark_clear(const char *run_dir);
bool left_mark_is_set(const char *run_dir);
/* As left_mark_is_set(), for the directory of this control socket. */
bool left_mark_is_beside(const char *socket_path);

#endif

/* left_mark.h - the "mark" is a file in the run directory. It says that the agent has deregistered
 * this host from the fleet.
 *
 * When the coordinator changes a ring, it does not wait for a deregistered host to learn of the
 * change. So the topology (the pools and their servers) that the host's programs have saved to disk
 * may become stale at any moment.
 *
 * A proxy may start just as the agent deregisters the host. The agent first sets the mark, and then
 * checks whether any proxy's lock file is locked. A starting proxy first locks its lock file, and
 * then checks for the mark. So at least one of them notices the other. If the agent sees the lock,
 * the host stays registered. If the proxy sees the mark, it distrusts its saved topology.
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
/* True if the mark is in the directory that contains `socket_path`, a proxy's control socket. */
bool left_mark_is_beside(const char *socket_path);

#endif

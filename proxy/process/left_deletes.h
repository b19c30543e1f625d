/* left_deletes.h - takes over the pending deletes that exited proxies have left in files
 * (spool/pending_file.h).
 *
 * The proxy tells its agent whose deletes it has taken (agent/follow/host_gutter.h). It names a
 * process only if that process's file is certainly whole. Otherwise the agent treats the deletes as
 * lost, and the servers get flushed.
 *
 * Release 0.6.0 saved one file beside the saved topology when it stopped. That file begins with a
 * line of JSON, {"format": 7, "processes": [CLIENT_NAME...]}, and then has the same records.
 *
 * Threads:   main only.
 * Ownership: the state is p->predecessors.
 * Errors:    are logged.
 */
#ifndef TWINRING_PROXY_PROCESS_LEFT_DELETES_H
#define TWINRING_PROXY_PROCESS_LEFT_DELETES_H

#include "proxy/process/state.h"

/* The folder in which this proxy saves its pending deletes, or NULL. The caller frees it. */
char *left_deletes_folder(const struct proxy *p);
/* Call it before serving, and then once a second, because the previous process may still be
 * finishing its requests. */
void left_deletes_take(struct proxy *p);

#endif

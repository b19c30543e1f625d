/* saved_deletes.h - keeps pending deletes across a restart of the proxy.
 *
 * A pending delete removes a stale value from a cache server that has missed a write. When a proxy
 * stops, it saves its pending deletes to a file beside the saved topology. The next proxy reads and
 * deletes that file, and tells the agent which processes the deletes came from
 * (agent/follow/host_gutter.h).
 *
 * The file begins with one line of JSON, {"format": 7, "processes": [CLIENT_NAME...]}. "processes"
 * names the process that wrote the file, followed by the earlier processes whose deletes that
 * process had taken over. The rest of the file has one record for each delete
 * (spool/pending_record.h).
 *
 * Threads:   main only.
 * Ownership: the state is p->predecessors.
 * Errors:    are logged. If no proxy reports that it has taken the deletes over, the agent treats
 *            them as lost.
 */
#ifndef TWINRING_PROXY_PROCESS_SAVED_DELETES_H
#define TWINRING_PROXY_PROCESS_SAVED_DELETES_H

#include "proxy/process/state.h"

/* True if this process will save its pending deletes: it is stopping, and has a path for the
 * file. */
bool saved_deletes_are_coming(const struct proxy *p);
/* Call it after the workers have exited. Returns false if no file was written. */
bool saved_deletes_write(struct proxy *p);
/* Take over the deletes in the file, if there is one. Call it before serving, and then once a
 * second, because the previous process may still be finishing its requests, and will write the file
 * only afterwards. */
void saved_deletes_take(struct proxy *p);

#endif

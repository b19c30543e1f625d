/* saved_deletes.h - keeps the gutter's pending deletes across a stop and a start.
 *
 * A proxy that stops writes them to a file beside the saved topology. The next proxy reads and
 * deletes that file, and tells the agent whose deletes it has taken: agent/follow/host_gutter.h.
 *
 * The file begins with one line of JSON, {"format": 7, "processes": [CLIENT_NAME...]}. That list
 * names the writer, and then the processes whose deletes the writer had taken over. The rest of the
 * file has the same records that an upgrade passes on: spool/pending_record.h.
 *
 * Threads:   main only.
 * Ownership: the state is p->predecessors.
 * Errors:    are logged. Deletes that no proxy reports as taken count as lost.
 */
#ifndef TWINRING_PROXY_PROCESS_SAVED_DELETES_H
#define TWINRING_PROXY_PROCESS_SAVED_DELETES_H

#include "proxy/process/state.h"

/* True if the process is stopping, and has a place for the file. */
bool saved_deletes_are_coming(const struct proxy *p);
/* Call it after the workers have exited. Returns false if no file was written. */
bool saved_deletes_write(struct proxy *p);
/* Take over the deletes in the file, if there is one. Call it before serving, and then once a
 * second, because the previous process may still be draining. */
void saved_deletes_take(struct proxy *p);

#endif

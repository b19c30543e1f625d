/* missed_changes.h - the main thread's work on pending deletes (spool/pending_deletes.h).
 *
 * If a cache server misses a write while it is unavailable, it keeps a stale value. A pending
 * delete removes that value when the server is back. This module hands these deletes to a worker
 * for sending, shows them in the statistics, and passes them to the new process in an upgrade.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns the pending deletes.
 * Errors:    go to the log.
 */
#ifndef TWINRING_PROXY_PROCESS_MISSED_CHANGES_H
#define TWINRING_PROXY_PROCESS_MISSED_CHANGES_H

#include "proxy/process/state.h"
#include "proxy/spool/pending_record.h"

/* Give a worker the batches of pending deletes that are due to be sent. */
void missed_changes_send(struct proxy *p);
/* Set the gauges of servers that are unavailable, or have pending deletes. */
void missed_changes_to_stats(struct proxy *p);
/* Call it when an agent has read the gauges of missed_changes_to_stats(). A server's overflow flag
 * says that some of its pending deletes were lost. This function clears the flag of each server
 * that has no pending deletes left, so that a later overflow is reported as a new one. */
void missed_changes_on_told(struct proxy *p);
/* Take over one pending delete of another process. Returns false if this proxy does not have the
 * delete's pool. */
bool missed_changes_take(void *proxy, const struct pending_record *record);

/* Returns an in-memory file with all pending deletes, for the next process. Returns -1 if there are
 * none, or after an error, which is logged. */
int missed_changes_pack(const struct proxy *p);
/* Take over the pending deletes in `fd`, a file from missed_changes_pack(). Closes `fd`. */
void missed_changes_unpack(struct proxy *p, int fd);

#endif

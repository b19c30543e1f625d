/* takeover.h - a new process replaces the running process. takeover.c describes the steps.
 *
 * Threads:   main only.
 * Ownership: struct proxy owns its `struct takeover`.
 * Errors:    *where_out says what has failed, and why. After a failure, the old process keeps
 *            serving.
 */
#ifndef TWINRING_PROXY_PROCESS_TAKEOVER_H
#define TWINRING_PROXY_PROCESS_TAKEOVER_H

#include "proxy/process/state.h"

/* Start the new process. Returns ERR_INVALID if a takeover is not possible now. */
enum err takeover_begin(struct proxy *p, struct err_at *where_out);
/* Call it when a reload is requested. Returns true if a takeover is in progress; the caller must
 * then not reload. The new process may have read the configuration file before the latest edit, so
 * the request is passed on to that process. If the takeover fails later, this process reloads after
 * all. */
bool takeover_passes_reload(struct proxy *p);
/* Call it when this process is told to stop. Stops the new process too, if there is one. */
void takeover_stop_both(struct proxy *p);
/* Handles the message MAIN_MOVED: hands a client over to the new process. Takes ownership of
 * `m`. */
void takeover_client(struct proxy *p, struct moved_client *m);

/* Call it in the new process, before proxy_init(). If this process was not started for a takeover,
 * the function only sets *channel_out to -1. In a takeover, the function sets *channel_out to the
 * socket that leads to the old process, and receives the old process's sockets. It also appends to
 * `primaries` what the old process knew about the primaries of Redis servers (searches_memory()),
 * and what its Sentinel listeners announce (listeners_memory()).
 * On failure it returns false, and *where_out says why. */
bool takeover_join(int *channel_out, json_t *primaries, struct err_at *where_out);
/* Call it in the new process, while the old one still serves. Waits until the agent has confirmed
 * the topology and has granted a lease. A lease is a time-limited permission to serve pools that
 * are in a transition. */
void takeover_await_agent(struct proxy *p);
/* Call it in the new process, once that process is serving. Tells the old process to hand over its
 * clients. `alone` is called when the old process has exited, and `stop` when the old process
 * passes on a SIGTERM. */
void takeover_ready(struct proxy *p, int channel, void (*stop)(struct proxy *p),
		    void (*alone)(void *ctx), void *ctx);
/* Call it when this process stops. Frees the takeover's state. If a new process has taken over and
 * is serving, returns the socket to that process, still open. Otherwise returns -1. */
int takeover_end(struct proxy *p);
/* Pass the pending deletes (missed_changes.h) to the new process. Returns false if there are none,
 * or on failure. */
bool takeover_send_pending_deletes(const struct proxy *p, int channel);

#endif

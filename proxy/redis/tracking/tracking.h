/* tracking.h - CLIENT TRACKING: switches it on and off, and reports its state.
 *
 * The guarantee: after a key has changed, each client that has read the key either gets an
 * invalidation or is disconnected. To learn of changes, the proxy asks the servers to report them
 * on extra connections, called links. tracking_state.h has the data structures.
 *
 * Threads:   the worker's own.
 * Errors:    if the guarantee cannot be kept, CLIENT TRACKING ON gets an error that says why.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_TRACKING_H
#define TWINRING_PROXY_REDIS_TRACKING_TRACKING_H

#include "proxy/session/client_state.h"

/* Call it before CLIENT TRACKING is answered. Returns true if the caller must pause the client.
 * The client waits for two things: the servers must confirm that they report changes, and the
 * REDIRECT target must be looked up. */
bool tracking_must_wait(struct client_conn *c, const struct command *cmd);
/* Answer CLIENT TRACKING, CACHING, GETREDIR or TRACKINGINFO. Returns false if local_redis() must
 * answer instead. */
bool tracking_answer(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Call it after AUTH or HELLO, because the new user may have access to other databases. */
void tracking_on_login(struct client_conn *c);
/* Call it when a write of the client has failed. If the client uses NOLOOP, this function
 * invalidates the client's keys.
 *
 * With NOLOOP, a client gets no invalidation for its own writes, and the proxy recognizes those
 * writes by their value (own_writes.h). Suppose that this client's `SET k 1` fails, while another
 * client's `SET k 1` succeeds. The proxy may take the other client's write for this client's own,
 * and send no invalidation. But this client has got an error, and may still have the old value in
 * its cache. */
void tracking_on_failed_write(struct client_conn *c);
/* Switches tracking off, for example for RESET. */
void tracking_switch_off(struct client_conn *c);
/* Call it when the client disconnects. */
void tracking_end(struct client_conn *c);
/* True if the client cannot be handed over to a new proxy process. That process would know neither
 * the keys that the client has read, nor the client ids for REDIRECT. */
bool tracking_binds(const struct client_conn *c);

/* Call it when the worker has a new version of the configuration (a view), before trackers_adopt(),
 * and before the old version is freed. */
void tracking_adopt(struct worker *w);
/* Sends the invalidations that are due, and may close clients. If w->tracking is set, call it in
 * each loop iteration, before the clients' output is sent. */
void tracking_end_turn(struct worker *w);
/* Call it when the worker exits, after its last client has gone. */
void tracking_close(struct worker *w);

#endif

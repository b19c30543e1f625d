/* server_sums.h - the figures of `stats` that only the servers know, summed over a pool.
 *
 * A worker asks the servers when a client sends `stats`, and keeps the sums for two seconds.
 *
 * Threads:   the worker's own.
 * Ownership: the sums are pool_slot.sums.
 * Errors:    a server that is down or late is left out. Without any answer there are no figures,
 *            because a client would take 0 for the truth.
 */
#ifndef TWINRING_PROXY_MEMCACHED_SERVER_SUMS_H
#define TWINRING_PROXY_MEMCACHED_SERVER_SUMS_H

#include "proxy/session/client_state.h"

/* For any command: true if it is `stats`, and the servers are being asked. The client is then
 * looked at again. `entry` may be NULL. */
bool server_sums_must_wait(struct client_conn *c, const struct route *entry,
			   const struct command *cmd);
/* Append the STAT lines. */
void server_sums_put(const struct server_sums *sums, struct scratch *out);

#endif

/* server_sums.h - sums the figures of memcached's `stats` over the servers of a pool.
 *
 * When a client sends `stats`, the worker asks the servers, and keeps the sums for two seconds. The
 * sums are a JSON object that maps any name to an integer, so counters that a future memcached adds
 * are summed too.
 *
 * In the functions below, `entry` is the first route that the client's requests take. It leads to
 * one or more pools.
 *
 * Threads:   the worker's own.
 * Ownership: the sums of a pool are pool_slot.sums.
 * Errors:    a server that is down or answers too late is left out. If no server answers, the
 *            figures are omitted, because a client would take 0 for a real value.
 */
#ifndef TWINRING_PROXY_MEMCACHED_SERVER_SUMS_H
#define TWINRING_PROXY_MEMCACHED_SERVER_SUMS_H

#include "proxy/session/client_state.h"

/* Call it for any command. Returns true if the command is `stats` and must wait for the servers'
 * answers. The client resumes when they have answered. `entry` may be NULL. */
bool server_sums_must_wait(struct client_conn *c, const struct route *entry,
			   const struct command *cmd);
/* The sums of all pools behind `entry`. Returns a new reference. */
json_t *server_sums_of(const struct client_conn *c, const struct route *entry);
/* Adds the figures in `reply`, one server's reply to `stats`, to `sums`. */
void server_sums_add_reply(json_t *sums, struct slice reply);

#endif

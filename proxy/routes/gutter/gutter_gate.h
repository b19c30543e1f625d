/* gutter_gate.h - decides which requests go to the gutter, and records a pending delete for each
 * write that a server misses.
 *
 * While a server is unavailable, other servers of its pool stand in for it: they are its gutter.
 * They store its keys as gutter values, under separate names (gutter keys) and with a short TTL.
 * For each write that the unavailable server misses, the proxy records a pending delete. That
 * delete removes the key's stale value from the server when the server returns.
 *
 * A server counts as unavailable in three cases: some worker has marked it down; it has missed a
 * flush that has not been replayed yet; or a write that has timed out may still run there
 * (server/conn/late_writes.h). In these cases, client requests go straight to the gutter. If a
 * request's connection fails, the request goes to the gutter too, even if its server still counts
 * as available.
 *
 * The gutter does not handle:
 * - commands that it does not support (gutter_keys.h);
 * - keys that are moving to another server;
 * - keys of a server that other hosts still reach (process/unreached.h);
 * - requests that the proxy sends for its own purposes;
 * - requests whose route has its own fallback.
 *
 * A request that the gutter does not handle may still use a key that has a pending delete. That
 * delete must reach the key's server before the request does.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept here; spool/pending_deletes.h has the pending deletes.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_GATE_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_GATE_H

#include "proxy/server/base/gutter_hooks.h"

/* The callbacks through which the code for server connections calls this module. */
extern const struct gutter_hooks gutter_hooks;

#endif

/* gutter_gate.h - decides which requests go to the gutter, and records the writes that their server
 * misses as pending deletes.
 *
 * A server is unavailable while any worker has marked it down or has a late write to it
 * (server/conn/late_writes.h), or while it has missed a flush. Client requests then go straight to
 * the gutter. So does a request whose connection fails, even if its server is available.
 *
 * The gutter does not handle unsupported commands (gutter_keys.h), moving keys, the proxy's own
 * requests, or requests whose route has a fallback. If such a request uses a key with a pending
 * delete, it reaches the server only behind that delete.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept here; spool/pending_deletes.h has the pending deletes.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_GATE_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_GATE_H

#include "proxy/server/base/gutter_hooks.h"

extern const struct gutter_hooks gutter_hooks;

#endif

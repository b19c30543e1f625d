/* import_clock.h - keeps a key from expiring too late after it has moved to a new server. The key's
 * new server is called its owner.
 *
 * A key moves with its remaining TTL. The TTL is read at the old server, and reaches the owner some
 * time later. The owner must count the TTL from the moment of that read, or the key would live too
 * long. The servers' clocks may differ, so the proxy must know what the owner's clock showed at
 * that moment. The proxy asks the owner for its time, and estimates the owner's clock from the
 * answer (redis_clock.h).
 *
 * An import moves a key because a client's command needs it. A flow is the state of that command.
 * redis_flow.h has more.
 *
 * Threads:   the worker's own.
 * Ownership: the estimate is stored in the owner's `struct dest`.
 * Errors:    a failed request ends the import.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_CLOCK_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_CLOCK_H

#include "proxy/routes/moving/redis_flow.h"

/* Call it when an import has just read a value with a TTL. `turn` identifies that import and its
 * flow. If the owner's clock is known, this sets the flow's `read_ms` and returns true, and the
 * value may be sent to the owner. Otherwise this function asks the owner for the time, and returns
 * false. `read_again` is called after the answer, and must read the value again, because its TTL is
 * out of date by then. */
bool import_clock_stamp(struct import_turn *turn, void (*read_again)(struct redis_flow *f));

/* A batch of keys uses these two functions instead of import_clock_stamp(). If import_clock_read()
 * returns false, `on_asked` gets the owner's answer later, and must pass it to
 * import_clock_learn(). */
bool import_clock_read(struct redis_flow *f, flow_answer_fn on_asked);
void import_clock_learn(struct redis_flow *f, const struct answer *a);

#endif

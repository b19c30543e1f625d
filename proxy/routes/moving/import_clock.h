/* import_clock.h - finds out when a key's TTL was read, by the clock of the key's new owner. The
 * owner needs that to restore the right expiry: see redis_clock.h. redis_flow.h defines the terms.
 *
 * Threads:   the worker's own.
 * Ownership: the owner's `struct dest` has the clock.
 * Errors:    a failed request ends the import.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_CLOCK_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_CLOCK_H

#include "proxy/routes/moving/redis_flow.h"

/* Call it when `turn`, the leader of an import, has just read a value with a TTL. Returns true if
 * the value may go to the owner; the flow's `read_ms` is then set. Otherwise the owner is first
 * asked for its time, and then `read_again` is called. */
bool import_clock_stamp(struct import_turn *turn, void (*read_again)(struct redis_flow *f));

/* import_clock_stamp() in two steps, for a batch. `on_asked` must pass the owner's answer to
 * import_clock_learn(). */
bool import_clock_read(struct redis_flow *f, flow_answer_fn on_asked);
void import_clock_learn(struct redis_flow *f, const struct answer *a);

#endif

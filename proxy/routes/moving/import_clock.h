/* import_clock.h - tell the owner of a key when its TTL was read: see redis_clock.h.
 *
 * Threads:   the worker's own.
 * Ownership: the owner's `struct dest` has the clock.
 * Errors:    a failed request ends the import.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_IMPORT_CLOCK_H
#define TWINRING_PROXY_ROUTES_MOVING_IMPORT_CLOCK_H

#include "proxy/routes/moving/redis_flow.h"

/* `turn` leads an import, and has just read a value with a TTL. True: the value may go to the
 * owner, with the flow's `read_ms`. False: the owner is asked for its time, and then `read_again`
 * is called. */
bool import_clock_stamp(struct import_turn *turn, void (*read_again)(struct redis_flow *f));

/* import_clock_stamp() in two steps, for a batch: `on_asked` passes the owner's answer to the
 * second. */
bool import_clock_read(struct redis_flow *f, flow_answer_fn on_asked);
void import_clock_learn(struct redis_flow *f, const struct answer *a);

#endif

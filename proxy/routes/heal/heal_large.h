/* heal_large.h - mend large keys, one at a time and with pauses.
 *
 * A store answers nobody while it dumps a key. So other batches pass large keys by, and offer them
 * here. Meanwhile a silent store does not end the work at once.
 *
 * Threads:   the worker's own.
 * Ownership: healer.large.
 * Errors:    a key that is not mended keeps its notes, and the log names it.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_LARGE_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_LARGE_H

#include "proxy/routes/heal/healer.h"

void large_on_tick(struct healer *h);

#endif

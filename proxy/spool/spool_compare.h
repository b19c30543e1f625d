/* spool_compare.h - spares a write that came after a kept delete. Private to this folder.
 *
 * A server that holds a copy has missed a write. If it has the same item as the other copies by
 * now, a later write has reached it, and the item stays. Else it is deleted by its cas token, so
 * that a write which comes meanwhile stays too. In any doubt the key is deleted.
 *
 * A server that has run a write late has missed nothing. Its item is deleted only if it differs
 * from a copy that has missed nothing either.
 *
 * Threads:   the worker that sends the batch.
 * Ownership: the batch must live until `fn` is called.
 * Errors:    in the verdict.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_COMPARE_H
#define TWINRING_PROXY_SPOOL_SPOOL_COMPARE_H

#include "proxy/spool/spool_batch.h"

/* `fn` is called once, later. */
void spool_compare(struct batch_key *k, spool_verdict_fn *fn);

#endif

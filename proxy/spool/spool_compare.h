/* spool_compare.h - keeps a spooled delete from removing a newer write. Private to this folder.
 *
 * One replica has missed a write. If it now has the same item as the other replicas, a later write
 * has reached it, and the item stays. Otherwise the item is deleted by its cas token, so that a
 * concurrent write survives too. If the result is unclear, the key is deleted.
 *
 * A server that has run a write late has missed nothing. Its item is deleted only if it differs
 * from a replica that has missed nothing either.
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

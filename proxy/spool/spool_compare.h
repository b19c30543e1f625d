/* spool_compare.h - keeps a spooled delete from removing a newer write. Private to this folder.
 *
 * The spool has a delete for a key because one memcached replica has missed a write of it. If that
 * replica now has the same item as the other replicas, a later write has reached it, and the item
 * stays. Otherwise the item is deleted with its cas token, so that a concurrent write is not
 * deleted. If the comparison is inconclusive, the key is deleted.
 *
 * The spool also has deletes for writes that a server ran late (spool_keep_late()). That server has
 * missed nothing, so its item is deleted only if it differs from a replica that has missed nothing
 * either.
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

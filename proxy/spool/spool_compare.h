/* spool_compare.h - keeps a spooled delete from removing a newer write. Private to this folder.
 *
 * A route can write each key to several memcached pools, which are then called *replicas*. When a
 * replica misses a write, the proxy saves a delete of that key in the spool, a folder on disk.
 * Before that delete is sent, this module compares the item on that replica with the items on the
 * other replicas. If all are equal, a later write must have reached all replicas, so the item
 * stays. If the items differ, the item is deleted. That delete carries the item's cas token, so it
 * cannot remove the value of a concurrent write. If no comparison is possible, the key is also
 * deleted.
 *
 * The spool also gets a delete when a server has run a write late, perhaps after a newer write
 * (spool_keep_late()). That server has missed no write, so in this case the item stays if no
 * comparison is possible. The item is compared only with replicas that have missed no write either,
 * and is deleted if it differs from theirs.
 *
 * Threads:   the worker that sends the batch.
 * Ownership: the batch must live until `fn` is called.
 * Errors:    are reported to `fn` as a verdict.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_COMPARE_H
#define TWINRING_PROXY_SPOOL_SPOOL_COMPARE_H

#include "proxy/spool/spool_batch.h"

/* Compare the key `k`, and delete its item if necessary. `fn` is called once, later. */
void spool_compare(struct batch_key *k, spool_verdict_fn *fn);

#endif

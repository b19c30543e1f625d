/* slot_queue.h - keeps the order of one client's requests for one slot of a Redis Cluster.
 *
 * Most requests are *loose*: they go straight to the slot's owner, whose connection keeps their
 * order. A client gets a queue for a slot when that is not enough: a node turns a request away, a
 * connection fails, the slots change, or a request has several keys. The queue then has all of the
 * client's open requests for that slot, and sends a *try* in the place of each.
 *
 * Order:     all tries of a queue are at one node. A request that was turned away is sent again
 *            when no try is open. It goes alone, and later ones wait until a node has served it.
 *            While a slot moves, a node may refuse a request with several keys and run the next
 *            one; so a write waits until such a request is answered. A read that has passed an
 *            earlier request on its keys is sent again. If a write has passed one all the same,
 *            or may have, the earlier request fails.
 * Scripts:   a script can write, and then return the words of a redirection. So a node that was
 *            thought to serve gets an EXISTS of the script's keys first. If it answers that, the
 *            script has run, and its client gets the error.
 * Time:      a request that meets trouble waits for the pool's `timeout_ms`, and without one for
 *            5 s. That time begins anew whenever a node serves the queue.
 * Closing:   the writes of a client that has gone are still carried out.
 *
 * Threads:   the worker's own.
 * Ownership: the queue holds a request as a connection would (REQ_QUEUED). Its bytes are in `sent`.
 * Errors:    a request whose time is over gets its last error. A write that may have run gets its
 *            error at once, and is never sent again.
 */
#ifndef TWINRING_PROXY_SERVER_SLOT_QUEUE_H
#define TWINRING_PROXY_SERVER_SLOT_QUEUE_H

#include "proxy/server/conn.h"

/* `req` is on its way to `d`, a node of a Cluster. True: it is taken, and is answered later. */
bool slot_queues_take(struct dest *d, struct request *req);
/* The same for a request with one key whose slot is set, from the newest view to the slot's owner.
 * It is always taken. */
void slot_queues_send(struct dest *d, struct request *req);
/* True if the client of `req` has a queue for its slot. No cache and no replica may answer then. */
bool slot_queues_hold(const struct dest *d, struct request *req);
/* How long a request that has met trouble may wait. */
uint64_t slot_queues_patience_us(const struct server_pool *pool);

/* For an error that is no redirection: why `req` has not run, and may run later; or ERR_NONE. */
enum err slot_queues_refusal(const struct request *req, struct slice reply);
/* `d` has turned `req` away, which has just left the queue of its connection. Returns the request
 * that gets the reply; that may be `req`. */
struct request *slot_queues_on_redirection(struct dest *d, struct request *req);
/* A connection of `d` is about to fail its requests, or to take no more. */
void slot_queues_on_trouble(struct dest *d);

/* core.view is that of a newer snapshot than `old`, and no request has been sent by it yet. */
void slot_queues_adopt(struct core *core, const struct snapshot_view *old);
/* The worker ends: fail what waits. */
void slot_queues_close(struct core *core);

#endif

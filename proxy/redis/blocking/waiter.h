/* waiter.h - a waiter is a client that waits in a blocking command such as BLPOP. This module sends
 * pops for the waiters, and hands out the elements.
 *
 * A waiter has a place in the line of each of its keys. At most one pop is in flight for a waiter,
 * so the proxy never pops more elements than clients want. The pops of all waiters are sent
 * together at the end of the loop iteration, oldest waiter first.
 *
 * A new waiter takes from the first of its keys that has an element. Once all its keys have been
 * found empty, the waiter is *blocked*. A blocked waiter takes from the key that gets an element
 * first, as in Redis.
 *
 * A client may send a push and a pop of one key together, as when it returns a lock and asks for it
 * again. Redis gives that element to a client that waits already, but clients that wait in another
 * worker or proxy need a round trip to take it. So the new waiter *yields*: its first pop waits a
 * moment. It does so if the key has rivals, and otherwise once a second, to find out about them.
 *
 * Threads:   the worker's own.
 * Ownership: the client owns its waiter until the client is answered or disconnects. After that,
 *            the waiter lives on until its requests in flight have ended. If such a request returns
 *            an element, the element goes to another waiter, or is pushed back.
 * Errors:    a pop without an answer may have taken an element, so its client gets the error. Any
 *            other failure reaches a client only when the requests for all its keys have failed.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAITER_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAITER_H

#include "common/base/list.h"
#include "proxy/redis/blocking/wait_line.h"
#include "proxy/session/client_state.h"

struct waiter {
	struct client_conn *client; /* NULL once the client is answered or has disconnected */
	/* The client's request. It reserves this reply's position among the client's replies.
	 * Unlike other requests, it holds no reference to the configuration (the view), because the
	 * wait may be long. */
	struct request *req;
	struct wait_command *command;
	uint64_t until_us; /* when the wait times out; 0 if it has no timeout */
	/* The number of requests in flight. That is either one pop, or the XREVRANGE requests that
	 * resolve the id '$'. */
	uint32_t under_way;

	/* Private to waiter.c. */
	struct waiters *all;
	struct wait_sender sender;
	TAILQ_ENTRY(waiter) pending;
	struct io_timer timer;
	uint32_t refs;
	/* A value of the logical clock, wait_lines_tick(). A key counts as empty for this waiter
	 * only if it was found empty after this time. */
	uint64_t since;
	enum err id_delay; /* why the id '$' of a stream could not be resolved yet */
	/* The waiter is in the list that waiters_run() reviews. It leaves the list when it becomes
	 * blocked, or when a pop is sent for it. */
	bool is_pending;
	bool is_yielding;
	bool has_popped;
	bool is_blocked;
	/* All its keys have been found empty once. If a key is later created with the wrong type,
	 * for example by SET, the client keeps waiting instead of getting -WRONGTYPE. */
	bool has_waited;
	bool is_overdue;
	/* The client has closed its connection, and the waiter holds a reference to the client's
	 * record in core/departures.h. The waiter's pop may still be in a retry queue after the
	 * client has been freed. The queue then needs that record to know that it must drop the
	 * pop. */
	bool holds_departure;
	/* The waiter has timed out, but the servers of some of its keys could not be asked, as
	 * during a failover. The waiter sends one last pop for each such key. Unlike other pops,
	 * these may wait for a new primary. */
	bool is_at_last_try;
	bool disconnects;      /* waiter_disconnect() waits for the pop in flight */
	bool follows_requests; /* the client had earlier requests in flight when it began to wait */
	/* The key that one of these requests writes, until the first pop from it ends; or NULL. */
	const struct wait_place *pushed;
	uint32_t place_count; /* 0 until the waiter has joined its lines */
	struct wait_place places[];
};

/* Starts the client's wait. The proxy reads the client's next command only after this one is
 * answered. Takes ownership of `command`. */
void waiter_new(struct client_conn *c, const struct route *entry, const struct command *cmd,
		struct wait_command *command);
/* Answer the client. Frees the waiter, unless a request is in flight. */
void waiter_tell(struct waiter *x, const struct answer *a);
/* Like waiter_tell(), with nil. */
void waiter_give_up(struct waiter *x);
/* Ends the wait without an answer, and closes the client after its earlier replies. An element that
 * a pop in flight returns is put back. Stream entries cannot be put back, so an XREADGROUP in
 * flight ends first. If it returns entries, the client gets them, and stays connected. */
void waiter_disconnect(struct waiter *x);
/* Like waiter_tell(), but without an answer. */
void waiter_cancel(struct waiter *x);
/* Cancels the wait, and appends its command to `out`, with the remaining timeout. */
void waiter_take_back(struct waiter *x, struct scratch *out);
/* If the client's database is no longer where the wait began, and no request is in flight, the
 * command returns to the client's input. */
void waiter_follow_database(struct waiter *x);

/* Call it when the worker has a new version of the configuration (a view), before the old version
 * is freed. */
void waiters_adopt(struct worker *w);
/* Call it after the last client has left, and the last answer has arrived. */
void waiters_close(struct worker *w);

#endif

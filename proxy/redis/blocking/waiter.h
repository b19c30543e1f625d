/* waiter.h - a client that waits for an element, and the pops that are sent for it.
 *
 * A waiter is queued in the line of each of its keys (wait_line.h). At most one pop is in flight
 * for it, so no element is taken that nobody wants. Pops of many waiters leave together at the end
 * of the loop iteration, oldest waiter first.
 *
 * A new waiter takes from the first of its keys that has an element. When all have been found
 * empty it is *blocked*, and takes from the key that gets an element first, as in Redis.
 *
 * Threads:   the worker's own.
 * Ownership: the client has its waiter until it is answered or leaves. Requests in flight keep the
 *            waiter longer: an element that they bring goes to another waiter, or is put back.
 * Errors:    a pop without an answer may have taken an element, so its client gets the error. Any
 *            other failure reaches a client only when all its keys have failed.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAITER_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAITER_H

#include "common/base/list.h"
#include "proxy/redis/blocking/wait_line.h"
#include "proxy/session/client_state.h"

struct waiter {
	struct client_conn *client; /* NULL: it has been answered, or has left */
	struct request *req;	    /* its place among the client's replies; without a view */
	struct wait_command *command;
	uint64_t until_us;  /* 0: for ever */
	uint32_t under_way; /* requests: one pop, or those for the newest entries of streams */

	/* waiter.c's own */
	struct waiters *all;
	struct wait_sender sender;
	TAILQ_ENTRY(waiter) pending;
	struct io_timer timer;
	uint32_t refs;
	uint64_t since;	   /* only what was found after this moment counts for it */
	enum err id_delay; /* why the newest entry of a stream is not known yet */
	bool is_pending;   /* it is checked in each run, until it is blocked or has a pop */
	bool has_popped;
	bool is_blocked;
	/* All its keys have been empty, so a change of type is no longer an error. */
	bool has_waited;
	bool is_overdue;
	bool holds_departure;  /* of its client: core/departures.h */
	bool is_at_last_try;   /* it is overdue, and its pops wait for a primary */
	bool follows_requests; /* earlier requests of its client were in flight when it came */
	uint32_t place_count;  /* 0: it has not joined its lines yet */
	struct wait_place places[];
};

/* The client begins to wait, and is not read until it is answered. Takes `command`. */
void waiter_new(struct client_conn *c, const struct route *entry, const struct command *cmd,
		struct wait_command *command);
/* Answer the client. Frees the waiter, unless a request is in flight. */
void waiter_tell(struct waiter *x, const struct answer *a);
/* The same with nil. */
void waiter_give_up(struct waiter *x);
/* Like waiter_tell(), but without an answer. The caller drops `req`. */
void waiter_end(struct waiter *x);

/* The worker has a new view, and the old one still exists. */
void waiters_adopt(struct worker *w);
/* After the last client and the last answer. */
void waiters_close(struct worker *w);

#endif

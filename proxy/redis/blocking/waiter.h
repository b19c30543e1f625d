/* waiter.h - a waiter: a client that waits for an element, and the pops that are sent for it.
 *
 * A waiter is queued in the line of each of its keys (wait_line.h). At most one pop is in flight
 * for it, so no element is taken that nobody wants. The pops of all waiters are sent together at
 * the end of the loop iteration, oldest waiter first.
 *
 * A new waiter takes from the first of its keys that has an element. Once all its keys have been
 * found empty, it is *blocked*. It then takes from the key that gets an element first, as in Redis.
 *
 * Threads:   the worker's own.
 * Ownership: the client owns its waiter until it is answered or disconnects. Requests in flight
 *            keep the waiter alive longer. An element that they bring then goes to another waiter,
 *            or is put back.
 * Errors:    a pop without an answer may have taken an element, so its client gets the error. Any
 *            other failure reaches a client only when all its keys have failed.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAITER_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAITER_H

#include "common/base/list.h"
#include "proxy/redis/blocking/wait_line.h"
#include "proxy/session/client_state.h"

struct waiter {
	struct client_conn *client; /* NULL: the client has been answered, or has disconnected */
	struct request *req;	    /* holds the place among the client's replies; it has no view */
	struct wait_command *command;
	uint64_t until_us; /* 0: for ever */
	/* Requests in flight: one pop, or the reads of the streams' newest ids. */
	uint32_t under_way;

	/* Private to waiter.c. */
	struct waiters *all;
	struct wait_sender sender;
	TAILQ_ENTRY(waiter) pending;
	struct io_timer timer;
	uint32_t refs;
	/* A line's findings count for this waiter only if they are newer than this. */
	uint64_t since;
	enum err id_delay; /* why the newest entry of a stream is not known yet */
	/* It is in the list that waiters_run() checks, until it is blocked or has a pop. */
	bool is_pending;
	bool has_popped;
	bool is_blocked;
	/* All its keys have been empty, so a change of type is no longer an error. */
	bool has_waited;
	bool is_overdue;
	bool holds_departure;  /* it has a reference to its client's record: core/departures.h */
	bool is_at_last_try;   /* it has timed out, and its last pops wait for a primary */
	bool follows_requests; /* its client had earlier requests in flight when it began to wait */
	uint32_t place_count;  /* 0: it has not joined its lines yet */
	struct wait_place places[];
};

/* The client begins to wait, and is not read until it is answered. Takes ownership of `command`. */
void waiter_new(struct client_conn *c, const struct route *entry, const struct command *cmd,
		struct wait_command *command);
/* Answer the client. Frees the waiter, unless a request is in flight. */
void waiter_tell(struct waiter *x, const struct answer *a);
/* Like waiter_tell(), with nil. */
void waiter_give_up(struct waiter *x);
/* Like waiter_tell(), but without an answer. The caller drops `req`. */
void waiter_end(struct waiter *x);

/* Call it when the worker has a new view (snapshot), while the old one still exists. */
void waiters_adopt(struct worker *w);
/* Call it after the last client has left, and the last answer has arrived. */
void waiters_close(struct worker *w);

#endif

/* wait_line.h - the clients that wait for one key, and what the worker knows about that key.
 *
 * A line is for one list, one sorted set, one group of a stream, or one id of a stream. It decides
 * when a server has to be asked again; waiter.h sends the pops.
 *
 * A key may have elements from the moment when the server reports a change (tracker.h) until a
 * request that was sent later finds nothing. Then the line has the key tracked again, and is
 * *quiet*. A line that cannot be tracked is polled every 5 to 100 ms. Quiet lines are checked too,
 * slowly and in turn, as servers do not report every change.
 *
 * A *count* (LLEN, ZCARD) takes nothing. So it may go to many keys at once, and it tells how many
 * pops are worth sending.
 *
 * Moments are values of wait_lines_tick(). An answer has the moment when its request was sent.
 *
 * Threads:   the worker's own.
 * Ownership: lines are counted references. A line without any stays for a second or two, as the
 *            client that it has served will probably wait again.
 * Errors:    a failed request becomes the line's finding.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAIT_LINE_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAIT_LINE_H

#include "common/base/list.h"
#include "proxy/redis/blocking/wait_request.h"
#include "proxy/server/tracking/tracker.h"

/* Why a request has brought no element. */
enum line_finding {
	LINE_EMPTY,
	LINE_OTHER_TYPE,
	LINE_DELAYED, /* the key moves, or its primary changes: there will be an answer later */
	LINE_FAILED,
};

/* A client in a line. */
struct wait_place {
	TAILQ_ENTRY(wait_place) entry;
	struct wait_line *line;
	struct waiter *waiter;
	bool needs_own_pop; /* results found for other clients do not apply to this client */
};

struct wait_line {
	struct tracked_key key; /* must be first */
	struct wait_lines *all;
	TAILQ_HEAD(, wait_place) places; /* the oldest first */
	struct wait_sender sender;	 /* of counts: the client that has joined or popped last */

	uint64_t changed_at;	   /* the key may have got an element then */
	uint64_t filled_at;	   /* the first such moment after `checked_at` */
	uint64_t checked_at;	   /* the key gave no element then ... */
	enum line_finding finding; /* ... for this reason */
	enum err err;		   /* of LINE_DELAYED and LINE_FAILED ... */
	char *server;		   /* ... and the server's name, or NULL */
	bool has_new_failure;	   /* its clients must be checked, as after LINE_FAILED */
	bool is_large;		   /* it has elements, but is still being moved */
	bool last_pop_hit;
	bool is_polled;

	uint64_t backlog;      /* this many more pops will probably return an element */
	uint32_t pops, counts; /* requests in flight */

	/* wait_line.c's own */
	UT_hash_handle hh;
	TAILQ_ENTRY(wait_line) entry; /* in wait_lines.awaited or .unused, or in neither */
	TAILQ_ENTRY(wait_line) due;
	uint32_t refs;
	const struct wait_kind *kind; /* of its first client */
	struct dest *dest;	      /* has the key in the newest view; NULL: not known */
	const struct route *route;    /* of the listener, when `dest` was learnt */
	struct io_timer poll;
	uint32_t poll_us;
	uint64_t counted_at;
	uint64_t unused_since_us;
	bool is_due, can_count, needs_polls;
	bool was_woken, has_served; /* since the key was last tracked */
	char text[];		    /* its name in the table, and the key */
};

TAILQ_HEAD(line_queue, wait_line);

/* All lines of a worker. */
struct wait_lines {
	struct worker *worker;
	/* Called at the end of a loop iteration. It drains wait_lines_next_due(). */
	void (*run)(struct wait_lines *all);
	bool is_scheduled, is_running;
	uint64_t clock;
	struct wait_line *by_name;
	struct line_queue due, awaited, unused;
	uint32_t awaited_count, unused_count;
	struct io_timer check, sweep;
	uint64_t vain_until_us; /* the budget for needlessly tracked keys is used up until then */
	struct trackers trackers;
	struct scratch name;
};

void wait_lines_init(struct wait_lines *all, struct worker *w, void (*run)(struct wait_lines *all));
/* No line may have a reference any more. */
void wait_lines_fini(struct wait_lines *all);
/* The worker has a new view: the keys of a changed pool may be on other servers. */
void wait_lines_adopt(struct wait_lines *all);

static inline uint64_t wait_lines_tick(struct wait_lines *all)
{
	return ++all->clock;
}

/* Have all->run called at the end of this loop iteration; once more, if it is running. */
void wait_lines_schedule(struct wait_lines *all);
/* The next line with a new event, with a reference; or NULL. */
struct wait_line *wait_lines_next_due(struct wait_lines *all);

/* Put `place` at the end of the line for key `i` of the command. The place gets a reference, which
 * it keeps after wait_line_leave(). */
void wait_line_join(struct wait_lines *all, const struct wait_sender *by,
		    const struct wait_command *command, uint32_t i, struct wait_place *place);
void wait_line_leave(struct wait_place *place);
void wait_line_unref(struct wait_line *l);
void wait_line_mark_due(struct wait_line *l);

static inline bool wait_line_may_have(const struct wait_line *l)
{
	return l->changed_at > l->checked_at;
}

/* The key had no element, and the server will report its next change. */
bool wait_line_is_quiet(const struct wait_line *l);
/* For a line with clients whose key has no element: have the key tracked, or polled. */
void wait_line_rest(struct wait_line *l);
/* Send a count, unless one is in flight that was sent after `since`. False: the key cannot be
 * counted, and needs a pop. */
bool wait_line_count(struct wait_line *l, uint64_t since);

/* A pop that was sent at `sent_at` has brought an element. */
void wait_line_on_element(struct wait_line *l, uint64_t sent_at);
/* Does this answer say that there is no element now, and nothing else? -WRONGTYPE does not. */
bool wait_answer_is_nothing(const struct answer *a);
/* A request has brought no element. `req` may be NULL if the answer is an error. */
void wait_line_on_nothing(struct wait_line *l, uint64_t sent_at, const struct request *req,
			  const struct answer *a);

#endif

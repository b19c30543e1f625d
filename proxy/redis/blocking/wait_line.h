/* wait_line.h - the queue of clients that wait for one key in a blocking command, and what the
 * worker knows about that key. This module decides when the key's server must be asked again;
 * waiter.h sends the pops.
 *
 * A line is such a queue. Its clients all wait for the same thing: an element of one list or sorted
 * set, a stream entry for one consumer group, or a stream entry after one id.
 *
 * A pop is the nonblocking form of a client's command, such as LPOP for BLPOP. A count is an LLEN
 * or ZCARD, which tells how many pops are worth sending. A count removes nothing, so a client may
 * have counts in flight for many keys at once. A report is an invalidation message, which the
 * server sends when a tracked key changes (CLIENT TRACKING; tracker.h). A line is quiet if its key
 * had no element, and the server will report the next change. A line is due if it needs attention
 * at the end of the loop iteration, for example because a report or an answer has arrived.
 *
 * After a report, the line assumes that the key may have elements. It keeps that assumption until a
 * later pop or count finds nothing. Only requests sent after the report qualify. The line then asks
 * the server to track the key again, and becomes quiet. A key that cannot be tracked is polled
 * every 5 to 100 ms. Quiet lines are polled too, slowly and round-robin, because servers do not
 * report some changes, such as SWAPDB.
 *
 * Lines of several workers or proxies may wait for one key. They *race* for its element, and since
 * the server sends its reports in a fixed order, the same line would always win. So a line that has
 * won *yields* in the next races: it waits 1 to 2 ms before it pops. It yields for more races each
 * time that its rivals have used them all, and for fewer if it wins nevertheless. A pop that
 * follows its own client's push would beat every report: waiter.h says when it yields.
 *
 * The fields *_at are values of a logical clock, wait_lines_tick(). If an answer sets such a field,
 * the value is the time at which the request was sent, not the time at which the answer arrived.
 *
 * Threads:   the worker's own.
 * Ownership: lines are reference counted. A line without references stays for a second or two,
 *            because its last client will probably wait for the same key again.
 * Errors:    a failed request is recorded in the line's `finding`.
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_WAIT_LINE_H
#define TWINRING_PROXY_REDIS_BLOCKING_WAIT_LINE_H

#include "common/base/list.h"
#include "proxy/redis/blocking/wait_request.h"
#include "proxy/server/tracking/tracker.h"

/* Why a request has returned no element. */
enum line_finding {
	LINE_EMPTY,
	LINE_OTHER_TYPE,
	LINE_DELAYED, /* the key is moving or its primary is changing; a retry will work */
	LINE_FAILED,
};

/* A client in a line. */
struct wait_place {
	TAILQ_ENTRY(wait_place) entry;
	struct wait_line *line;
	struct waiter *waiter;
	/* The client needs a pop of its own: results for other clients do not apply to it. */
	bool needs_own_pop;
};

struct wait_line {
	struct tracked_key key; /* must be first */
	struct wait_lines *all;
	TAILQ_HEAD(, wait_place) places; /* the clients, oldest first */
	/* The last client that joined the line or sent a pop. Counts are sent on its behalf. */
	struct wait_sender sender;

	uint64_t changed_at;	   /* the last time at which the key may have got an element */
	uint64_t filled_at;	   /* when the key first changed after being found empty */
	uint64_t checked_at;	   /* when the key was last found without an element */
	enum line_finding finding; /* why that check found no element */
	enum err err;		   /* the error, for LINE_DELAYED and LINE_FAILED */
	char *server;		   /* the name of the server that failed, or NULL */
	bool has_new_failure; /* a request has failed, so the line's clients must be reviewed */
	/* The key is large, and a transition (a ring change) is still moving it to another server.
	 * The key has elements, but they cannot be popped until the move has finished. */
	bool is_large;
	bool last_pop_hit;
	bool is_polled;
	bool is_racing; /* a report has come, and no answer since */
	/* Above 0 if the key has rivals: they have lately taken what a waiter had pushed. */
	uint8_t rivalry;

	uint64_t backlog;      /* the estimated number of elements for which no pop has been sent */
	uint32_t pops, counts; /* the numbers of pops and counts in flight */

	/* Private to wait_line.c. */
	UT_hash_handle hh;
	TAILQ_ENTRY(wait_line) entry; /* in wait_lines.awaited or .unused, or in neither */
	TAILQ_ENTRY(wait_line) due;
	uint32_t refs;
	const struct wait_kind *kind; /* the kind of command with which the line was created */
	struct dest *dest; /* the key's server in the current configuration, or NULL if not known */
	const struct route *route; /* the listener's route at the time when `dest` was set */
	struct io_timer poll;
	uint32_t poll_us;
	uint64_t counted_at;
	uint64_t unused_since_us;
	bool is_due, can_count, needs_polls;
	bool is_yielding;
	uint16_t yield_count, yields_left; /* races after a win */
	uint8_t lone_wins;
	/* `was_woken` is set when a report comes, and `has_served` when a pop finds an element.
	 * Both are cleared whenever the server is asked to track the key. */
	bool was_woken, has_served;
	char text[]; /* the line's hash key in wait_lines.by_name, followed by the Redis key */
};

TAILQ_HEAD(line_queue, wait_line);

/* All lines of a worker. */
struct wait_lines {
	struct worker *worker;
	/* Called at the end of a loop iteration. It must handle all lines that
	 * wait_lines_next_due() returns. */
	void (*run)(struct wait_lines *all);
	bool is_scheduled, is_running;
	uint64_t clock;
	struct wait_line *by_name;
	struct line_queue due, awaited, unused;
	uint32_t awaited_count, unused_count;
	struct io_timer check, sweep;
	/* A rate limiter. A report is "in vain" if the line gets no element from the key
	 * afterwards. Whenever a line renews its tracking after such a report, `vain_until_us`
	 * moves forward by VAIN_STEP_US. While `vain_until_us` is more than VAIN_BURST_US in the
	 * future, such lines poll their keys instead of renewing. wait_line.c explains why. */
	uint64_t vain_until_us;
	struct trackers trackers;
	struct scratch name;
};

void wait_lines_init(struct wait_lines *all, struct worker *w, void (*run)(struct wait_lines *all));
/* Call it when no line has a reference any more. */
void wait_lines_fini(struct wait_lines *all);
/* Call it when the worker has a new configuration, in which keys may be on other servers. */
void wait_lines_adopt(struct wait_lines *all);

static inline uint64_t wait_lines_tick(struct wait_lines *all)
{
	return ++all->clock;
}

/* Schedules a call of all->run for the end of this loop iteration. If all->run is running now, it
 * will be called once more. */
void wait_lines_schedule(struct wait_lines *all);
/* Returns the next line that is due, or NULL. The caller gets a reference to the line. */
struct wait_line *wait_lines_next_due(struct wait_lines *all);

/* Append `place` to the line that belongs to the command's key number `i`. `place` gets a reference
 * to the line. wait_line_leave() does not release that reference; wait_line_unref() does. */
void wait_line_join(struct wait_lines *all, const struct wait_sender *by,
		    const struct wait_command *command, uint32_t i, struct wait_place *place);
void wait_line_leave(struct wait_place *place);
void wait_line_unref(struct wait_line *l);
void wait_line_mark_due(struct wait_line *l);

static inline bool wait_line_may_have(const struct wait_line *l)
{
	return l->changed_at > l->checked_at;
}

/* True while the line must not pop. It becomes due again afterwards. */
static inline bool wait_line_yields(struct wait_line *l)
{
	return l->is_yielding && io_timer_armed(&l->poll);
}

/* True if the key had no element, and the server will report its next change. */
bool wait_line_is_quiet(const struct wait_line *l);
/* Call it for a line that has clients, but whose key has no element. Starts tracking or polling the
 * key. */
void wait_line_rest(struct wait_line *l);
/* Makes sure that a count is in flight which was sent after the logical time `since`. Returns false
 * if the key cannot be counted, and needs a pop instead. */
bool wait_line_count(struct wait_line *l, uint64_t since);

/* Record the result of a pop that has followed its own client's push to the key. */
void wait_line_on_own_push(struct wait_line *l, bool has_won);
/* Record that a pop, sent at `sent_at`, has returned an element. */
void wait_line_on_element(struct wait_line *l, uint64_t sent_at);
/* True if the reply is nil or empty, if the request has failed, or if the server says to try again.
 * False for an element, and for other error replies such as -WRONGTYPE. */
bool wait_answer_is_nothing(const struct answer *a);
/* Record that a request, sent at `sent_at`, has returned no element. `req` may be NULL if the
 * answer is an error. */
void wait_line_on_nothing(struct wait_line *l, uint64_t sent_at, const struct request *req,
			  const struct answer *a);

#endif

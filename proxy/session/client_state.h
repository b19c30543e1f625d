/* client_state.h - what the proxy keeps for one client. worker/client.h reads and writes its
 * socket.
 *
 * Threads:   its worker's own.
 * Ownership: the worker's list. Closed clients are freed at the end of the turn.
 */
#ifndef TWINRING_PROXY_SESSION_CLIENT_STATE_H
#define TWINRING_PROXY_SESSION_CLIENT_STATE_H

#include "common/base/list.h"
#include "proxy/session/session.h"
#include "proxy/session/worker_state.h"

enum client_flag {
	CLIENT_DIRTY = 1,  /* in worker.output.dirty                                      */
	CLIENT_CORKED = 2, /* in worker.output.corked                                             */
	CLIENT_PAUSED = 4, /* not read from: it must wait                                  */
	CLIENT_CLOSING = 8,   /* no more requests; close when all is answered and sent        */
	CLIENT_LINGER = 16,   /* all sent, our side shut; waits for the client to close       */
	CLIENT_DEAD = 32,     /* closed; memory goes at the end of the turn                   */
	CLIENT_BLOCKED = 64,  /* its socket is full; waits to become writable */
	CLIENT_GRANTED = 128, /* may end its request although memory is short: worker.h   */
};

/* Why the next request has to wait, although it could leave: it would use another connection than
 * the one before. */
enum client_hold {
	HOLD_BLOCKED = 1,     /* until an element is there, or its time is over */
	HOLD_SUBSCRIBING = 2, /* until servers have confirmed; pubsub.h         */
	HOLD_GUARDED = 4,     /* until all requests before are answered         */
	HOLD_WALK = 8,	      /* until a command has asked its last server: KEYS, INFO, WAIT */
	HOLD_GUESSED = 16,    /* until it is told that its password is wrong      */
	HOLD_STOPPED = 32,    /* CLIENT PAUSE ALL: until it is over               */
	HOLD_WRITES = 64,     /* CLIENT PAUSE WRITE: the same, if it writes       */
	HOLD_STEPS = 128,     /* the same as GUARDED, for a route with several steps */
	HOLD_WAITING = HOLD_BLOCKED | HOLD_WALK | HOLD_GUESSED | HOLD_STOPPED,
};

/* A client that needs connections of its own: redis/transaction/own_lanes.h. */
enum lane_turn { LANE_TURN_NONE, LANE_TURN_AWAITED, LANE_TURN_NOW };

/* Of what a client has sent, so much can go with it to a new process: worker/handover.h. */
enum { MOVED_BYTES_MAX = 32768 };

struct client_conn {
	struct io_watch watch;
	struct worker *worker;
	union {
		LIST_ENTRY(client_conn) all;
		struct garbage garbage; /* CLIENT_DEAD */
	};
	struct client_conn *dirty_next; /* or the next in worker.output.corked */
	struct request *last;		/* the newest unanswered; last->client_next is the oldest */
	struct outq out;
	size_t held;	    /* bytes of replies that wait for their turn, and of their requests */
	struct buf *in;	    /* an incomplete request, or what came while paused */
	struct outq *ahead; /* PAUSED: what came behind it; or NULL: inbuf.h */
	struct session session;
	struct transaction *transaction; /* Redis: what was queued since MULTI; or NULL        */
	struct waiter *waiter; /* Redis: it waits for an element, and is not read on; or NULL */
	struct guard
	    *guard; /* Redis: it watches keys, or has done so until a moment ago; or NULL */
	struct subscriber *subscriber; /* Redis: it has subscribed to channels; or NULL: pubsub.h */
	struct long_read *long_read;   /* memcached: it is served in batches; or NULL */
	struct tracking_mode *tracking; /* Redis: or NULL; redis/tracking has the rest */
	/* pace.h: what was looked up for `known_user`, which may lag behind session.user. */
	const struct redis_user *known_user;
	struct user_slot *user_slot; /* or NULL */
	struct pace *pace;	     /* NULL: the user has no rate */
	uint32_t id;
	uint32_t since_s;   /* monotonic: when it connected                      */
	uint32_t skip;	    /* bytes of a refused request's body still to come    */
	uint32_t active_s;  /* monotonic: when it last sent or took bytes         */
	uint32_t in_flight; /* requests not answered yet                         */
	uint32_t cork_us;   /* CORKED: low bits of the time until when            */
	uint32_t no_wait_s; /* monotonic: until then, a blocking command closes it */
	uint32_t
	    fence_until_ms; /* low bits of the time until which it waits for a database; or 0 */
	uint16_t listener;  /* whose pool gets its requests; SELECT may change it */
	uint16_t home;	    /* the listener that it came by                       */
	uint8_t flags;	    /* enum client_flag */
	uint8_t reply_bits; /* we expect replies of up to 2^this bytes */
	union {
		struct {
			uint8_t holds;	  /* enum client_hold */
			bool meets_fence; /* redis/clients/database_fence.h */
		};
		uint16_t any_hold; /* each request tests both at once */
	};
	bool traced : 1;       /* some of its requests are: REQ_TRACED  */
	bool reads_much : 1;   /* it sends more than INBUF_HEAD at once: use full reads */
	bool is_monitor : 1;   /* it has sent MONITOR */
	bool gets_results : 1; /* of EXEC, one by one, until HOLD_STEPS ends */
	bool has_left : 1;     /* its stream has ended, and it has a record: core/departures.h */
	bool is_gone : 1;      /* it has closed both directions, so its replies are dropped */
	bool has_waited : 1;   /* it has sent a blocking command */
	uint8_t lane_turn : 2; /* enum lane_turn */
	uint8_t yielded_s;     /* low bits of the time when its pop last let others go first */
	uint32_t read_us;      /* low bits of the time when its input last arrived */
};

static inline uint32_t client_now_s(const struct client_conn *c)
{
	return (uint32_t)(core_now(&c->worker->core) / 1000000);
}

static inline struct pool_slot *client_pool_slot(const struct client_conn *c,
						 const struct server_pool *pool)
{
	return &pool->stats->slots[c->worker->core.index];
}

/* The entry of the listener that it came by, whose pool says who it is and what it may do,
 * whichever database it has selected. `entry`, if that listener leads nowhere. */
static inline const struct route *client_home(const struct client_conn *c,
					      const struct route *entry)
{
	const struct route *home = worker_entry(c->worker, c->home);
	return home ? home : entry;
}

/* How far the beginning of its next request was parsed. */
static inline struct parse_resume client_resume(const struct client_conn *c)
{
	struct parse_resume resume = { 0 };
	_Static_assert(sizeof(resume) <= sizeof(c->in->note), "a buf's note holds it");
	if (c->in) memcpy(&resume, c->in->note, sizeof(resume));
	return resume;
}

/* Of the keys in its database; empty: they are as on the servers. */
static inline struct slice client_prefix(const struct client_conn *c)
{
	return (struct slice){ c->session.prefix, c->session.prefix_bytes };
}

static inline void client_count(const struct client_conn *c, enum pool_metric m, uint64_t n)
{
	struct pool_slot *slot = c->worker->slots[c->listener];
	if (slot) metric_add(&slot->m[m], n);
}

static inline void client_count_request(const struct client_conn *c, const struct server_pool *pool,
					const struct op_info *info)
{
	struct pool_slot *slot = client_pool_slot(c, pool);
	metric_add(&slot->m[POOL_client_requests], 1);
	metric_add(&slot->commands[info->id], 1);
	if (info->access == OP_READ) metric_add(&slot->m[POOL_reads], 1);
	if (info->access == OP_WRITE) metric_add(&slot->m[POOL_writes], 1);
}

static inline void client_mark_dirty(struct client_conn *c)
{
	if (c->flags & (CLIENT_DIRTY | CLIENT_CORKED | CLIENT_DEAD)) return;
	c->flags |= CLIENT_DIRTY;
	c->dirty_next = NULL;
	*c->worker->output.dirty_tail = c;
	c->worker->output.dirty_tail = &c->dirty_next;
}

/* The next client to look at; or all once more, as a command of the last one has closed it. */
static inline struct client_conn *client_or_first(const struct worker *w, struct client_conn *next)
{
	return next && next->flags & CLIENT_DEAD ? LIST_FIRST(&w->clients) : next;
}

#endif

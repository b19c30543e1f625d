/* request.h - one request on its way through the proxy.
 *
 * Follow a GET. client_on_read() reads what the client sent; the codec finds one request in it and
 * describes it (struct command). request_start() makes a `struct request`, whose bottom frame is
 * the client, and hands it to the route tree of the client's listener. A route handle passes it
 * down with route_send(); one that wants to see the answer pushes a frame first. At the bottom
 * hash_send() asks the ring for the server, and dest_send() copies the request into the output of
 * the worker's connection to it. At the end of the turn conn_flush() sends everything queued for
 * that server in one writev. When the answer comes, conn_on_read() cuts it from the stream, the
 * codec checks that it fits, and request_reply() pops the frames in reverse, the client's last.
 * client_flush() sends the client its replies in the order in which it asked.
 *
 * Threads:   a request stays on one worker.
 * Ownership: it may have two holders: who waits for the answer (REQ_AWAITED), and the connection
 *            that will read the reply (REQ_QUEUED). Either may drop it first: a client that closes,
 *            or a timeout that is answered before the server replies. The last holder frees it.
 *            `key`, `head` and `body` lie in the client's input and are valid only until
 *            route_send() returns. What is needed longer is copied into the connection's output.
 * Errors:    are answers, too: request_fail() and request_fail_later().
 */
#ifndef TWINRING_PROXY_CORE_REQUEST_H
#define TWINRING_PROXY_CORE_REQUEST_H

#include "proxy/core/core.h"
#include "proxy/core/server_pool.h"
#include "proxy/stats/notable.h"
#include "proxy/stats/stats.h"

/* A server's reply, or an error, on its way back to the client. All pointers are valid only during
 * the call. */
struct answer {
	struct slice bytes; /* the server's reply, whole; empty when err or chain is set */
	struct outq *chain; /* the reply put together from several; may be taken; or NULL */
	struct buf *buf;    /* the bytes lie in it and may be kept by reference; or NULL */
	enum reply_kind kind;
	uint32_t hits;
	enum err err;	    /* the request failed in the proxy                       */
	enum err part_err;  /* with `chain`: one of its parts did                    */
	uint16_t tag;	    /* with OP_TAGS_TELL: of who answered; 0: not known      */
	bool was_down;	    /* the server was not asked, as it is marked down        */
	bool is_kept;	    /* a delete that no server got: spool.h                  */
	const char *server; /* ring name, or NULL                                    */
	/* With `err`: the request that the server may have run, or may still run; else NULL. It may
	 * be one that a flow has sent. While it has REQ_QUEUED its reply can come: see wants_late.
	 */
	struct request *in_doubt;
};

/* The answer in one piece. The caller has a reference to what it lies in, or NULL. */
struct buf *answer_join(struct core *core, struct answer *a);

/* Another server can do no better, or must not: keys are being moved, the request is wrong, or it
 * may have run. */
static inline bool err_is_final(enum err e)
{
	return e == ERR_CROSS_SLOT || e == ERR_MOVING || e == ERR_SLOT_MOVING || e == ERR_FENCED ||
	       e == ERR_STALE || e == ERR_OLD_RING || e == ERR_INVALID ||
	       e == ERR_REPLY_TOO_LARGE || err_is_unconfirmed(e);
}

/* Does a Redis client get -TRYAGAIN for this error or, with ERR_NONE, for this reply? That word
 * promises that no part of its request has run. */
static inline bool answer_says_try_again(enum err e, struct slice reply)
{
	if (e == ERR_NONE) return slice_begins(reply, SLICE("-TRYAGAIN "));
	return err_is_not_run(e) || e == ERR_MOVING || e == ERR_FENCED || e == ERR_STALE ||
	       e == ERR_OLD_RING;
}

/* Who wants to see the answer on its way back. `reply` either passes it on (request_reply) or does
 * something else with the request, but not both. */
struct frame {
	struct frame *next;
	void (*reply)(struct frame *f, struct request *req, const struct answer *a);
	void *owner;
};

enum request_flag {
	REQ_AWAITED = 1,  /* somebody waits for the answer                        */
	REQ_QUEUED = 2,	  /* in a connection's queue, or held: request_hold()     */
	REQ_DONE = 4,	  /* answered; waits for its turn in its client's order   */
	REQ_NOREPLY = 8,  /* the client wants no answer                           */
	REQ_EXPIRED = 16, /* timed out: answered, but the server still owes a reply */
	REQ_QUIET = 64,	  /* CMD_QUIET; with Redis, its connection ends before its reply */
	REQ_TAGGED = 32,  /* the answer gets the tag of the connection's process */
	REQ_TRACED = 128, /* writes what happens to it: request_trace()            */
};

/* Bytes of a short reply that waits in its request for its turn. At pipeline 16 on three servers
 * every other reply waits, and a buffer for each would cost more than all else that is done for it.
 */
enum { REQUEST_SHORT_REPLY = 79 };

/* The kinds of connections to a server: server/base/dest.h. */
enum lane_kind {
	LANE_SHARED,
	/* memcached: for requests that a server may need long for (op_info.slow). No other request
	 * waits behind them, and they get SLOW_REQUEST_MS instead of the pool's `timeout_ms`. */
	LANE_SLOW,
	LANE_OWN,  /* Redis: for one client at a time */
	LANE_LOOK, /* Redis: for healing's dumps, which must not count as a use of their keys */
	LANE_SITE, /* for a rack of another site: server/site_link.h */
};

enum { SLOW_REQUEST_MS = 600000 };

/* Which connection to its server a request takes. Aligned, so that one instruction copies it. */
struct lane_choice {
	uint8_t dialect; /* of the reply: 2 or 3 */
	uint8_t kind;	 /* enum lane_kind */
	/* `distribution: single`: the server's database, for LANE_SHARED. */
	uint16_t database;
	uint16_t own : 15; /* LANE_OWN: the number of the lane; LANE_SITE: of the write */
	/* It looks for an element on behalf of a blocking command. If it takes one that no replica
	 * confirms, the answer has the reply in `bytes` besides its `err`. */
	uint16_t is_poll : 1;
	bool expects_element; /* the poll will probably find one */
} __attribute__((aligned(8)));

static inline struct lane_choice lane_shared(uint8_t dialect)
{
	return (struct lane_choice){ .dialect = dialect, .kind = LANE_SHARED };
}

static inline struct lane_choice lane_look(uint8_t dialect)
{
	return (struct lane_choice){ .dialect = dialect, .kind = LANE_LOOK };
}

/* The lane of this kind for the dialect and the database of `via`. */
static inline struct lane_choice lane_like(struct lane_choice via, enum lane_kind kind)
{
	return (struct lane_choice){ .dialect = via.dialect,
				     .kind = (uint8_t)kind,
				     .database = via.database };
}

/* What a request does while its server with replicas is in trouble: retry/README.md. */
enum retry_mode {
	RETRY_MODE_WAIT,    /* it waits for a primary */
	RETRY_MODE_ONE_TRY, /* it fails if it has not run, because its sender can ask elsewhere */
	RETRY_MODE_NONE,    /* it also fails at once if its check fails, and is never undone */
};

/* What a command of several steps keeps with its request. This is the first field of the command's
 * own struct. It is freed with the request, also if the client has gone. */
struct request_state {
	void (*fini)(struct request_state *state); /* frees what it points to; or NULL */
};

/* Fields that a reply needs come first: with deep pipelines hundreds of requests are in flight, and
 * each cache line has to come from memory. A reply needs the first two, `out` and `short_reply`. */
struct request {
	struct request *client_next; /* in the order in which the client asked       */
	struct request *dest_next;   /* in the order in which the server will answer */
	struct frame *top;
	struct frame bottom;
	const struct op_info *info;
	const struct server_pool *pool; /* NULL: answered locally */

	struct snapshot_view *view; /* where dests are looked up; one reference; or NULL */
	uint64_t start_us;
	uint64_t deadline_us; /* 0: none */
	union {
		uint64_t queued_at; /* its first byte's place in what its connection sends */
		uint32_t said_hits; /* answer.hits; may be set after request_say_later() */
	};
	struct slice sent; /* what the server got (its head), when info->keep_sent */
	struct value_ends
	    *ends; /* of a part of a split request, filled in with the reply; or NULL */
	uint32_t key_count;
	uint8_t flags;
	uint8_t short_reply_n;
	/* After a timeout was answered, the reply is passed on as well. The frame that sets this
	 * becomes the request's bottom frame, and drops the request later. */
	bool wants_late : 1;
	uint8_t retry_mode : 2; /* enum retry_mode */
	bool keeps_dest : 1; /* it is a read that must not be sent to another copy of its server */
	bool is_sample : 1;  /* its answer names the server of its key: sample.h */
	bool has_script : 1; /* kept_script is set */

	bool prefers_primary : 1; /* a replica gets this read only if the primary fails */
	bool asks : 1;		  /* a node of a Cluster gets ASKING before it */

	bool outlives_client : 1;   /* request_outlives_client() */
	bool holds_departure : 1;   /* it has a reference to its client's record: departures.h */
	bool is_retry : 1;	    /* proxy/retry has made it, so no retry queue takes it */
	bool is_write_check : 1;    /* it always needs a check and a count: retry/write_check.h */
	bool met_close : 1;	    /* it was sent, and then its server closed the connection */
	bool met_silence : 1;	    /* it has failed after its server had fallen silent */
	bool skips_gutter : 1;	    /* it is for copies, or does a kept delete */
	bool stands_for_client : 1; /* a flow has sent it, and it is the client's command */
	bool waited_elsewhere : 1;  /* for longer than at the server that answers it */
	bool wants_placeholder : 1; /* CMD_VIVIFIES */
	bool is_group : 1; /* an MGET that is, or was, a group of moving keys: read_run.h */

	struct slice key, head, body;
	const struct command *cmd;   /* as long as `key`; NULL: a part of a split request */
	struct buf *in;		     /* head and body may lie in it; borrowed during route_send() */
	struct buf *sent_buf;	     /* holds `sent`; or NULL */
	struct request_state *state; /* or NULL */
	/* A route's frame with a copy of the request, to send it again; or NULL. It goes when the
	 * frame gets the answer, or when nobody waits for that any more. */
	struct buf *watch;
	struct multi *multi; /* a split request's parts, or NULL */
	const char *server;  /* deferred as failed: by whom, or NULL ... */
	enum err err : 16;   /* ... and why; ERR_NONE: it is answered with `head` */
	uint16_t slot;	     /* in a Redis Cluster: 1 + the slot of its keys; 0: it has none */
	uint32_t lane; /* the same for all of a client: chooses among connections to a server */
	/* No client waits for the answer, and the request keeps so much memory. 0: one waits. */
	uint32_t unheard_bytes;
	uint32_t waited_us;   /* before it was sent, if not in the turn in which it came */
	uint8_t prefix_bytes; /* its client sees the keys in the reply without them    */
	uint8_t said;	      /* deferred, with ERR_NONE: enum reply_kind              */
	bool was_down;	      /* answer.was_down, if it fails                          */
	bool is_extra;	      /* it goes to a failover child, or to a shadow           */
	struct lane_choice via;

	struct outq out; /* REQ_DONE: the reply, until its turn; or it is in `short_reply` */
	union {		 /* must be last: it is not zeroed */
		struct { /* until it is answered */
			char kept_key[NOTABLE_KEY_BYTES];	/* request_keep_key() */
			char kept_script[NOTABLE_SCRIPT_BYTES]; /* request_keep_script() */
		};
		char short_reply[REQUEST_SHORT_REPLY];
	};
};

static inline struct request *request_new(struct core *core, const struct op_info *info)
{
	struct request *req = freelist_get(&core->requests);
	zero_in_pieces(req, offsetof(struct request, short_reply));
	req->info = info;
	req->top = &req->bottom;
	req->flags = REQ_AWAITED;
	return req;
}

/* A request that the proxy makes itself. `bottom` gets the answer and drops the request. `head`
 * must stay valid until the request is sent. It takes a shared RESP2 lane unless `via` is set. */
struct request *request_new_own(struct core *core, const struct op_info *info, struct frame bottom,
				struct slice head);
/* A bottom frame for request_new_own() when the answer does not matter. */
struct frame request_unheeded(struct core *core);

/* Gives the request a zeroed struct of `size` bytes that begins with a struct request_state. */
void *request_new_state(struct request *req, size_t size, void (*fini)(struct request_state *));

/* Before route_send(): the request belongs to this pool, and keeps this view in use. */
static inline void request_enter_view(struct request *req, const struct server_pool *pool,
				      struct snapshot_view *view)
{
	req->pool = pool;
	req->view = view;
	view->refs++;
}

/* A request that is made on behalf of `parent`, in the view and the pool that are named. It keeps
 * the client's order, retry mode and trace. The caller sets its bytes and keys, and sends it. */
static inline __attribute__((always_inline)) struct request *
request_new_child_in(struct snapshot_view *view, const struct server_pool *pool,
		     const struct request *parent, const struct op_info *info, struct frame bottom)
{
	struct request *child = request_new(view->core, info);
	child->bottom = bottom;
	request_enter_view(child, pool, view);
	child->start_us = core_now(view->core);
	child->lane = parent->lane;
	child->via = parent->via;
	child->flags |= parent->flags & REQ_TRACED;
	child->is_extra = parent->is_extra;
	child->retry_mode = parent->retry_mode;
	child->outlives_client = parent->outlives_client;
	return child;
}

/* The same in the view and the pool of `parent`. */
static inline __attribute__((always_inline)) struct request *
request_new_child(const struct request *parent, const struct op_info *info, struct frame bottom)
{
	return request_new_child_in(parent->view, parent->pool, parent, info, bottom);
}

/* For the slow log: the answer to `child` may become that of `parent`. The child may have been sent
 * late, as after the silence of another server. */
static inline void request_take_waits(struct request *parent, const struct request *child,
				      uint64_t now_us)
{
	const uint64_t before_us =
	    child->start_us > parent->start_us ? child->start_us - parent->start_us : 0;
	parent->waited_us = child->waited_us + (uint32_t)before_us;
	parent->waited_elsewhere = child->waited_elsewhere || before_us > now_us - child->start_us;
}

static inline void request_set_slot(struct request *req, uint32_t slot)
{
	req->slot = (uint16_t)(slot + 1);
}

/* For request_keep_key(): keys shorter than 16 bytes, or longer than 32. */
void request_keep_other_key(struct request *req);

/* Keep the beginning of the key, in case that the request turns out to be slow. Not needed with
 * info->keep_sent: the key is in `sent`. */
static inline void request_keep_key(struct request *req)
{
	size_t n = req->key.n;
	if (n - 16 > 16) {
		request_keep_other_key(req);
		return;
	}
	memcpy(req->kept_key, req->key.p, 16);
	memcpy(req->kept_key + n - 16, req->key.p + n - 16, 16);
}

/* Keep `head` and `body` in one piece in `sent`. That piece is the request's `head` from now on. */
void request_keep_bytes(struct core *core, struct request *req);

/* True if the request is carried out even if its client has left. Nobody would send it again: it
 * wants no reply, is a delete in a cache, or is the proxy's own. */
bool request_outlives_client(const struct request *req);

/* The awaiting side lets go. */
void request_drop(struct core *core, struct request *req);
/* The connection lets go. */
void request_unqueue(struct core *core, struct request *req);

/* A module keeps the request as a connection would, so it stays if its client goes. */
static inline void request_hold(struct request *req)
{
	req->flags |= REQ_QUEUED;
}

/* Ends request_hold(). True: the caller must answer the request, or send it on. False: nobody waits
 * for it any more, and it is freed. */
static inline bool request_release(struct core *core, struct request *req)
{
	if (!(req->flags & REQ_AWAITED)) {
		request_unqueue(core, req);
		return false;
	}
	req->flags &= (uint8_t)~REQ_QUEUED;
	return true;
}

/* Ends request_hold() for a request that is sent on even if nobody waits for it. */
static inline void request_release_to_send(struct request *req)
{
	req->flags &= (uint8_t)~REQ_QUEUED;
}

/* A watched request has timed out, and may be sent again. Returns a new request that takes its
 * place in the connection's queue, where the late reply is read. */
struct request *request_stand_in(struct core *core, struct request *req);

/* The request is answered and needs no server any more. */
void request_leave_view(struct request *req);

/* Pass the answer to the topmost frame. */
static inline void request_reply(struct request *req, const struct answer *a)
{
	struct frame *f = req->top;
	req->top = f->next;
	f->reply(f, req, a);
}

/* Answer with an error at the end of this turn, never inline: the caller may still be on its way
 * down. `server` is a ring name of the request's snapshot, or NULL. */
void request_fail_later(struct core *core, struct request *req, enum err e, const char *server);
/* The same with this reply, which no server has given. */
void request_say_later(struct core *core, struct request *req, enum reply_kind kind,
		       struct slice text);
/* Fail at once, from the way back. */
void request_fail(struct request *req, enum err e, const char *server);
/* The same for a request that the server may have run, or may still run: answer.in_doubt. */
void request_fail_in_doubt(struct request *req, enum err e, const char *server);

/* For the worker: before the first request, and after the last. */
void requests_init(struct core *core);
void requests_fini(struct core *core);
/* At the end of the turn: answer those that request_fail_later() was called for. */
void requests_tell_deferred(struct core *core);

/* Write a line of a trace (trace.h), whatever the verbosity. `req` is only printed; NULL: one that
 * was answered. */
void trace_line(const struct request *req, const char *function, const char *format, ...)
    __attribute__((cold, format(printf, 3, 4)));

#define request_trace(req, function, ...)                                                  \
	do {                                                                               \
		if ((req)->flags & REQ_TRACED) trace_line((req), (function), __VA_ARGS__); \
	} while (0)

#endif

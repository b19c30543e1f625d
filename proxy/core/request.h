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

#include <jansson.h>

#include "common/model/pool/label.h"
#include "common/model/pool/topology.h"
#include "common/net/net.h"
#include "proxy/core/core.h"
#include "proxy/stats/notable.h"
#include "proxy/stats/stats.h"

struct dest;
struct route;
struct server_pool;
struct snapshot;

/* A snapshot as one worker sees it: with the worker's destinations. The worker holds a reference to
 * the newest, and each request to the one that it is routed by. When the last reference is gone, no
 * request that was routed by that snapshot is in flight here any more. */
struct snapshot_view {
	struct snapshot *snapshot;
	const struct server_pool *pools; /* [pool_count], the snapshot's */
	uint32_t pool_count;
	struct dest **dests; /* [dest_count]; server i of a pool is dests[dest_base + i] */
	uint32_t dest_count;
	uint32_t refs;
	void (*on_unused)(struct snapshot_view *v);
	struct core *core;
};

static inline void view_unref(struct snapshot_view *v)
{
	if (--v->refs == 0) v->on_unused(v);
}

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

/* Another server can do no better, or must not: keys are being moved, or the request is wrong. */
static inline bool err_is_final(enum err e)
{
	return e == ERR_CROSS_SLOT || e == ERR_MOVING || e == ERR_FENCED || e == ERR_STALE ||
	       e == ERR_OLD_RING || e == ERR_INVALID || e == ERR_REPLY_TOO_LARGE;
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
	REQ_QUEUED = 2,	  /* in a connection's queue                              */
	REQ_DONE = 4,	  /* answered; waits for its turn in its client's order   */
	REQ_NOREPLY = 8,  /* the client wants no answer                           */
	REQ_EXPIRED = 16, /* timed out: answered, but the server still owes a reply */
	REQ_QUIET = 64,	  /* CMD_QUIET */
	REQ_TAGGED = 32,  /* the answer gets the tag of the connection's process */
	REQ_TRACED = 128, /* writes what happens to it: request_trace()            */
};

/* Bytes of a short reply that waits in its request for its turn. At pipeline 16 on three servers
 * every other reply waits, and a buffer for each would cost more than all else that is done for it.
 */
enum { REQUEST_SHORT_REPLY = 79 };

/* For `resp`, memcached: requests that a server may need long for (op_info.slow) have the last lane
 * for themselves. Nobody else waits behind them, and they get SLOW_REQUEST_MS instead of the pool's
 * `timeout_ms`. */
enum { DEST_SLOW = 1, SLOW_REQUEST_MS = 600000 };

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
	uint64_t queued_at;   /* its first byte's place in what its connection sends */
	struct slice sent;    /* what the server got (its head), when info->keep_sent */
	struct value_ends
	    *ends; /* of a part of a split request, filled in with the reply; or NULL */
	uint32_t key_count;
	uint8_t flags;
	uint8_t resp; /* dialect of the reply: 2 or 3; or dest_own_resp(), or DEST_SLOW */
	uint8_t short_reply_n;
	/* After a timeout was answered, the reply is passed on as well. The frame that sets this
	 * becomes the request's bottom frame, and drops the request later. */
	bool wants_late;

	struct slice key, head, body;
	const struct command *cmd; /* as long as `key`; NULL: a part of a split request */
	struct buf *in;		   /* head and body may lie in it; borrowed during route_send() */
	struct buf *sent_buf;
	/* A route's frame with a copy of the request, to send it again; or NULL. It goes when the
	 * frame gets the answer, or when nobody waits for that any more. */
	struct buf *watch;
	struct multi *multi; /* a split request's parts, or NULL */
	const char *server;  /* deferred as failed: by whom, or NULL ... */
	enum err err;	     /* ... and why; ERR_NONE: it is answered with `head` */
	uint32_t lane; /* the same for all of a client: chooses among connections to a server */
	/* No client waits for the answer, and the request keeps so much memory. 0: one waits. */
	uint32_t unheard_bytes;
	uint32_t waited_us;   /* before it was sent, if not in the turn in which it came */
	uint8_t prefix_bytes; /* its client sees the keys in the reply without them    */
	uint8_t said;	      /* deferred, with ERR_NONE: enum reply_kind              */
	bool was_down;	      /* answer.was_down, if it fails                          */
	bool is_extra;	      /* it goes to a failover child, or to a shadow           */

	struct outq out; /* REQ_DONE: the reply, until its turn; or it is in `short_reply` */
	union {		 /* must be last: it is not zeroed */
		char kept_key[NOTABLE_KEY_BYTES]; /* until it is answered: request_keep_key() */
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

/* The awaiting side lets go. */
void request_drop(struct core *core, struct request *req);
/* The connection lets go. */
void request_unqueue(struct core *core, struct request *req);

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

/* --- following one request ----------------------------------------------------------------- */

/* With REQ_TRACED each function of CONTRIBUTING.md's "Follow a GET" writes a line about the request
 * to the log. So do all requests at verbosity 8 and above, and those that a trace asks for, at any
 * verbosity. */

/* Shared by all workers; the last one frees it. */
struct trace {
	char client[NET_NAME_MAX]; /* "10.0.0.1:5000", or without the port; "": all */
	char *key;		   /* NULL: all */
	size_t key_bytes;
	uint64_t until_us; /* clock_now_us() */
	uint32_t left;	   /* atomic: so many requests more */
	uint32_t refs;	   /* atomic: one per worker */
};

/* Trace these from now on, instead of those before. Takes one reference; NULL: none. */
void trace_set(struct core *core, struct trace *t);
/* The client `id` at this address has sent `req`. If it is to be traced, it
 * gets REQ_TRACED and the lines of all functions up to here. */
bool trace_begin(struct core *core, struct request *req, uint32_t id, const char *client);
/* Write a line, whatever the verbosity. `req` is only printed; NULL: one that was answered. */
void trace_line(const struct request *req, const char *function, const char *format, ...)
    __attribute__((cold, format(printf, 3, 4)));

#define request_trace(req, function, ...)                                                  \
	do {                                                                               \
		if ((req)->flags & REQ_TRACED) trace_line((req), (function), __VA_ARGS__); \
	} while (0)

/* --- slow requests and hot keys: notable.h ------------------------------------------------- */

/* The request was slow, and this is its answer. `name`: as the client calls itself; or NULL. */
void request_note_slow(struct core *core, const struct request *req, const struct answer *a,
		       const struct net_addr *client, const char *name);

/* While core.inspects: take the keys of this request as a sample, if one is due. */
void request_sample(struct core *core, const struct request *req);
/* Count the keys of all samples. Once a second, and before their pools may go. */
void samples_hand_over(struct core *core);

/* --- one pool as a snapshot holds it ------------------------------------------------------- */

/* Its servers, its ring, its codec, its counters.
 *
 * Ownership: part of a snapshot, built by main, immutable, read by every worker until the snapshot
 * dies. `spec` points into the snapshot's topology. */

struct pool_server {
	const struct server_spec *spec;
	struct net_addr addr; /* len 0: the name does not resolve (yet)                       */
	uint64_t id;	      /* same id: same address and credentials; never reused          */
	struct stats_server *stats;
};

struct server_pool {
	struct snapshot *snapshot; /* that it is part of */
	const struct pool_spec *spec;
	const struct codec *codec;
	struct codec_limits limits;
	struct ring *ring;
	struct tls_context *tls;     /* to the servers; NULL: none                   */
	struct pool_server *servers; /* [spec->server_count]                         */
	uint32_t dest_base;	     /* server i is destination dest_base + i        */
	uint32_t lanes;		     /* connections a worker may hold to each server */
	struct stats_pool *stats;
	struct route *root; /* where its requests enter; NULL: of a pool that is still to come */
	const struct server_pool *next; /* as it is to become; NULL: stable                      */
	bool in_transition;		/* it, or the pool that it is the next of, is          */
	/* With limits.as_mcrouter: --disable-miss-on-arith-errors, --group-remote-errors */
	bool arithmetic_errors_stay, groups_errors;
	/* Redis, when there may be an agent: read the label of each server that we connect to */
	bool checks_labels;
	bool is_labelled;    /* a store whose servers have all been given their label */
	bool needs_labels;   /* the topology may be too old to serve by without one  */
	bool asks_first;     /* nobody is served yet: one worker asks all servers now */
	const char *cluster; /* the topology's lineage; "" when it comes from a file */
	const struct pool_spec *label_spec; /* whose epoch counts: the pool, also for its `next` */
	char ring_label[LABEL_RING_CHARS + 1]; /* label_ring() of `ring` without ejections */
	const struct route *failover; /* takes the keys of ejected servers; NULL: none does */
};

/* Keep the pool's snapshot without a view: a destination may outlive the newest view that names it,
 * as long as a request of an older view uses it. Any thread. */
void server_pool_hold(const struct server_pool *p);
void server_pool_release(const struct server_pool *p);

/* Where requests of the pool of this name enter, or NULL. */
const struct route *view_pool_root(const struct snapshot_view *v, const char *pool);

/* --- route handles ------------------------------------------------------------------------- */

/* The nodes of the tree that decides where a request goes.
 *
 * Trees are built by main from a topology, never change, and die with their snapshot; every worker
 * reads them. A handle sends a request down with route_send(). To see the answer it pushes a frame
 * on the request first; a plain pool pushes nothing and costs nothing. */

struct route_ops {
	const char *name; /* as in configurations: "PoolRoute" */

	/* Send the request on its way. Exactly one answer comes, later. */
	void (*send)(const struct route *r, struct request *req);

	/* The handle at which requests for `key` may be gathered into one: keys for which this
	 * returns the same handle can travel in one request to it. A handle that treats each
	 * key on its own returns itself. */
	const struct route *(*locate)(const struct route *r, struct slice key, uint64_t *rng);

	/* locate() for each key of `cmd`, in their order. NULL: they are located one by one. */
	void (*locate_keys)(const struct route *r, const struct command *cmd,
			    const struct snapshot_view *view, const struct route **out);

	/* A request with several keys, or for every server: true when the handle has taken it, and
	 * exactly one answer comes, later. NULL: it takes none, and keys are located one by one. */
	bool (*send_keys)(const struct route *r, struct request *req, const struct command *cmd);

	/* Call fn for each server handle below whose server is not ejected. */
	void (*each)(const struct route *r, void (*fn)(const struct route *leaf, void *ctx),
		     void *ctx);

	/* Call fn for each pool below. NULL: the handle stands for its own pool alone. */
	void (*each_pool)(const struct route *r,
			  void (*fn)(const struct server_pool *pool, void *ctx), void *ctx);

	/* What it would do with `key`, as JSON for people; NULL key: what it is. New reference. */
	json_t *(*describe)(const struct route *r, const struct slice *key);

	void (*free)(struct route *r);
};

struct route {
	const struct route_ops *type;
	const struct server_pool *pool; /* whose codec and limits apply; never NULL */
	uint32_t leaf;			/* destination number of a server handle    */
	bool per_key; /* a request that can be split goes to it key by key          */
};

static inline void route_send(const struct route *r, struct request *req)
{
	r->type->send(r, req);
}

static inline const struct route *route_locate(const struct route *r, struct slice key,
					       uint64_t *rng)
{
	return r->type->locate(r, key, rng);
}

static inline void route_free(struct route *r)
{
	if (r) r->type->free(r);
}

#endif

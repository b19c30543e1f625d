/* flow.h - one client request that takes several requests to servers, one after the other.
 *
 * A flow holds the client's request (the parent), and keeps a copy of its key and bytes. It sends
 * requests of its own with flow_call(). In the end it answers the parent with flow_answer() or
 * flow_fail(), which also end the flow. dual_mc.c and dual_redis.c say what a flow does.
 *
 * Order:     a client's flows form chains, and only the head of a chain has its turn. For Redis
 *            a client has one chain, whatever the keys are; for memcached it has one for each key.
 *            A flow behind the head may begin *early*, with work that no client can see. So the
 *            keys of a pipeline move side by side, and its commands run in order. Flows start at
 *            the end of the turn that made them or set them free. A newer snapshot may route a key
 *            straight to a server, past its flows. So a client is not read while it has flows of
 *            an earlier snapshot.
 * Parking:   a flow that may do nothing yet is parked. When the worker takes over a newer
 *            snapshot, the requests of parked flows, and of those that wait behind them, are
 *            routed again. A route above may keep such a request's old snapshot in use, which
 *            delays the transition. That client's flows are then parked for a short time only.
 * Time:      FLOW_MAX_US after its start, a flow sends only while the proxy has its lease, and only
 *            until the pool's timeout is over. So it sends nothing later than FLOW_MAX_US after
 *            the end of the lease. A coordinator counts on that when it goes on without a host.
 * Closing:   when a client's stream ends, its parked flows fail, and so do all its later writes:
 *            core/departures.h. Requests that outlive their client go on, and so do those of a
 *            client that has left at once, except pops.
 *
 * Threads:   the worker's own.
 * Ownership: a flow frees itself when it ends.
 * Errors:    the parent is answered with them.
 */
#ifndef TWINRING_PROXY_FLOW_H
#define TWINRING_PROXY_FLOW_H

#include "common/base/list.h"
#include "proxy/server/destination.h"
#include "proxy/core/route.h"

enum { FLOW_MAX_US = 5000000 };

struct flow;

struct flow_type {
	size_t size; /* of the protocol's struct, which begins with a struct flow */
	/* Its turn has come, or it begins early: call, park, answer or fail. */
	void (*start)(struct flow *f);
	/* It was parked for as long as it may be: call, answer or fail. */
	void (*on_unpark)(struct flow *f);
	/* Let go of what it kept; NULL: nothing. */
	void (*fini)(struct flow *f);
};

typedef void (*flow_answer_fn)(struct flow *f, const struct answer *a);

struct flow {
	const struct flow_type *type;
	struct core *core;
	struct request *parent;
	const struct server_pool *pool; /* of the route that made it */
	struct dest *owner, *source;	/* borrowed from the parent's view */

	/* Of the parent, good as long as the flow. A large body is kept by reference. */
	struct slice key, head, body;
	struct buf *in;	   /* `body` lies in it, or NULL */
	bool is_early;	   /* it is at work before its turn, and may not park or sleep */
	bool routes_again; /* when it has its turn, its chain is routed again, as by a new snapshot
			    */

	/* flow.c's own */
	struct buf *memory;
	uint64_t made_us;
	uint64_t started_us;	/* 0: not yet                                */
	uint64_t until_us;	/* parked until then                         */
	uint64_t server_us;	/* its calls have taken so long              */
	uint64_t unheard_bytes; /* 0, or what it counts for `unheard_max` */
	uint64_t hash;		/* of its chain                              */
	uint32_t generation;	/* core.flows.generation when it was made     */
	flow_answer_fn on_answer;
	void (*after_others)(struct flow *f);
	struct flow *ready_next;
	struct flow *behind, *last; /* waiting for it, in order; the last of them: head only */
	struct flow *before;
	LIST_ENTRY(flow) bucket;
	TAILQ_ENTRY(flow) parked;
	bool is_parked, in_table;
	bool sleeps;	      /* it is parked by flow_sleep() */
	bool awaits_early;    /* head: it starts again when an early one stops */
	bool is_in_step;      /* no other part of its client's request is early any more */
	uint32_t early_count; /* head: of its chain */
};

/* A flow for `req`, which came to a route of `pool`; it starts later in this turn. All that the
 * type's struct has beyond struct flow is zero until then. */
struct flow *flow_new(const struct flow_type *type, const struct server_pool *pool,
		      struct dest *owner, struct dest *source, struct request *req);
/* The chain that `req` belongs to has a flow, which `req` must not overtake. */
bool flow_is_ahead(struct core *core, const struct request *req);
/* The last flow of that chain, or NULL. */
struct flow *flow_last_ahead(struct core *core, const struct request *req);
/* As flow_is_ahead(), for any request of a Redis client. */
bool flow_holds_client(struct core *core, uint32_t lane);

/* Right after flow_new(): start it in this turn, also if it is not the head of its chain. */
void flow_begin_early(struct flow *f);
/* For one behind the head that waits: it counts as early, because the head works for it. */
void flow_enlist(struct flow *f);
/* The head of its chain, which may be `f` itself. */
struct flow *flow_head(const struct flow *f);
/* Are both parts of one request that was split? */
bool flow_is_sibling(const struct flow *a, const struct flow *b);
bool flow_is_sibling_of_head(const struct flow *f);
/* May it send its client's command? The parts of a split request go together, as they do at rest:
 * none has its turn while another is early. */
bool flow_has_turn(struct flow *f);
/* For one that is early, or has not its turn: do nothing, and start again later. */
void flow_await_turn(struct flow *f);

/* Has this client flows that an earlier snapshot made? For core.flows.older_count > 0. */
bool flow_is_of_older(const struct core *core, uint32_t lane);

/* Send a request to `d`; what comes of it, an error too, is told to `fn`, later. One at a time.
 * head and body are copied or referenced before the call returns; `in` is where they lie when that
 * is a buf, else NULL. An answer is good only during the call: buf_hold() what must last. */
void flow_call(struct flow *f, struct dest *d, const struct op_info *info, struct slice head,
	       struct slice body, struct buf *in, flow_answer_fn fn);
/* The same for a request to the primary, of which several may be under way. `bottom` gets the
 * answer, and drops the request. */
void flow_ask(struct flow *f, struct dest *d, const struct op_info *info, struct slice head,
	      struct frame bottom);
/* Servers have worked so long for the flow, in calls other than flow_call(). */
void flow_add_server_time(struct flow *f, uint64_t us);
/* What was called last will be executed before whatever is sent after it: let those behind start
 * before it is answered. Nothing more may be called. Also for one behind the head that is not
 * early, if the head sends its command for it. */
void flow_pass(struct flow *f);
/* Call `fn` when the other flows that start in this turn have started; at once if none is starting.
 */
void flow_after_others(struct flow *f, void (*fn)(struct flow *f));
/* Do nothing until the snapshot changes, or until `ms` after flow_new(): in a pipeline the times
 * do not add up. A write that no client waits for stays parked for longer. */
void flow_park(struct flow *f, uint32_t ms);
/* May it go on waiting, if it may wait for `max_us` after flow_new()? The time starts anew after a
 * server has stalled, but ends with the pool's timeout. */
bool flow_may_wait(const struct flow *f, uint64_t max_us);
/* Start again after `ms`, or be routed again by a newer snapshot. FLOW_MAX_US begins anew. */
void flow_sleep(struct flow *f, uint32_t ms);

/* Answer the client, if it is still there, and end. */
void flow_answer(struct flow *f, const struct answer *a);
/* The same with these bytes. */
void flow_say(struct flow *f, enum reply_kind kind, struct slice text);
/* The same with an error; `server` is a ring name of the parent's snapshot, or NULL. */
void flow_fail(struct flow *f, enum err e, const char *server);

/* --- for the worker ------------------------------------------------------------------------ */

/* Start the flows whose turn has come: core.flows.ready. */
void flows_run(struct core *core);
/* core.view is that of a newer snapshot now. */
void flows_adopt(struct core *core);
/* A client's stream has ended. */
void flows_on_departure(struct core *core);
/* Fail all that are parked, and from here on whatever a flow tries. */
void flows_close(struct core *core);
void flows_free(struct core *core);
/* How many there are. */
uint32_t flows_live(const struct core *core);

#endif

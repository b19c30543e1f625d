/* core.h - what all parts of one worker share: event loop, clock, memory, and lists of work to do.
 *
 * A worker is one thread. What its clients, requests, connections and routes need of each other at
 * run time is here, so that none of them has to know the worker itself (worker.h), which owns this.
 * The lists belong to the module that is named beside them.
 *
 * Threads:   the worker's own, but for what is marked as atomic.
 * Ownership: part of struct worker.
 * Errors:    none but those of core_init(); without memory the process aborts.
 */
#ifndef TWINRING_PROXY_CORE_CORE_H
#define TWINRING_PROXY_CORE_CORE_H

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/net/mailbox.h"
#include "common/proto/codec.h"
#include "proxy/stats/stats.h"

struct conn;
struct delay;
struct flow;
struct flows;
struct key_imports;
struct tree_legs;
struct multi_scratch;
struct request;
struct samples;
struct scripts;
struct snapshot_view;
struct spool;
struct trace;
struct turns;

/* What workers tell the main thread. */
enum main_mail {
	MAIN_ADOPTED,	    /* worker.adopted_serial has changed                       */
	MAIN_SNAPSHOT_DEAD, /* p: struct snapshot, no references left                  */
	MAIN_DEST,  /* id: pool_server.id, number: 0 up, 1 failing beyond the limit; fd: worker */
	MAIN_TKO,   /* `tko: mcrouter`. id: pool_server.id, number: why it is down; ERR_NONE: up */
	MAIN_LABEL, /* p: struct told_label, the receiver's                                     */
	MAIN_LABELS_TOLD, /* core.labels_awaited is 0                                  */
	MAIN_DRAINED,	  /* id: worker index; it has no clients left                  */
	MAIN_MOVED,	  /* p: struct moved_client, the receiver's                    */
	MAIN_REPLAYED,	  /* p: struct spool_batch, back from a worker                 */
};

/* Memory that a callback may still use in this turn of the loop. It is freed at the turn's end. */
struct garbage {
	struct garbage *next;
	void (*free)(struct garbage *g);
};

struct core {
	struct io_loop loop;
	uint64_t now_us; /* read once a turn: core_now() */
	bool now_taken;
	uint32_t index; /* of the worker: its slot in every counter */
	uint64_t rng;	/* xorshift state; never 0                  */
	struct worker_slot *stats;
	struct mailbox *main;	 /* of the main thread: enum main_mail */
	const char *client_name; /* of our connections to servers, for their lists; or NULL */
	struct scripts *scripts; /* of all workers: conn_scripts.c */
	struct spool *spool;	 /* of all workers: deletes for servers that are down; or NULL */
	/* Atomic, main's: until when this proxy may act on a transition; 0: never granted. */
	const uint64_t *lease_until_us;

	struct buf_pool bufs;
	struct freelist requests; /* request.c */
	struct parser parser;
	struct scratch text;	 /* replies and requests while they are written             */
	struct scratch aside;	 /* the same for handshakes and probes: `text` may be in use */
	struct buf *rbuf;	 /* what is read from a socket goes here first ...          */
	uint32_t rbuf_at;	 /* ... from this offset on                                 */
	uint32_t reply_max;	 /* bytes of one reply                                      */
	uint64_t buffer_max;	 /* bytes, for the buffers of all workers; 0: no limit      */
	uint64_t buffer_quarter; /* of this worker's share of it; no limit: out of reach    */
	uint64_t buffer_low;	 /* all of this share: see core_is_low()                    */
	const struct worker_slot *peers; /* [peer_count]: all workers, this one among them  */
	uint32_t peer_count;

	struct snapshot_view *view; /* by the newest snapshot; NULL before the first */

	/* request.c: requests that failed at once, to be answered at the end of the turn */
	struct request *deferred, **deferred_tail;
	/* conn.c */
	struct conn *dirty_conns;	/* have bytes to send at the end of this turn */
	LIST_HEAD(, conn) active_conns; /* wait for a reply or for the connection     */
	struct io_timer sweep;		/* runs while active_conns is not empty       */
	uint32_t in_flight;		/* requests that wait for a server            */
	uint32_t turn_replies;		/* that this turn has brought                 */
	bool turn_left_some;		/* a client or server has sent more than was read */
	size_t turn_large_bytes;	/* of large requests, read in this turn           */
	/* request.c: some requests write what happens to them: REQ_TRACED. As of this turn */
	bool traces;   /* set by core_now()  */
	bool inspects; /* set by core_now(): requests are traced, or a sample of keys is due */
	struct trace *trace;	 /* which ones, beside those of verbosity 8; or NULL */
	uint64_t slow_us;	 /* a request that took this long is kept: notable.h */
	uint64_t sample_us;	 /* when the next sample is due; after ... */
	uint32_t sample_skip;	 /* ... so many requests more             */
	struct samples *samples; /* NULL: there was none yet */
	/* destination.c. Atomic: servers that must tell their label before clients are served. */
	uint32_t labels_awaited;
	/* It is known of one more server whether it knows memcached's meta commands. At once: the
	 * next request must not be checked by what was known before. */
	void (*on_meta)(struct core *core);
	/* A Redis server has answered whether it speaks RESP3. NULL: no client waits for that. */
	void (*on_resp3)(struct core *core);
	/* What the client of this request sends later must wait until it is answered. */
	void (*hold_client)(struct request *req);
	/* multi.c; NULL: there was no request with several keys yet */
	struct multi_scratch *multi;
	uint32_t splits;	/* requests that are being split now, one a part of the other */
	struct tree_legs *legs; /* routes/tree.c; NULL: there was no such request yet */
	/* routes/tree_limit.c */
	struct turns *turns;	   /* NULL: nobody waits for one               */
	LIST_HEAD(, delay) delays; /* answers that a LatencyInjectionRoute has */
	bool hurries;		   /* it keeps none: the worker ends           */
	/* routes/flow.c */
	struct flows *flows;	  /* NULL: there was none yet                                  */
	struct flow *ready;	  /* those that start or go on in this turn                    */
	uint32_t wide_flows;	  /* so many hold back all later requests of their client      */
	uint32_t older_flows;	  /* so many were made under an earlier snapshot               */
	uint32_t flow_generation; /* counts snapshots                                          */
	/* routes/dual_redis.c: keys that are being moved; NULL: there was none yet */
	struct key_imports *imports;

	struct garbage *garbage;
};

/* For core_now(): what holds for the whole turn. */
uint64_t core_begin_turn(struct core *core);

static inline uint64_t core_now(struct core *core)
{
	return core->now_taken ? core->now_us : core_begin_turn(core);
}

static inline uint64_t core_random(struct core *core)
{
	uint64_t x = core->rng;
	x ^= x << 13;
	x ^= x >> 7;
	x ^= x << 17;
	return core->rng = x;
}

static inline void core_discard(struct core *core, struct garbage *g,
				void (*free_fn)(struct garbage *))
{
	g->free = free_fn;
	g->next = core->garbage;
	core->garbage = g;
}

/* Loop, clock and memory. false: no event loop could be made. */
bool core_init(struct core *core, uint32_t index, struct worker_slot *stats);
void core_fini(struct core *core);
/* At the end of the turn. */
void core_free_garbage(struct core *core);

/* Limit the buffers of all workers together to so many bytes; 0: no limit. */
void core_limit_buffers(struct core *core, uint64_t max_bytes);

/* How many bytes of buffers may still be taken before `quarters` of buffer_max are in use. A worker
 * may always use its own share, whatever the others do. Frees unused buffers to have `wanted`. */
uint64_t core_buffer_room(struct core *core, uint32_t quarters, uint64_t wanted);

/* Would `more` bytes of buffers exceed so many quarters of buffer_max? */
static inline bool core_is_short(struct core *core, uint64_t more, uint32_t quarters)
{
	return core->bufs.bytes + more > core->buffer_quarter * quarters &&
	       core_buffer_room(core, quarters, more + 1) <= more;
}

/* False: there is memory for certain, without asking what the other workers use. */
static inline bool core_is_low(const struct core *core)
{
	return core->bufs.bytes > core->buffer_low;
}

/* The read buffer. What is read goes behind its `len`, which is rbuf_at then. Bytes parsed from it
 * may be kept by reference: the next call does not overwrite them. */
struct buf *core_read_buffer(struct core *core);

#endif

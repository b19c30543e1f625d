/* core.h - what all parts of one worker share: event loop, clock, memory, and lists of work to do.
 *
 * A worker is one thread. What its clients, requests, connections and routes need of each other at
 * run time is here, so that none of them has to know the worker itself (worker.h), which owns this.
 * What only one module uses is a small struct of that module: core_parts.h.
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
#include "proxy/core/core_parts.h"
#include "proxy/stats/stats.h"

struct scripts;
struct snapshot_view;
struct spool;
struct transition;

/* What workers tell the main thread. */
enum main_mail {
	MAIN_ADOPTED,	    /* worker.adopted_serial has changed                       */
	MAIN_SNAPSHOT_DEAD, /* p: struct snapshot, no references left                  */
	MAIN_DEST, /* id: pool_server.id, number: 0 up, 1 failing beyond the limit; fd: worker */
	MAIN_TKO,  /* id: pool_server.id, number: health_step.news; for WORKER_TKO */
	MAIN_DEAD_CONN, /* id: pool_server.id; for WORKER_DEAD_CONN */
	MAIN_LABEL, /* p: struct told_label, the receiver's                                     */
	MAIN_LABELS_TOLD, /* core.servers.labels_awaited is 0                                  */
	MAIN_DRAINED,	  /* id: worker index; it has no clients left                  */
	MAIN_MOVED,	  /* p: struct moved_client, the receiver's                    */
	MAIN_LOOKUP, /* number: the id of a host_name that needs a lookup, or has another address */
	MAIN_DOUBT,  /* id: server_copy.search; something has failed at that server */
	MAIN_FILL,   /* number: 1, the store is being filled; 0, it is complete: store_pipe.h */
	MAIN_REPLAYED, /* p: struct spool_batch, back from a worker                 */
	MAIN_NOTES, /* a server has got its first note; number: 1, also the first for some time */
	MAIN_BACK,  /* a server with notes is not down any more */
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
	/* The same: the agent will renew the lease before then; 0: it has named no time. */
	const uint64_t *attended_until_us;

	struct buf_pool bufs;
	struct freelist requests; /* request.c */
	struct parser parser;
	struct scratch text;  /* replies and requests while they are written             */
	struct scratch aside; /* the same for handshakes and probes: `text` may be in use */
	struct buf *rbuf;     /* what is read from a socket goes here first ...          */
	uint32_t rbuf_at;     /* ... from this offset on                                 */
	uint32_t reply_max;   /* bytes of one reply                                      */
	struct buffer_limit limit;

	struct snapshot_view *view; /* by the newest snapshot; NULL before the first */

	struct core_turn turn;
	struct core_deferred deferred;
	struct core_conns conns;
	struct core_inspection inspection;
	struct core_servers servers;
	struct core_multi multi;
	struct core_routes routes;
	struct core_flows flows;
	struct core_retry retry;
	struct core_sites sites;
	struct core_heal heal;
	struct departed_client *departures; /* departures.c: a hash table, or NULL */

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
	return core->bufs.bytes + more > core->limit.quarter * quarters &&
	       core_buffer_room(core, quarters, more + 1) <= more;
}

/* True if the buffers of all workers take 7/8 of buffer_max. The proxy then stops buffering the
 * requests that clients send ahead, so that the last eighth serves the other clients. */
bool core_is_nearly_full(struct core *core);

/* False: there is memory for certain, without asking what the other workers use. */
static inline bool core_is_low(const struct core *core)
{
	return core->bufs.bytes > core->limit.low;
}

/* The read buffer. What is read goes behind its `len`, which is rbuf_at then. Bytes parsed from it
 * may be kept by reference: the next call does not overwrite them. */
struct buf *core_read_buffer(struct core *core);

/* This proxy has lost touch: it may act on keys that move no more. */
bool core_is_fenced(const struct core *core, const struct transition *t);
/* The agent is late with its renewal. The lease may still hold, but we may miss an ejection. */
bool core_is_unattended(const struct core *core);
/* The same, or the proxy has no lease at all. Keys may move without its knowledge. */
bool core_is_out_of_touch(const struct core *core);

#endif

/* worker.h - one thread with its event loop, clients, connections and metrics.
 *
 * A worker owns the turn of its loop: read what has arrived, then send what that has led to.
 * Workers share nothing while they serve. The main thread posts to a worker's mailbox (enum
 * worker_mail), and the worker posts to the main thread's (enum main_mail in core.h).
 *
 * Threads:   a worker runs on its own thread; worker_start() and workers_join() are the main
 *            thread's.
 * Ownership: the main thread's, from worker_start() to workers_join().
 * Errors:    worker_start() returns NULL without memory or descriptors.
 */
#ifndef TWINRING_PROXY_WORKER_WORKER_H
#define TWINRING_PROXY_WORKER_WORKER_H

#include <stdint.h>

#include "common/net/mailbox.h"
#include "proxy/server/destination.h"
#include "proxy/snapshot/snapshot.h"

/* How long a worker pauses between two turns, as a network card moderates its interrupts. When much
 * is in flight and a turn brought little, a short pause lets more arrive, so that each system call
 * does more. That lowers the CPU time of a request and, under load, its latency. At light load
 * there is no pause. */

enum {
	MODERATE_IN_FLIGHT = 12, /* under less load than this a reply is never held up            */
	MODERATE_REPLIES = 16,	 /* a turn that brought so many was worth its system calls        */
	MODERATE_DEPTH = 2,	/* requests in flight per client for which the pause is as set... */
	MODERATE_TIMES_MAX = 4, /* ...and how often as long it gets, in proportion to more       */
};

/* -> us, 0: none. us: the setting `moderation_us`; replies: of this turn. Where clients pipeline,
 * replies for one of them leave together, so that a longer pause saves writes; and the more is in
 * flight, the longer each of it takes anyway. Where each client awaits one reply, a longer pause
 * saves no write and costs throughput. */
static inline uint32_t moderate_pause_us(uint32_t us, uint32_t in_flight, uint32_t clients,
					 uint32_t replies)
{
	uint64_t depth = in_flight / (clients ? clients : 1);
	uint64_t most = MODERATE_DEPTH * MODERATE_TIMES_MAX;
	if (in_flight < MODERATE_IN_FLIGHT || replies >= MODERATE_REPLIES) return 0;
	if (depth < MODERATE_DEPTH) depth = MODERATE_DEPTH;
	if (depth > most) depth = most;
	return (uint32_t)(us * depth / MODERATE_DEPTH);
}

enum { LINE_BUCKETS = 256 };

enum worker_mail {
	WORKER_CLIENT,	 /* fd, number: listener                                       */
	WORKER_SNAPSHOT, /* p: struct snapshot, one reference                          */
	WORKER_MOVED,	 /* p: struct moved_client, the receiver's                     */
	WORKER_DRAIN,	 /* finish what clients have sent, then close them             */
	WORKER_LEAVE,	 /* the same, but clients go to another process: process/takeover.c    */
	WORKER_TRACE,	 /* p: struct trace, one reference                             */
	WORKER_TOUR,	 /* p: struct tour, the receiver's: redis/client_commands.c           */
	WORKER_REPLAY,	 /* p: struct spool_batch: send it, and give it back           */
	WORKER_TKO,	 /* id: index of a destination; number: as of MAIN_TKO         */
	WORKER_STOP,	 /* close what is left and end the thread                      */
};

/* Shared by all workers, made by main before they start, constant but where noted. */
struct worker_shared {
	uint32_t threads;
	struct worker **workers; /* [threads]; for their mailboxes, once there are clients */
	struct stats *stats;
	struct mailbox *main;
	uint32_t *listener_clients;	  /* [LISTENERS_MAX], atomic: open clients */
	uint64_t started_us;		  /* wall clock */
	const char *client_name;	  /* of our connections to servers; NULL: none */
	uint64_t lease_until_us;	  /* atomic; clock_boot_us(); 0: never granted */
	struct spool *spool;		  /* deletes for servers that are down; or NULL */
	struct mcrouter_history *history; /* NULL: the program is not called mcrouter */
	uint64_t config_tried_s;	  /* atomic; wall clock: the last reload; 0: none */
	uint64_t config_failures;	  /* atomic: reloads that were refused */
};

struct worker {
	struct core core;
	struct worker_shared *shared;
	struct mailbox mail;
	LIST_HEAD(, client_conn) clients;
	/* Clients that wait for an element, by their first key: redis/blocking.c */
	LIST_HEAD(, wait_line) lines[LINE_BUCKETS];
	LIST_HEAD(, put_back) put_backs;
	LIST_HEAD(, hub) hubs;		 /* pubsub.c */
	LIST_HEAD(, pause) pauses;	 /* redis/client_commands.c */
	struct guard *guards[OWN_LANES]; /* by own lane: clients that watch keys; or NULL */
	uint32_t next_guard;		 /* whose lane is taken next, when none is free     */
	struct freelist client_pool;
	struct client_conn *dirty_clients; /* have bytes to send at the end of this turn     */
	struct client_conn *corked;	   /* the same, but they may wait for more: client.c */
	struct io_timer cork_timer, second;
	struct io_timer short_timer; /* runs while clients wait for memory        */
	uint32_t short_told_s;	     /* when the log last said that memory is short */
	uint32_t client_count;	     /* atomic: main reads it to choose a worker */
	uint32_t next_client_id;
	uint32_t entry_clients[LISTENERS_MAX];	/* this worker's, by listener */
	struct pool_slot *slots[LISTENERS_MAX]; /* metrics of the listener's pool; NULL: none */
	/* The largest replies of the last seconds had up to 2^this bytes; 0: they were small. New
	 * clients begin with so few requests at a time that others do not wait long behind them. */
	uint8_t large_bits[LISTENERS_MAX];
	/* How clients of a listener speak, also when it leads nowhere any more. */
	const struct codec *codecs[LISTENERS_MAX];
	struct codec_limits limits[LISTENERS_MAX]; /* the pool's, and meta_find_out()'s */
	bool meta_waits;			   /* clients are paused until servers answer */
	uint64_t adopted_serial; /* atomic: the snapshot that new requests are routed by */
	uint32_t takes; /* redis/blocking.c: requests that may bring an element, or put one back */
	uint32_t wrong_passwords; /* of late: login.c */
	bool draining, leaving, stopping;
	bool drained; /* main was told */
	pthread_t thread;
};

/* NULL: no memory or no descriptors. Starts the thread. */
struct worker *worker_start(struct worker_shared *shared, uint32_t index);
/* After WORKER_STOP was posted to all: wait for the threads, and only then free them, as they post
 * to each other. */
void workers_join(struct worker **workers, uint32_t count);

/* The pieces of which a thread is made; for tests, which have no thread. worker_close() is the last
 * turn: it closes what is left. */
struct worker *worker_new(struct worker_shared *shared, uint32_t index);
void worker_turn(struct worker *w);
void worker_close(struct worker *w);
void worker_free(struct worker **w);

/* Whose core this is. */
static inline struct worker *worker_of(struct core *core)
{
	return (struct worker *)((char *)core - offsetof(struct worker, core));
}

/* Of the newest snapshot. */
static inline const struct proxy_spec *worker_limits(const struct worker *w)
{
	return &w->core.view->snapshot->limits;
}

/* Where requests from a listener go now; NULL: nowhere any more. */
static inline const struct route *worker_entry(const struct worker *w, uint16_t listener)
{
	const struct snapshot *s = w->core.view ? w->core.view->snapshot : NULL;
	return s && listener < s->entry_count ? s->entries[listener] : NULL;
}

/* --- which clients are read while memory_max is reached ------------------------------------------
 */

/* Small requests that are complete pass as long as a quarter of memory_max is free; those of a
 * client with nothing else under way, also when a quarter too much is in use. A large request that
 * is still coming in must not use the last quarter: its client is paused. While a client is paused
 * for this reason, shortage_watch() looks every 10 ms, and
 *
 *   - resumes clients whose requests fit into the free memory; a request that has begun goes
 *     first;
 *   - resumes one client if no request fits, so that each is served in the end (CLIENT_GRANTED);
 *   - pauses that client again if it sends nothing;
 *   - closes the client that holds the most unread replies if no memory is free at all.
 *
 * A request larger than memory_max itself is refused by the codec: codec_limits.request_max_bytes.
 */

enum {
	SHORTAGE_QUARTERS = 3, /* of memory_max, for large requests that are not whole yet */
	SHORTAGE_ALL = 4,
};

/* Must the client wait for memory before its next request is read? */
bool client_lacks_memory(const struct client_conn *c);
/* A client was paused, perhaps for memory. */
void shortage_watch(struct worker *w);

/* --- whether a memcached pool may use meta commands, for `meta_commands: auto` --------------- */

/* It may if every server of the pool knows them. No server is asked before a client sends the
 * first meta command. That client waits until each server has told its version or cannot be
 * reached. The result is kept in worker.limits, so that later commands cost nothing more.
 *
 * A server that cannot be reached does not count. When it is back, or when a server was replaced,
 * the new connection asks for the version before it carries requests (dest.meta), and the pool is
 * judged again. Each worker asks for itself. */

/* The codec was unsure about a request from this listener. true: worker.limits say now whether it
 * is allowed. false: servers have been asked; the client has to wait, and is looked at again. */
bool meta_find_out(struct worker *w, uint16_t listener);

/* At the end of this turn see whether clients can be read again that had to wait. */
void worker_look_at_paused(struct worker *w);

#endif

/* queue.h - the retry queue: the unanswered requests of one client for one Redis server, or for one
 * slot of a Redis Cluster.
 *
 * The queue keeps the requests' bytes, their order, their deadlines, and the pauses between
 * retries. README.md has the rules.
 *
 * An *entry* is one request in a queue. A *try* is a copy of that request. The queue sends only
 * tries, and keeps the original. A *policy* (struct retry_policy) chooses where a try goes, and
 * interprets the try's answer. The *gate* (gate.h) holds a try back as long as the server could not
 * run it at once. A *review* checks all entries of a queue for timeouts, and for clients that have
 * disconnected.
 *
 * Threads:   the worker's own.
 * Ownership: the queue holds its requests (request_hold()). A request's bytes are in its member
 *            `sent`, and count towards `memory_max`. A queue frees itself when it is empty.
 * Errors:    a request that cannot wait any longer fails with the error that last delayed it.
 */
#ifndef TWINRING_PROXY_RETRY_QUEUE_H
#define TWINRING_PROXY_RETRY_QUEUE_H

#include "proxy/retry/request_keys.h"
#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_state.h"

enum retry_state {
	RETRY_SENT,    /* a try of the request is in flight */
	RETRY_WAITING, /* waits to be sent; the request has not run, or is only a read */
	/* The policy is finding out whether the request has run. Later requests wait for the
	 * result. */
	RETRY_HELD,
	/* The client of a pop, such as LPOP, has got an error, for example after a timeout. The
	 * server may have run the pop anyway. The entry stays in the queue, so that the policy can
	 * put the popped elements back. */
	RETRY_STRAY,
	RETRY_STATES,
};

/* One request in a queue. A policy's own entry struct has this as its first member. */
struct retry_entry {
	TAILQ_ENTRY(retry_entry) link;
	struct retry_queue *queue;
	struct buf *memory;  /* the buffer that contains this struct */
	struct request *req; /* NULL: the request has been answered */
	struct request *try; /* the try in flight, or NULL */
	enum retry_state state;
	enum err err;	   /* why the last try failed; ERR_NONE: no try has failed */
	uint64_t until_us; /* the request's deadline */
	/* The reply to the last try, if it cannot be delivered yet. */
	struct early_reply reply;
	struct request_keys keys; /* filled in on demand by request_keys_read() */
	/* While this is set, other clients' writes of the same keys wait for this write. */
	struct pending_write *pending;
	bool writes;  /* the request may change something */
	bool is_over; /* the request must not be sent again */
	bool is_counted, has_met_failure;
	/* The policy sets the next two members. */
	bool asks; /* the next try is preceded by ASKING */
	/* True for a multi-key request or a transaction in a Cluster. While the slot is migrating,
	 * a node may refuse such a request, but run the request that follows it. So later writes
	 * wait until this request is answered. */
	bool is_wide;
};

/* A read may go first to the local cache, then to the replicas, and then to the primary. Each of
 * these three *stages* has its own queues. */
enum retry_stage { STAGE_PRIMARY, STAGE_REPLICAS, STAGE_CACHE };

struct retry_key {
	uint64_t server; /* identifies the server or the Cluster; the policy chooses it */
	uint32_t client; /* identifies the client: request.lane */
	uint16_t slot;	 /* request.slot */
	uint16_t stage;	 /* enum retry_stage */
};

/* A policy's own queue struct has this as its first member. */
struct retry_queue {
	UT_hash_handle hh;
	struct retry_key key;
	const struct retry_policy *policy;
	struct core *core;
	TAILQ_HEAD(, retry_entry) entries;
	uint32_t counts[RETRY_STATES];
	/* The server last chosen for a try, which may not be sent yet. Holds a reference. */
	struct dest *dest;
	bool is_cautious; /* send one try at a time, until the oldest request has succeeded */
	bool is_busy;	  /* the policy has a request of its own in flight */
	bool open_asks;	  /* the tries in flight were preceded by ASKING */

	/* The remaining members are private to queue.c. */
	/* The connection of the tries in flight, or NULL if not known. The pointer is only
	 * compared, never dereferenced. */
	const struct conn *conn;
	struct request *ping; /* the PING that the gate has asked for, while in flight */
	/* The entry that the loop in queue_send() or queue_review() visits next. If that entry is
	 * removed during the loop, entry_unlink() moves this pointer to the next entry. */
	struct retry_entry *unsent;
	uint32_t troubled_count; /* how many waiting entries have `err` set */
	uint32_t wide_count;	 /* how many entries in flight have `is_wide` set */
	/* The error for a request that gives up waiting, if its entry has no `err` of its own. */
	enum err delay;
	uint64_t served_us; /* when a request of this queue last succeeded */
	uint64_t pause_us, next_try_us, next_end_us, timer_us;
	struct io_timer timer;
	struct retry_queue *next_due;
	bool is_due, needs_review, has_early_reads, counts_waits;
	/* True if the gate has delayed this queue because replicas were slow to confirm writes.
	 * Cleared whenever `served_us` is set. */
	bool has_stalled;
};

/* A policy of STAGE_PRIMARY must set all members, except where a comment says otherwise. The
 * policies of the other stages need only the two sizes and `judge`. */
struct retry_policy {
	size_t queue_size, entry_size;
	uint8_t order; /* enum retry_order */
	/* The policy's own members of a queue or entry are all zero before its init function runs.
	 * `d` is the server that the request was routed to. */
	void (*init_queue)(struct retry_queue *q, struct dest *d);
	void (*init_entry)(struct retry_entry *e, struct dest *d);
	void (*fini_queue)(struct retry_queue *q);
	void (*fini_entry)(struct retry_entry *e);
	/* Called when core.view has changed. May be NULL. */
	void (*adopt)(struct retry_queue *q);
	/* Returns the server for the next try of `e`. If there is none now, returns NULL and sets
	 * *why_out. The entry then keeps waiting if err_is_not_run(*why_out) is true. To make the
	 * entry fail instead, the policy sets `is_over`. */
	struct dest *(*locate)(struct retry_entry *e, enum err *why_out);
	/* Called just before the try is sent to the queue's `dest`. May change the try. */
	void (*prepare)(struct retry_entry *e, struct request *try);
	/* Handles the answer to a try. Must call retry_entry_done() or retry_entry_again(), or else
	 * change the entry's state. */
	void (*judge)(struct retry_entry *e, struct request *try, const struct answer *a);
	/* Processes the entries in RETRY_HELD and RETRY_STRAY. Only a policy that uses these states
	 * needs it. */
	void (*tend)(struct retry_queue *q);
	/* Called the first time that a request has to wait. It counts the wait in a metric. */
	void (*count_wait)(const struct retry_queue *q);
};

/* Which requests of a queue must keep their order. */
enum retry_order { ORDER_OF_ALL, ORDER_BY_KEY };

/* --- for intake.c -------------------------------------------------------------------------- */

/* Returns NULL if there is no such queue. */
struct retry_queue *retry_queue_find(const struct core *core, struct retry_key key);
/* Appends `req` to its queue, and sends it if possible. Never answers `req` before returning. */
void retry_queue_join(const struct retry_policy *policy, struct retry_key key, struct dest *d,
		      struct request *req);
/* Take over `req`, which is already in flight on `c`. `req` goes to the front of its queue, because
 * it is older than all queued requests. To take over several requests, call this for the newest
 * request first. Returns a try, which the caller must put into the connection in place of `req`. */
struct request *retry_queue_adopt(const struct retry_policy *policy, struct retry_key key,
				  const struct conn *c, struct request *req);
/* Implements retry_hooks.on_held. */
void retry_try_on_held(const struct request *try, const struct early_reply *reply);

/* --- for STAGE_CACHE and STAGE_REPLICAS, whose policies send the tries themselves --------- */

/* Appends `req` to its queue. The caller must at once send a try, or call retry_entry_hold(). */
struct retry_entry *retry_queue_add(const struct retry_policy *policy, struct retry_key key,
				    struct dest *d, struct request *req);
/* Creates a try for the caller to pass to dest_send(). Abandons the try in flight, if any. */
struct request *retry_entry_new_try(struct retry_entry *e);
/* Stores a copy of an answer that must not reach the client yet, and puts the entry into
 * RETRY_HELD. retry_entry_early_answer() returns the stored answer. */
void retry_entry_hold(struct retry_entry *e, const struct answer *a);
/* Frees the entry, and abandons its try. Returns the entry's request, or NULL if nothing waits for
 * that request any more. */
struct request *retry_entry_take(struct retry_entry *e);

/* --- for policies -------------------------------------------------------------------------- */

enum retry_pace { RETRY_AT_ONCE, RETRY_AFTER_PAUSE };

/* Finish a request that has run, may have run, or has failed permanently. May free the entry. */
void retry_entry_done(struct retry_entry *e, const struct answer *a);
/* Retry a request that has not run. `why` is the error that kept it from running. If the request is
 * not allowed to wait, it fails instead. */
void retry_entry_again(struct retry_entry *e, enum err why, enum retry_pace pace);
/* Record that the request has run, or may have. If the request is a write that has overtaken an
 * earlier request, the earlier request will not be sent again, because it would then run after the
 * write. */
void retry_entry_record_run(struct retry_entry *e);
/* Answers the request, unless it already has an answer. The entry stays in the queue. */
void retry_entry_answer(struct retry_entry *e, const struct answer *a);
/* Like retry_entry_answer(), and frees the entry. */
void retry_entry_end(struct retry_entry *e, const struct answer *a);
void retry_entry_set_state(struct retry_entry *e, enum retry_state state);
struct answer retry_entry_failure(const struct retry_entry *e, enum err err);
struct answer retry_entry_early_answer(const struct retry_entry *e);
/* True if the order of the two requests matters. */
bool retry_entries_conflict(struct retry_entry *a, struct retry_entry *b);

/* Review all entries at the end of this loop iteration. */
void retry_queue_wake(struct retry_queue *q);
/* Delay the next try. Each pause is twice as long as the previous one, up to a limit. */
void retry_queue_pause(struct retry_queue *q);
bool retry_queue_is_paused(const struct retry_queue *q);

/* Returns how long a request may wait after a failure. */
uint64_t retry_wait_us(const struct server_pool *pool);

/* --- all queues of a worker ---------------------------------------------------------------- */

/* A client has closed its connection, or half-closed it: core/departures.h. */
void retry_queues_on_departure(struct core *core);
/* Call it when core.view has changed. */
void retry_queues_adopt(struct core *core);
/* The worker is exiting: fail the waiting requests, and send nothing more. */
void retry_queues_close(struct core *core);

#endif

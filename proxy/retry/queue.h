/* queue.h - the retry queue: the unanswered requests of one client for one server, or for one slot.
 *
 * README.md has the rules. The queue owns the bytes, the order, the deadlines and the pauses. It
 * sends a *try* in the place of each request. A policy says where a try goes, and judges its
 * answer.
 *
 * Threads:   the worker's own.
 * Ownership: the queue holds its requests (request_hold()). Their bytes are in `sent`, and count
 *            for `memory_max`. A queue frees itself when it is empty.
 * Errors:    a request that cannot wait any longer gets the reason for its last delay.
 */
#ifndef TWINRING_PROXY_RETRY_QUEUE_H
#define TWINRING_PROXY_RETRY_QUEUE_H

#include "proxy/retry/request_keys.h"
#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_state.h"

enum retry_state {
	RETRY_SENT,    /* a connection has its try */
	RETRY_WAITING, /* it has not run, or it only reads */
	RETRY_HELD,    /* its policy looks for a proof of its outcome; later requests wait */
	RETRY_STRAY,   /* it is answered, but its policy still has elements to put back */
	RETRY_STATES,
};

/* One request. A policy's own struct begins with it. */
struct retry_entry {
	TAILQ_ENTRY(retry_entry) link;
	struct retry_queue *queue;
	struct buf *memory;  /* this struct lies in it */
	struct request *req; /* NULL: it has been answered */
	struct request *try; /* in flight; or NULL */
	enum retry_state state;
	enum err err;		       /* why its last try has failed; ERR_NONE: none has */
	uint64_t until_us;	       /* its time is over then */
	struct early_reply reply;      /* to its last try */
	struct request_keys keys;      /* retry_entry_keys() */
	struct pending_write *pending; /* or NULL */
	bool writes;		       /* it may change something */
	bool is_over;		       /* it must not be sent any more */
	bool is_counted, has_met_silence;
	/* The policy sets these. */
	bool asks;    /* request.asks of its next try */
	bool is_wide; /* the server may refuse it, and still run the next request */
};

/* A read may pass a queue of each stage, from the last to the first. */
enum retry_stage { STAGE_PRIMARY, STAGE_REPLICAS, STAGE_CACHE };

struct retry_key {
	uint64_t server; /* the policy's number for the server, or for the Cluster */
	uint32_t client; /* request.lane */
	uint16_t slot;	 /* request.slot */
	uint16_t stage;	 /* enum retry_stage */
};

/* A policy's own struct begins with it. */
struct retry_queue {
	UT_hash_handle hh;
	struct retry_key key;
	const struct retry_policy *policy;
	struct core *core;
	TAILQ_HEAD(, retry_entry) entries;
	uint32_t counts[RETRY_STATES];
	struct dest *dest; /* of the open tries, or of the last one; one reference */
	bool is_cautious;  /* one try at a time, until the first request is served */
	bool is_busy;	   /* the policy has a request of its own in flight */
	bool open_asks;	   /* of the open tries */

	/* queue.c's own */
	const struct conn *conn;    /* of the open tries; only compared. NULL: not known */
	struct request *ping;	    /* GATE_PING: in flight; or NULL */
	struct retry_entry *unsent; /* queue_send(): the next one */
	uint32_t troubled_count;    /* waiting entries with `err` */
	uint32_t wide_count;	    /* sent entries with `is_wide` */
	enum err delay;		    /* for entries without an `err` of their own */
	uint64_t served_us;	    /* when a server last served the queue */
	uint64_t pause_us, next_try_us, next_end_us, timer_us;
	struct io_timer timer;
	TAILQ_ENTRY(retry_queue) at_gate; /* in dest.gated, if `is_gated` */
	struct retry_queue *next_due;
	bool is_gated, awaits_reach, is_due, needs_review, has_early_reads, counts_waits;
	bool has_stalled; /* gate.is_stalled, since a server last served the queue */
};

/* Only the policies of STAGE_PRIMARY need more than the sizes and `judge`. */
struct retry_policy {
	size_t queue_size, entry_size;
	uint8_t order; /* enum retry_order */
	/* The structs are zeroed behind their first member. `d` is where the request was sent. */
	void (*init_queue)(struct retry_queue *q, struct dest *d);
	void (*init_entry)(struct retry_entry *e, struct dest *d);
	void (*fini_queue)(struct retry_queue *q);
	void (*fini_entry)(struct retry_entry *e);
	/* core.view is that of a newer snapshot now. May be NULL. */
	void (*adopt)(struct retry_queue *q);
	/* Where the next try of `e` goes. NULL: nowhere now, for the reason in *why_out. The entry
	 * waits on if that is an err_is_not_run(), unless the policy sets `is_over`. */
	struct dest *(*locate)(struct retry_entry *e, enum err *why_out);
	/* The try is about to be sent to q->dest. */
	void (*prepare)(struct retry_entry *e, struct request *try);
	/* Ends in retry_entry_done(), retry_entry_again(), or another state of the entry. */
	void (*judge)(struct retry_entry *e, struct request *try, const struct answer *a);
	/* Processes the held and the stray entries. Only for a policy that creates them. */
	void (*tend)(struct retry_queue *q);
	/* A request has had to wait for the first time. */
	void (*count_wait)(const struct retry_queue *q);
};

/* Which requests of a queue must keep their order. */
enum retry_order { ORDER_OF_ALL, ORDER_BY_KEY };

/* --- for intake.c -------------------------------------------------------------------------- */

/* NULL: the client has no queue there. */
struct retry_queue *retry_queue_find(const struct core *core, struct retry_key key);
/* Puts `req` at the end of its queue, and sends it if it may go. Never answers inline. */
void retry_queue_join(const struct retry_policy *policy, struct retry_key key, struct dest *d,
		      struct request *req);
/* `req` has been sent on `c` without a queue, so it is older than all that its queue has: take the
 * newest first. Returns the try that must take its place at the connection. */
struct request *retry_queue_adopt(const struct retry_policy *policy, struct retry_key key,
				  const struct conn *c, struct request *req);
/* For retry_hooks.on_wait and on_held. */
void retry_queues_on_wait(struct dest *d, enum wait_progress progress);
void retry_try_on_held(const struct request *try, const struct early_reply *reply);

/* --- for policies of reads, which send their own tries to the stage below ------------------ */

/* Puts `req` at the end of its queue. The caller sends a try for it, or holds it, at once. */
struct retry_entry *retry_queue_add(const struct retry_policy *policy, struct retry_key key,
				    struct dest *d, struct request *req);
/* A try with the bytes of the request, for dest_send(). A try in flight is abandoned. */
struct request *retry_entry_new_try(struct retry_entry *e);
/* Keeps a copy of the answer for retry_entry_early_answer(). */
void retry_entry_hold(struct retry_entry *e, const struct answer *a);
/* Frees the entry, and abandons its try. Returns its request; NULL: nothing waits for the
 * request. */
struct request *retry_entry_take(struct retry_entry *e);

/* --- for policies -------------------------------------------------------------------------- */

enum retry_pace { RETRY_AT_ONCE, RETRY_AFTER_PAUSE };

/* The request has run, may have, or has failed for good. May free the entry. */
void retry_entry_done(struct retry_entry *e, const struct answer *a);
/* The request has not run, for the reason `why`. It fails if it may not wait. */
void retry_entry_again(struct retry_entry *e, enum err why, enum retry_pace pace);
/* The request has run, or may have. Earlier requests that it has overtaken are no longer sent. */
void retry_entry_note_run(struct retry_entry *e);
/* Answers the request, if that has not been done, and keeps the entry. */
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
/* The next try waits: twice as long as the last one, up to a limit. */
void retry_queue_pause(struct retry_queue *q);
bool retry_queue_is_paused(const struct retry_queue *q);

/* How long a request may wait after a failure. */
uint64_t retry_wait_us(const struct server_pool *pool);

/* --- all queues of a worker ---------------------------------------------------------------- */

/* A client's stream has ended: core/departures.h. */
void retry_queues_on_departure(struct core *core);
/* core.view is that of a newer snapshot now. */
void retry_queues_adopt(struct core *core);
/* The worker exits: fail what waits, and send nothing more. */
void retry_queues_close(struct core *core);

#endif

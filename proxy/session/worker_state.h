/* worker_state.h - what a worker keeps for its clients. worker/worker.h has its thread and its
 * loop.
 *
 * Threads:   the worker's own, but for what is marked as atomic or shared.
 * Ownership: the main thread's, from worker_start() to workers_join().
 */
#ifndef TWINRING_PROXY_SESSION_WORKER_STATE_H
#define TWINRING_PROXY_SESSION_WORKER_STATE_H

#include <stdint.h>

#include "common/base/list.h"
#include "common/net/mailbox.h"
#include "proxy/routes/heal/heal_board.h"
#include "proxy/cache/local_cache.h"
#include "proxy/core/sample.h"
#include "proxy/server/destination.h"
#include "proxy/snapshot/snapshot.h"

/* For core_is_short(): worker/memory.h says who may use how much. */
enum {
	SHORTAGE_QUARTERS = 3, /* of memory_max, for large requests that are not whole yet */
	SHORTAGE_ALL = 4,
};

enum worker_mail {
	WORKER_CLIENT,	 /* fd, number: listener                                       */
	WORKER_SNAPSHOT, /* p: struct snapshot, one reference                          */
	WORKER_MOVED,	 /* p: struct moved_client, the receiver's                     */
	WORKER_DRAIN,	 /* finish what clients have sent, within `number` ms          */
	WORKER_LEAVE,	 /* the same, but clients go to another process: process/takeover.c    */
	WORKER_TRACE,	 /* p: struct trace, one reference                             */
	WORKER_TOUR, /* p: struct tour, the receiver's: redis/clients/client_commands.c           */
	WORKER_MONITOR,	  /* p: struct monitor_line, the receiver's: redis/clients/monitor.c     */
	WORKER_REDIRECT,  /* p: struct redirect_mail, the receiver's: redis/tracking/redirect.c */
	WORKER_REPLAY,	  /* p: struct spool_batch: send it, and give it back           */
	WORKER_PUT_BACK,  /* p: json_t, one reference: element_file_take()              */
	WORKER_TKO,	  /* id: index of a destination; number: as of MAIN_TKO         */
	WORKER_DEAD_CONN, /* id: pool_server.id; dest_on_dead_conn() */
	WORKER_LOOKED_UP, /* a name that some worker waits for has been looked up */
	WORKER_STOP,	  /* close what is left and end the thread                      */
};

/* Shared by all workers, made by main before they start, constant but where noted. */
struct worker_shared {
	uint32_t threads;
	uint32_t monitor_count;	 /* atomic: clients that have sent MONITOR */
	struct worker **workers; /* [threads]; for their mailboxes, once there are clients */
	struct stats *stats;
	struct mailbox *main;
	uint32_t *listener_clients;	  /* [LISTENERS_MAX], atomic: open clients */
	uint64_t started_us;		  /* wall clock */
	const char *client_name;	  /* of our connections to servers; NULL: none */
	uint64_t lease_until_us;	  /* atomic; clock_boot_us(); 0: never granted */
	uint64_t attended_until_us;	  /* atomic; see struct core */
	struct spool *spool;		  /* deletes for servers that are down; or NULL */
	char *journal_folder;		  /* routes/heal/heal_journal.h; NULL: none */
	struct heal_board heal_board;	  /* it has its own lock */
	char *element_folder;		  /* redis/blocking/element_file.h; NULL: none */
	struct mcrouter_history *history; /* NULL: the program is not called mcrouter */
	struct snapshot_progress snapshots;
	uint32_t client_id_base;  /* set before the first client comes */
	uint64_t config_tried_s;  /* atomic; wall clock: the last reload; 0: none */
	uint64_t config_failures; /* atomic: reloads that were refused */
};

struct client_conn;

/* What session/ needs of the commands, which lie above it. */
struct client_hooks {
	/* Ends the client's BLPOP or its like, if there is one. */
	void (*end_wait)(struct client_conn *c);
	/* The client is closed: frees what any command keeps for it. */
	void (*end_commands)(struct client_conn *c);
	/* Answers a command of the proxy itself, which was part of a transaction. */
	void (*answer_local)(struct client_conn *c, const struct route *entry,
			     const struct command *cmd);
	/* A SELECT in a transaction has run. Returns NULL, or why the client cannot follow. */
	const char *(*select)(struct client_conn *c, int64_t number);
	/* A write of a client with `tracking` has got an error. */
	void (*on_failed_write)(struct client_conn *c);
	/* CMD_ECHOES: prepares the miss that stands for a failure of this request. */
	void (*keep_miss)(struct client_conn *c, struct request *req);
};

/* session/replies.c and worker/client.c: clients that have replies to send. */
struct worker_output {
	/* They are flushed at the end of this turn, oldest first: that lowers p99 by a tenth. */
	struct client_conn *dirty, **dirty_tail;
	struct client_conn *corked; /* may wait for more replies */
	struct io_timer cork_timer;
};

/* redis/blocking/blocking.c: clients that wait for an element. */
struct worker_waits {
	struct waiters *waiters; /* NULL: no client has waited yet */
	LIST_HEAD(, put_back) put_backs;
	uint32_t takes; /* requests that may bring an element, or put one back */
};

/* redis/transaction/own_lanes.c: clients that have connections of their own, or wait for them. */
struct worker_watches {
	struct guard **guards; /* [count], by own lane; NULL: the lane is free */
	uint32_t count;
	uint32_t lent;
	uint32_t promised; /* to clients that were woken, and have not taken theirs yet */
	uint32_t limit;	   /* clients wait when so many are lent */
	uint32_t needed;   /* no lane from this one on was lent since trimmed_s */
	uint32_t trimmed_s;
	uint64_t moved_us; /* when a lane last came back, or was lent without a wait */
	TAILQ_HEAD(, lane_wait) queue;
	struct io_timer tick; /* runs while clients wait */
};

/* redis/pubsub/pubsub.c */
struct worker_pubsub {
	LIST_HEAD(, hub) hubs; /* one for each pool that has subscribers */
};

/* redis/clients/monitor.c */
struct worker_monitors {
	struct client_conn **clients; /* [count] */
	uint32_t count;		      /* atomic */
	bool has_gap;		      /* atomic: a line was not mailed */
	size_t mailed_bytes;	      /* atomic: of lines that wait in the mailbox */
};

/* redis/clients/pause.c */
struct worker_pauses {
	LIST_HEAD(, pause) list; /* one for each pool under CLIENT PAUSE */
};

/* worker/memory.c: while memory_max is reached. */
struct worker_shortage {
	struct io_timer timer; /* runs while clients wait for memory */
	size_t largest_bytes;  /* atomic: of the client that this worker would close; 0: none */
	uint32_t close_from_s; /* when the shortage has lasted too long; 0: there is none */
	uint32_t told_s;       /* when the log last said that memory is short */
};

/* worker/own_store.c */
struct worker_own_store {
	bool is_asked;
	bool is_away; /* atomic */
};

struct worker {
	struct core core;
	struct worker_shared *shared;
	const struct client_hooks *hooks;
	struct mailbox mail;
	LIST_HEAD(, client_conn) clients;
	LIST_HEAD(, store_pipe) pipes; /* worker/store_pipe.h */
	struct client_conn *sender;    /* the client whose requests are being started; or NULL */
	struct freelist client_pool;
	struct worker_output output;
	struct worker_waits waits;
	struct worker_watches watches;
	struct worker_pubsub pubsub;
	struct worker_monitors monitors;
	struct worker_pauses pauses;
	struct worker_shortage shortage;
	struct worker_own_store own_store;
	struct io_timer second;
	struct io_timer hello_timer; /* redis/hello.c: runs while a HELLO waits for a server */
	struct io_timer fence_timer; /* redis/clients/database_fence.c: runs while clients wait */
	uint32_t client_count;	     /* atomic: main reads it to choose a worker */
	uint32_t next_client_id;
	uint32_t entry_clients[ENTRIES_MAX];  /* this worker's, by listener */
	struct pool_slot *slots[ENTRIES_MAX]; /* metrics of the listener's pool; NULL: none */
	/* The largest replies of the last seconds had up to 2^this bytes; 0: they were small. New
	 * clients begin with so few requests at a time that others do not wait long behind them. */
	uint8_t large_bits[ENTRIES_MAX];
	/* How clients of a listener speak, also when it leads nowhere any more. */
	const struct codec *codecs[ENTRIES_MAX];
	struct codec_limits limits[ENTRIES_MAX]; /* the pool's, and meta_find_out()'s */
	bool meta_waits;			 /* clients are paused until servers answer */
	uint64_t adopted_serial;  /* atomic: the snapshot that new requests are routed by */
	uint32_t squeeze_after_s; /* then it frees all spare buffers; 0: not due */
	uint32_t wrong_passwords; /* of late: guesses.c */
	struct trackers trackers; /* for the next two */
	struct local_caches caches;
	struct worker_tracking *tracking;   /* redis/tracking; NULL: no client has used it yet */
	struct slots_wait *slots_waits;	    /* redis/slots_wait.h */
	LIST_HEAD(, kept_catalog) catalogs; /* redis/catalogs.h */
	bool draining, leaving, stopping;
	bool drained; /* main was told */
	pthread_t thread;
	struct noted_slow noted_slow;
};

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

static inline struct listener_role worker_role(const struct worker *w, uint16_t listener)
{
	const struct snapshot *s = w->core.view ? w->core.view->snapshot : NULL;
	return s && listener < s->entry_count ? s->roles[listener] : (struct listener_role){ 0 };
}

/* Set `codecs` and `limits` to what the snapshot says. */
void worker_set_codecs(struct worker *w, const struct snapshot *s);

#endif

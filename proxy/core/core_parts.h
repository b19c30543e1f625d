/* core_parts.h - the parts of struct core, which holds all state of one worker thread. There is one
 * small struct for each module that keeps state there.
 *
 * The parts are embedded in struct core, so reading a field needs no extra pointer. Each part's
 * comment names its module, and only that module writes the part. The worker's event loop reads
 * some fields to see whether work is left in the current iteration.
 *
 * A *snapshot* is an immutable version of the topology, with its pools and routes.
 *
 * Threads:   the worker's own, except for fields marked as atomic.
 */
#ifndef TWINRING_PROXY_CORE_CORE_PARTS_H
#define TWINRING_PROXY_CORE_CORE_PARTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/list.h"
#include "common/base/slice.h"
#include "common/net/io.h"

struct answer;
struct core;
struct dest;
struct request;

/* core.c: the limit on the buffers of all workers. */
struct buffer_limit {
	uint64_t max; /* bytes; 0: no limit */
	/* A quarter of this worker's share of `max`. It is huge if there is no limit. */
	uint64_t quarter;
	uint64_t low; /* this worker's share of `max`: see core_is_low() */
	/* The metrics of all `peer_count` workers, including this one. */
	const struct worker_slot *peers;
	uint32_t peer_count;
};

/* What has happened in this iteration of the event loop. The worker resets it. */
struct core_turn {
	uint32_t replies;
	bool left_some;	    /* a socket has more input than was read in this iteration */
	size_t large_bytes; /* bytes of large requests that were read */
};

/* request.c: requests that failed at once. They are answered at the end of the loop iteration. */
struct core_deferred {
	struct request *first, **tail;
};

/* server/conn: the connections to servers. */
struct core_conns {
	const struct conn_events *events; /* the callbacks through which connections report */
	/* Connections that have bytes to send in this loop iteration. */
	struct conn *dirty, **dirty_tail;
	/* Connections for CLIENT TRACKING that have bytes to send:
	 * server/tracking/report_link.c. */
	struct report_link *dirty_links;
	LIST_HEAD(, conn) active; /* connections that are connecting, or wait for a reply */
	struct io_timer sweep;	  /* checks timeouts while `active` is not empty */
	uint32_t in_flight;	  /* how many requests are waiting for a server */
	uint64_t sweep_due_us;
	/* Called at `inflight_max`. The client that has sent the request starts no other until all
	 * its requests are answered. */
	void (*hold_sender)(struct core *core);
};

enum { LARGE_BYTES_LEAST = 1000 };

/* trace.c and sample.c: which requests are *inspected*, that is, traced in the log or sampled for
 * statistics. core_now() sets `traces`. */
struct core_inspection {
	bool traces;	    /* some requests are traced in the log: REQ_TRACED */
	uint32_t countdown; /* the number of requests until the next inspection */
	/* A request or reply of at least this size is recorded as large: stats/heavy.h. */
	uint64_t large_bytes;
	/* A request that took at least this long is recorded as slow: stats/notable.h. */
	uint64_t slow_us;
	/* Selects requests that are traced even if the verbosity is below 8. May be NULL. */
	struct trace *trace;
	/* The next sample for statistics is due after `countdown` + `put_off` requests. Normally
	 * `put_off` is 0. But while `traces` is set, every request must be inspected, so
	 * `countdown` stays at 1. The rest of the distance to the next sample is then kept in
	 * `put_off`. */
	uint32_t put_off;
	uint32_t sample_gap; /* on average, one request in this many is sampled */
	/* The remaining members are reset every second. */
	uint32_t sample_count, large_count;
	uint64_t sampled_requests; /* how many requests the samples represent */
};

/* server/destination.c: the state of all servers together, and the callbacks for their answers. */
struct core_servers {
	/* Atomic: how many servers we are still asking for their label. A label is a key on the
	 * server, from which the proxy can tell whether its own topology is outdated. A starting
	 * proxy waits for this count to reach 0 before it serves clients. It stops waiting after
	 * LABELS_WAIT_US, or when the agent confirms the topology. */
	uint32_t labels_awaited;
	/* Atomic counters:
	 * - down: servers that are marked down;
	 * - fenced: servers that must not be used, because our topology is too old for them;
	 * - unresolved: requests that have timed out, but may still run.
	 * While these counters are 0, the main thread need not read the gauges of each server. */
	uint64_t down, fenced, unresolved;
	/* The servers that may have open connections, for dests_on_second(). */
	LIST_HEAD(, dest) connected;
	/* Called when a server has reported whether it supports memcached's meta commands. The call
	 * is made at once, not at the end of the loop iteration, so that the answer already applies
	 * to the next request. */
	void (*on_meta)(struct core *core);
	/* Called when a Redis server has reported whether it speaks RESP3. It is NULL while no
	 * client waits for that. */
	void (*on_resp3)(struct core *core);
	/* The clients that must read from the primary (retry/replica_readers.h). It is NULL until a
	 * pool reads from replicas. */
	struct replica_readers *readers;
};

/* server/site_link.c: forwards writes to other sites (data centers). */
struct core_sites {
	struct site_link *links; /* a list, with one link for each site that was written to */
	uint16_t writes;	 /* the number for the next write: see site_mark_write() */
};

/* routes/heal: repairs the racks that have missed writes. Each rack holds one replica of all
 * keys. */
struct core_heal {
	/* True if some rack may have missed a write, for example because a connection has broken.
	 * Each request must then check whether its keys are affected. */
	bool is_wary;
	/* True while data is being copied into the local server of this Dynomite node. The node is
	 * then in the state writes_only. */
	bool own_store_fills;
	/* Writes in flight are recorded in a journal, which survives a crash of the proxy. */
	bool has_journals;
	/* A worker that is shutting down waits for repairs until this time (heal_on_drain()). It is
	 * 0 if the worker is not waiting. */
	uint64_t wait_until_us;
	uint32_t route_count;
	struct heal_board *board;  /* shared by all workers */
	struct heal_route *routes; /* the newest snapshot's routes that write to racks */
	struct healer *healers;	   /* a list; NULL: no snapshot has had racks */
	struct io_timer tick;
};

/* retry/queue.c: requests that wait for a Redis primary, or are sent again. */
struct stray_pop;
struct core_retry {
	struct retry_queue *queues; /* a hash table; NULL: there are no retry queues */
	/* The queues that run at the end of this loop iteration. */
	struct retry_queue *due, *last_due;
	uint32_t entry_count; /* the number of requests in all queues */
	bool awaits_turn_end, has_departure, is_closing;
	const struct retry_hooks *hooks; /* server/base/retry_hooks.h */
	void (*on_stray_pop)(struct core *core, const struct stray_pop *pop);
};

/* routes/multi.c: splits requests with several keys among their servers. */
struct core_multi {
	struct multi_scratch *scratch; /* NULL before the first request with several keys */
	/* The nesting depth of the requests that are being split now. */
	uint32_t splits;
};

/* routes: the state of the route types. */
struct core_routes {
	/* Scratch space for the route tree. It is NULL until a request needs it. */
	struct tree_legs *legs;
	/* The requests that wait at an OutstandingLimitRoute; NULL: there are none. */
	struct turns *turns;
	LIST_HEAD(, delay) delays; /* answers that a LatencyInjectionRoute holds back */
	bool hurries;		   /* the worker is exiting, so answers are no longer delayed */
	/* Makes the client of `req` wait: the client's later requests start only after `req` is
	 * answered. */
	void (*hold_client)(struct request *req);
	/* Called when a read of this client has failed in a pool with `on_error: miss`. May be
	 * NULL. */
	void (*on_failure_as_miss)(struct core *core, uint32_t client);
	/* Answers a read whose reply has an empty value: routes/moving/foreign_leases.h. */
	void (*on_empty_value)(struct dest *d, struct request *req, const struct answer *a);
	const struct gutter_hooks *gutter; /* server/base/gutter_hooks.h */
};

/* routes/moving: keys that move to another server. A *flow* is a client's request that needs
 * several requests to servers. */
struct core_flows {
	struct flows *all;    /* NULL before the first flow */
	struct flow *ready;   /* flows that start or continue in this loop iteration */
	uint32_t older_count; /* how many flows began under an earlier snapshot */
	uint32_t generation;  /* incremented for each new snapshot */
	/* After every `reads_per_import` plain reads of moving keys, the proxy moves ("imports")
	 * the key being read to its new server. This field counts the reads since the last
	 * import. */
	uint32_t read_count;
	uint32_t reads_per_import;   /* only tests set it; 0: use the default */
	struct key_imports *imports; /* keys that are being moved; NULL before the first */
};

#endif

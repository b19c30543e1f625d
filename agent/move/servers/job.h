/* job.h - what every part of a job may know: its plan, its servers, and how it goes.
 *
 * The pipeline and the chores keep their own state, in arrays with one element for each node. They
 * read what stands here. They write only the members that say so.
 *
 * Threads:   the loop's.
 * Ownership: nodes.h builds and frees it.
 * Errors:    see outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_JOB_H
#define TWINRING_AGENT_MOVE_SERVERS_JOB_H

#include "agent/move/servers/pace.h"
#include "agent/move/servers/plan.h"
#include "agent/server/replica_wait.h"
#include "common/base/list.h"
#include "common/client/server_conn.h"
#include "common/proto/redis/redis_clock.h"
#include "common/proto/redis/redis_digest.h"
#include "common/proto/redis/redis_import.h"
#include "common/ring/ring.h"

enum {
	MOVER_TURN_US = 10000,
	MOVER_ASLEEP_US = 2000000, /* an agent that was stopped for longer gives the job up: less
				    * than MOVER_LEASE_S                                  */
	MOVER_LEASE_S = 5,	   /* memcached: the lease on a key that is promoted; proxies take
				    * the same                                            */
	/* So many keys are listed at the cost of one key moved or deleted. */
	MOVER_SCAN_PER_KEY = 25,
	/* So many keys are scanned, or kept copies deleted, at the same cost. */
	MOVER_DROP_PER_KEY = 100,
	MOVER_TIMEOUT_MS = 10000, /* without an answer for so long a connection ends     */
	/* The largest item of memcached (-I), or a field of Redis with its value: neither is cut.
	 */
	MOVER_ANSWER_MAX = (1 << 30) + (16 << 20),
	/* memcached cannot send a value in pieces, and its largest item (-I) has 1 GiB. */
	MOVER_MC_ANSWER_MAX = (1 << 30) + (1 << 20),
	MOVER_WHY_MAX = 400,
	MOVER_IDENTITY_MAX = 64,
};

/* A server's state in servers/latency.c. */
struct mover_latency {
	uint64_t pinged_us; /* when the PING was sent; 0: none is under way */
	uint64_t ping_at_us, count_at_us;
	uint64_t fastest_ping_us; /* 0: not known */
	uint64_t last_ping_us[2];
	bool is_counting;	 /* its statistics were asked for ... */
	uint64_t answered_bytes; /* ... when it had answered so much of the job's requests */
	uint64_t busy_count, network_us; /* round trips so far, and their time on the network */
	uint64_t wait_count; /* the pipeline counts its waits for replicas, as these send bytes */
	struct client_traffic clients;
	struct server_cpu cpu;
	struct time_share share;
};

/* What requests.c has to know of a server. Who sends a paced request, counts it here. */
struct mover_requests {
	uint32_t under_way;    /* paced requests without an answer */
	uint32_t keys_waiting; /* in its batches */
	bool has_listed_last;  /* no batch was sent since the last SCAN */
};

/* A target's state in protection.c. */
struct mover_protection {
	bool is_missing; /* the job waits until a replica is in step */
	bool must_prove; /* it has got keys, and `look` has not succeeded since all had moved */
	struct replica_wait look; /* asks whether a replica is in step */
	uint64_t look_at_us;
};

/* One server: an address and a database, whatever its names. */
struct mover_node {
	struct mover_job *m;
	uint32_t index;	      /* in m->nodes */
	const char *name;     /* texts of the job's own copy */
	const char *names[2]; /* in from and to; NULL: not part of that ring */
	struct endpoint endpoint;
	const struct pool_spec *pool; /* the first ring that has it */
	const struct server_spec *spec;
	struct server_login login;
	enum replica_rule rule;
	/* Where the coordinator promotes: see struct primary_place. Else "". */
	char history[LABEL_PROCESS_MAX];
	bool in[2];		     /* a live server of from, of to */
	bool lost;		     /* as a source: it may still be a target */
	bool abandoned;		     /* lost as a target, too */
	bool is_scanned;	     /* the job lists its keys */
	bool gives_keys, takes_keys; /* see mover_nodes_find_handovers() */

	bool was_down;			   /* its connection has failed at least once ... */
	bool has_broken;		   /* ... since the job is ready */
	char identity[MOVER_IDENTITY_MAX]; /* Redis: its run id; "": not known */
	bool run_known;			   /* ... a real one, not a substitute */
	enum redis_usage usage;		   /* Redis, as a source: what it evicts by */
	struct redis_clock clock;	   /* Redis, as a target; the pipeline sets it */

	/* conn: for requests to it as a source. sink: as a target, so that reading from the source
	 * may stop while its answers as a target still arrive. list: memcached's list of keys.
	 * ping: PINGs. */
	struct server_conn *conn, *sink, *list, *ping;
	struct server_conn *binary;	   /* see keys/mc_binary.h; NULL: not needed so far */
	LIST_HEAD(, mover_script) scripts; /* see script.h */
	bool refuses_digests;

	struct mover_latency latency;
	struct mover_rate rate;
	struct mover_requests requests;
	struct mover_protection protection;
	uint32_t incoming; /* the pipeline counts its keys that are on their way here */
};

/* All parts count here. */
struct mover_tally {
	uint64_t scanned, found, moved, deleted, bytes, errors, passes;
	uint64_t checked;  /* see struct mover_progress                           */
	uint64_t ended;	   /* keys that were worked on without a failure */
	uint64_t refused;  /* keys that the job gives up, as a server refuses them */
	double byte_guess; /* what a value has on average */
};

/* See outcome.h. */
struct mover_outcome {
	struct failure failure;	   /* that has ended the job; FAILURE_NONE: it has ended well */
	struct failure last_error; /* what is tried again */
	uint64_t turn_us, turn_wall_us; /* when the last turn began */
};

/* For the file that runs the job. */
struct mover_node_events {
	void (*on_up)(void *ctx,
		      struct mover_node *n); /* Redis: before it is asked who it is ... */
	void (*on_identified)(void *ctx, struct mover_node *n); /* ... and when it has answered */
	void (*on_down)(void *ctx, struct mover_node *n);	/* n->conn has failed */
	void (*on_list_down)(void *ctx, struct mover_node *n);	/* n->list has */
	void *ctx;
};

/* How chores hold the pipeline up, which knows none of them. */
struct pipeline_gates {
	/* May a key with a name of this length begin to move? If so, it does. */
	bool (*admits)(void *ctx, struct mover_node *src, struct mover_node *dst,
		       size_t name_bytes);
	/* memcached: may the pipeline empty this server now? */
	bool (*may_empty)(void *ctx, struct mover_node *n);
	void *ctx;
};

struct mover_job {
	struct io_loop *loop;
	enum mover_kind kind;
	enum protocol protocol;
	bool back, storage;
	bool strays; /* see mover_plan.unswept */
	char *mark;
	uint64_t move_max_bytes;
	struct mover_limits limits;
	const struct primary_watch *primaries;

	struct topology *pools; /* copies of from and to: their texts are borrowed by nodes */
	struct ring *rings[2];
	char hash_random[2];  /* ring i has no owners           */
	bool share_points;    /* one hash of a key serves both rings, as in the proxy */
	uint32_t *node_of[2]; /* server of pool i -> node        */
	struct mover_node *nodes;
	uint32_t node_count;
	bool ready; /* it is known which server each node is */
	bool handovers_known;
	struct mover_node_events events;
	struct redis_digests digests;

	struct io_timer timer;	     /* of the next turn */
	struct io_timer send_timer;  /* sends the requests that are due between two turns */
	struct io_timer share_timer; /* does so, too, when a server has time for the job again */
	bool paused;
	bool over; /* the job has ended */
	struct mover_outcome outcome;
	struct mover_tally tally;
};

/* After the callbacks of this turn of the loop, which may bring more keys. */
static inline void mover_send_soon(struct mover_job *m)
{
	if (!io_timer_armed(&m->send_timer)) io_timer_set(&m->send_timer, 0);
}

#endif

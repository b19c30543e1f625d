/* mover_impl.h - the state of a job, which the files of the mover share. README.md lists them.
 *
 * A pass over a server lists its keys once, and puts those that move into the spool. At the allowed
 * pace they are taken from there and worked on, many at a time. A key that fails is found again by
 * the next pass.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_IMPL_H
#define TWINRING_AGENT_MOVE_MOVER_IMPL_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/move/mover.h"
#include "agent/move/mover_notes.h"
#include "agent/move/pace.h"
#include "agent/move/spool.h"
#include "agent/server/redis_memory.h"
#include "agent/server/replica_wait.h"
#include "common/base/list.h"
#include "common/base/slice.h"
#include "common/client/server_conn.h"
#include "common/base/scratch.h"
#include "common/net/net.h"
#include "common/proto/redis/redis_batch.h"
#include "common/proto/redis/redis_clock.h"
#include "common/proto/redis/redis_digest.h"
#include "common/proto/redis/redis_tags.h"
#include "common/proto/redis/redis_import.h"
#include "common/ring/ring.h"

enum {
	MOVER_TURN_US = 10000,
	MOVER_ASLEEP_US = 2000000, /* an agent that was stopped for longer gives the job up: less
				    * than MOVER_LEASE_S                                  */
	MOVER_LEASE_S = 5,	   /* memcached: the lease on a key that is promoted; proxies take
				    * the same                                            */
	MOVER_WINDOW = 128,	   /* memcached: keys worked on at a time, per listed server */
	/* Keys on their way to one server: their lifetimes stand still meanwhile. */
	MOVER_INCOMING_MAX = 2048,
	/* So many keys are listed at the cost of one key moved or deleted. */
	MOVER_SCAN_PER_KEY = 25,
	/* So many keys are scanned, or kept copies deleted, at the same cost. */
	MOVER_DROP_PER_KEY = 100,
	MOVER_TIMEOUT_MS = 10000, /* without an answer for so long a connection ends     */
	MOVER_SPOOL_BYTES = 32 << 20,
	/* The largest item of memcached (-I), or a field of Redis with its value: neither is cut.
	 */
	MOVER_ANSWER_MAX = (1 << 30) + (16 << 20),
	/* memcached cannot send a value in pieces, and its largest item (-I) has 1 GiB. */
	MOVER_MC_ANSWER_MAX = (1 << 30) + (1 << 20),
	MOVER_WHY_MAX = 400,
	MOVER_IDENTITY_MAX = 64,
};

enum scan_state {
	SCAN_OFF,     /* this job does not list this server                   */
	SCAN_START,   /* a pass begins as soon as the connections stand       */
	SCAN_ASKED,   /* the server is listing, or about to                   */
	SCAN_LISTED,  /* all keys of this pass are in the spool, or were      */
	SCAN_RESTING, /* until rest_until_us, then SCAN_START                 */
	SCAN_DONE,
};

/* Parts of a job, in order; most jobs have only one. */
enum mover_stage {
	STAGE_SET_UP, /* the targets get libraries, settings, a delayed flush */
	STAGE_KEYS,   /* keys are listed and worked on                        */
	STAGE_COPY,   /* the replicas get what was done with the keys */
	STAGE_SAVE,   /* a store: targets save                           */
	STAGE_DROP,
	STAGE_COPY_LAST, /* the replicas get the rest */
};

/* What a memcached has said about its flush_all: mover_mc_flush.h. */
struct mover_flush {
	enum { FLUSH_UNKNOWN, FLUSH_ASKED, FLUSH_KNOWN, FLUSH_GIVEN, FLUSH_REFUSED } step;
	uint64_t oldest_s; /* when its last flush is or was due, by its own clock; 0: it had none */
	uint64_t uptime_s, date_s;
	uint64_t known_us;    /* when it said that */
	uint64_t due_us;      /* 0: no flush is to come */
	uint64_t told_left_s; /* see mover_flush_must_wait() */
};

enum { MOVER_EVENT_FLAGS_SIZE = 56 };

/* The keyspace notifications of one Redis process: mover_redis_events.h. */
struct node_events {
	enum { EVENTS_UNKNOWN, EVENTS_ASKED, EVENTS_KNOWN, EVENTS_GIVEN } step;
	char flags[MOVER_EVENT_FLAGS_SIZE];
	char name[160];		  /* for the log */
	bool has_told;		  /* `flags` is its answer: it allows CONFIG GET */
	struct mover_notes notes; /* which of its flags the mover has set */
};

/* What a Redis server does in STAGE_SET_UP: mover_redis_set_up.h. */
enum set_up_role {
	ROLE_NONE,
	ROLE_GIVES,	   /* it has what the pool has */
	ROLE_GETS_MISSING, /* it gets what it lacks */
	ROLE_GETS_EXACTLY, /* ... and must not have what the pool lacks */
};

struct node_set_up {
	enum set_up_role role;
	enum server_use use; /* only with ROLE_GETS_EXACTLY */
	bool is_asked, knows_use;
	bool has_broken; /* its connection, since the job is ready */
	struct mover_notes note;
};

/* What a server is at in STAGE_SAVE and STAGE_DROP. */
enum save_step {
	SAVE_RUN,	 /* ask: is it the process that took the first keys under this mark? */
	SAVE_GOT,	 /* ask: did it get any keys?                                   */
	SAVE_HOW,	 /* ask: does it write an AOF?                                  */
	SAVE_SYNC,	 /* it does: wait until the AOF is on the disk                  */
	SAVE_CONFIG,	 /* it does not; ask: does it write snapshots?                  */
	SAVE_SNAPSHOT,	 /* tell it to write one                                        */
	SAVE_WAIT,	 /* wait until the snapshot is written                          */
	SAVE_BLIND,	 /* no INFO: tell it to write one ...                           */
	SAVE_BLIND_WAIT, /* ... which is written when it accepts BGSAVE again         */
	SAVE_DONE,
	DROP_ANY,   /* ask: does it keep copies?              */
	DROP_SCAN,  /* delete them, and look for moving keys  */
	DROP_MARKS, /* delete the sets that name their marks  */
	DROP_DONE,
};

struct mover;
struct mover_node;

struct mover_key;

/* A key's state in mover_pieces.c. */
struct mover_pieces {
	enum { PIECES_OFF, PIECES_WAIT, PIECES_RUN } state;
	bool large;	 /* it goes in pieces because of its size */
	char cursor[48]; /* of the next piece; a stream's id is the longest */
	uint64_t bytes;	 /* read so far */
	void (*copied)(struct mover_key *k);
};

/* A server's state in mover_half_copies.c. */
struct mover_half_copies {
	uint64_t look_at_us;
	bool is_busy;		       /* a request is under way */
	char cursor[REDIS_CURSOR_MAX]; /* of the next list */
	struct scratch keys;	       /* of the last list, as bulk strings */
	struct slice key, unchecked;   /* point into `keys` */
};

/* The steps of a checkpoint, in order. */
enum checkpoint_step {
	STEP_NO_CHECKPOINT,
	STEP_LIST,	/* the targets list their records */
	STEP_COPY_KEYS, /* their replicas get the keys */
	STEP_SAVE_TARGETS,
	STEP_DROP,	 /* the sources delete the kept copies */
	STEP_COPY_DROPS, /* ... and so do their replicas */
	STEP_SAVE_SOURCES,
	STEP_NOTE, /* the sources note that they have saved */
	STEP_FREE, /* the targets delete the records */
};

/* A job's state in mover_checkpoint.c. */
struct mover_checkpoint {
	enum checkpoint_step step;
	bool only_notes; /* it frees nothing: the sources save, and note that */
	bool has_failed; /* a server may have restarted, or has not done its step */
	size_t name_bytes;
	uint64_t records_id; /* that the targets get */
	uint64_t retry_us;
	uint32_t count; /* that the job has begun */
};

struct name_queue {
	struct scratch bytes; /* bulk strings */
	size_t taken;
};

/* A server's state in mover_checkpoint.c. */
struct node_checkpoint {
	struct redis_memory memory;
	int64_t record_count, lasting_count; /* its records; those that the last checkpoint left */
	int64_t given_count, given_before; /* keys that it gave away; before the last checkpoint */
	uint64_t looked_us;
	double added_bytes, key_bytes; /* guesses: of the keys since that look; of the last key */
	bool is_looking;
	bool has_work, is_asked; /* in this step: requests are to be sent; one is under way */
	char cursor[REDIS_CURSOR_MAX];
	struct name_queue to_drop, to_free; /* as a source; as a target */
};

/* A target's state in mover_room.c. */
struct node_room {
	struct redis_memory memory;
	uint64_t looked_us;
	double added_bytes;  /* a guess: of the keys since that look */
	uint32_t full_looks; /* in a row */
	bool is_looking;
};

/* One key that is being worked on. */
struct mover_key {
	LIST_ENTRY(mover_key) link;   /* of src->busy */
	struct mover_node *src, *dst; /* src: the server that was listed                  */
	struct mover_node *owner;     /* SCRUB_TARGETS: the source, which must have the key */
	uint64_t hash, cas, size;
	uint32_t tries;
	double charged; /* taken from mover.byte_tokens for a value of unknown size */
	size_t held;	/* bytes of its value under way to dst: counted in mover.held */
	struct mover_pieces pieces;
	uint64_t records_id;	/* of dst, as known before the dump: see redis_import.h */
	enum redis_usage usage; /* as the first dump has told it: see struct redis_dump */
	uint32_t usage_value;
	LIST_ENTRY(mover_key) replica_link; /* of a list in a node's `copies` */
	void (*on_copied)(struct mover_key *k);
	STAILQ_ENTRY(mover_key) batch_link; /* of a node's `batches` */
	server_answer_fn on_answer;
	void (*read_again)(struct mover_key *k); /* these two: mover_clock.c */
	uint64_t time_asked_us;
	struct scratch value; /* its arguments for BATCH_RESTORE, until that is answered */
	uint32_t n;
	char key[];
};

/* A server's state in mover_replicas.c. */
struct mover_replicas {
	enum replica_rule rule;
	LIST_HEAD(, mover_key) arrived; /* keys that wait for the next batch */
	LIST_HEAD(, mover_key) batch;	/* keys of batch_wait */
	struct replica_wait batch_wait, all_wait;
	uint64_t wait_count; /* of batch_wait, so far */
	bool is_due;	     /* all_wait has not succeeded yet */
	uint64_t retry_us;   /* of all_wait; 0: it has not failed */

	/* As a target. */
	bool is_unprotected;	       /* the job waits until a replica is in step */
	LIST_HEAD(, mover_key) parked; /* keys that stay at their sources until then */
	struct replica_wait look;      /* asks whether a replica is in step */
	uint64_t look_at_us;
	bool must_prove; /* it has got keys, and `look` has not succeeded since all had moved */
};

/* The keys that wait for one step at one server: mover_batch.c. */
struct mover_batch {
	struct mover_node *node;
	enum redis_batch_step step;
	STAILQ_HEAD(, mover_key) keys;
	uint32_t sent; /* so many of the first are in the script that is under way */
	uint64_t sent_us;
	struct batch_size size; /* see mover_request_keys() */
};

/* A server's state in mover_latency.c. */
struct mover_latency {
	uint64_t pinged_us; /* when the PING was sent; 0: none is under way */
	uint64_t ping_at_us, count_at_us;
	uint64_t fastest_ping_us; /* 0: not known */
	uint64_t last_ping_us[2];
	bool is_counting;	 /* its statistics were asked for ... */
	uint64_t answered_bytes; /* ... when it had answered so much of the job's requests */
	uint64_t busy_count, network_us; /* round trips so far, and their time on the network */
	struct client_traffic clients;
	struct server_cpu cpu;
	struct time_share share;
};

/* One server: an address and a database, whatever its names. */
struct mover_node {
	struct mover *m;
	const char *name;     /* texts of the job's own copy */
	const char *names[2]; /* in from and to; NULL: not part of that ring */
	struct endpoint endpoint;
	const struct pool_spec *pool; /* the first ring that has it */
	const struct server_spec *spec;
	struct mover_replicas copies;
	/* Where the coordinator promotes: see struct primary_place. Else "". */
	char history[LABEL_PROCESS_MAX];
	struct server_login login;
	bool in[2];			   /* a live server of from, of to */
	bool discard_leftovers;		   /* see struct mover_plan */
	bool lost;			   /* as a source: it may still be a target */
	bool was_down;			   /* its connection has failed at least once */
	bool abandoned;			   /* lost as a target, too */
	uint64_t records_id;		   /* Redis: what it has told as a target; 0: nothing */
	enum redis_usage usage;		   /* Redis: what it evicts by */
	struct redis_clock clock;	   /* Redis, as a target */
	char identity[MOVER_IDENTITY_MAX]; /* Redis: its run id; "": not known */
	bool run_known;			   /* ... a real one, not a substitute */

	/* conn: for requests to it as a source. sink: as a target, so that reading from the source
	 * may stop while its answers as a target still arrive. list: memcached's list of keys.
	 * ping: PINGs. */
	struct server_conn *conn, *sink, *list, *ping;
	struct server_conn *binary; /* see mover_mc_binary.h; NULL: not needed so far */
	struct mover_latency latency;
	struct mover_rate rate;
	struct mover_half_copies half_copies;
	struct node_checkpoint checkpoint;
	struct node_room room;
	struct mover_batch batches[BATCH_STEPS];
	bool has_listed_last;		   /* no batch was sent since the last SCAN */
	LIST_HEAD(, mover_script) scripts; /* see mover_script.h */
	bool refuses_digests, refuses_to_save;
	enum { DUMPS_TAKEN, DUMPS_ASKED, DUMPS_REFUSED } dumps; /* mover_redis_refuse_dumps() */

	enum scan_state scan;
	uint64_t rest_until_us;
	uint32_t rest_ms;
	struct mover_spool spool;
	LIST_HEAD(, mover_key) busy;
	uint32_t busy_count;
	bool has_pieces;   /* false: no busy key goes in pieces */
	uint32_t incoming; /* busy keys of all servers that move here */
	bool has_strays;   /* other servers may have old copies of its keys: mover_plan.owners */
	uint64_t received; /* Redis: keys that have moved here, and so are nowhere else */
	double unseen;	   /* bytes of values that it was asked for and has not sent: a guess */
	uint64_t total;	   /* keys that it says it has */
	uint64_t pass_listed, pass_found, pass_failed;
	uint64_t pass_wanted; /* as pass_found, but also outside of the spool's range */
	uint32_t idle_rounds; /* rounds in a row in which the job moved and deleted nothing */
	uint64_t worked_at;   /* keys that the job had moved and deleted when this round began */
	uint64_t left;	      /* see mover_node_estimate() */
	bool left_known;
	bool left_counted; /* ... from a whole list */
	uint32_t rounds;   /* that are over; a round is one pass for each range of the spool */
	uint64_t round_found, round_big; /* keys of this round: that move; that stay */
	uint64_t round_leftover;	 /* ... that their owner does not have          */
	uint64_t round_others;		 /* ... the same, but they do not move here      */
	char *leftover;			 /* one of the latter, printable                */
	uint64_t cursor;		 /* Redis: of the next SCAN                     */
	uint64_t scan_at_us;		 /* ... and when it may be sent                 */
	bool scan_asked;		 /* ... one is under way                        */
	uint64_t scan_sent_us;
	uint32_t scan_count;   /* its COUNT */
	double fastest_scan_s; /* for each key of a SCAN; 0: not known */
	uint64_t drop_scanned; /* keys, in STAGE_DROP */
	uint64_t stayed;       /* ... those of them that should have moved */
	char *kept_marks;      /* Redis: " 7.3 7.5 ": it keeps copies of keys under these marks */
	enum save_step save;
	bool save_asked; /* ... and a question of that step is not answered     */
	uint64_t save_at_us;
	uint32_t dropping;	  /* scripts that delete copies, without an answer         */
	bool drop_failed;	  /* ... one has failed: go through the copies once more   */
	struct scratch functions; /* Redis: its answer to FUNCTION LIST          */
	uint32_t functions_asked; /* questions on functions without an answer    */
	struct mover_notes functions_notes;
	struct node_set_up set_up;
	struct mover_flush flush;
	struct node_events events;
	struct events_copy *events_copies; /* one for each listed copy of a new server, or NULL */
	bool functions_known;
	bool is_crawling;	     /* memcached: its crawler runs */
	int64_t lister_count;	     /* ... for so many other clients */
	bool no_list;		     /* memcached: it gives keys away, and cannot list them */
	bool gives_keys, takes_keys; /* see mover_nodes_find_handovers() */
	bool list_all;		     /* memcached: LRU by LRU, not by the hash table */
	bool has_meta;		     /* memcached: its version knows the meta commands */
};

struct mover_big {
	const char *server;
	char *key;
	uint32_t n;
	uint64_t bytes;
	char why[MOVER_WHY_MAX / 2];
};

struct mover_ops {
	/* In SCAN_START, when the connections stand: begin to list. */
	void (*list)(struct mover_node *n);
	/* In SCAN_ASKED, when there is room in the spool: ask for more keys. NULL: they come by
	 * themselves. */
	void (*more)(struct mover_node *n);
	/* Begin with a key: k->src and what the spool knew are set; k is mover_key_done()'s. */
	void (*work)(struct mover_key *k);
	/* In each turn, unless the job is paused: go on with busy keys that wait. May be NULL. */
	void (*turn)(struct mover_node *n);
	/* Nothing failed in this round: must there be another one all the same? */
	bool (*again)(const struct mover_node *n);
	/* A connection to this node was made: find out which server it is. May be NULL. */
	void (*identify)(struct mover_node *n);
};

struct mover_tally {
	uint64_t scanned, found, moved, deleted, bytes, errors, passes;
	uint64_t checked; /* see struct mover_progress                           */
	uint64_t ended;	  /* keys that were worked on without a failure */
	uint64_t refused; /* keys that the job gives up, as a server refuses them */
};

/* The keys that have ended lately, and the time that they took: mover_eta.c. */
struct mover_speed {
	double keys, seconds;
	uint64_t ended_before;
};

struct mover {
	struct io_loop *loop;
	const struct mover_events *events;
	void *ctx;
	enum mover_kind kind;
	enum protocol protocol;
	bool back, storage;
	bool strays; /* see mover_plan.unswept */
	bool keeps_both;
	enum mover_stage stage;
	struct mover_checkpoint checkpoint;
	bool lacks_room; /* see mover_room.h */
	char *mark;
	uint64_t move_max_bytes;
	struct mover_limits limits;
	const struct mover_ops *ops;
	const struct primary_watch *primaries;

	struct topology *pools; /* copies of from and to: their texts are borrowed by nodes */
	struct ring *rings[2];
	char hash_random[2];  /* ring i has no owners           */
	bool share_points;    /* one hash of a key serves both rings, as in the proxy */
	uint32_t *node_of[2]; /* server of pool i -> node        */
	struct mover_node *nodes;
	uint32_t node_count;

	struct io_timer timer;
	struct io_timer send_timer;  /* sends the batches and the waits for replicas that are due */
	struct io_timer share_timer; /* does so, too, when a server has time for the job again */
	struct redis_digests digests;
	struct mover_speed speed;
	uint64_t turn_us, turn_wall_us; /* of the last turn */
	uint64_t second_us;		/* when on_progress was last called */
	uint64_t flush_due_us;		/* memcached: of the pool's delayed flush_all; 0: none */
	bool paused;
	bool over, ok;	/* the job has ended; well */
	bool told;	/* ... and on_done was called */
	bool ready;	/* it is known which server each node is */
	bool has_roles; /* see enum set_up_role */
	uint32_t function_rounds;
	bool handovers_known;
	bool held_up; /* nothing is read from the sources: too many values are under way */
	bool revived; /* copies have taken the place of lost keys, and are not saved yet */
	struct failure failure;	   /* that has ended the job */
	struct failure last_error; /* what was tried again */
	size_t held;		   /* bytes of values between source and target */
	double byte_tokens;	   /* may fall below 0: sizes are known only afterwards */
	double byte_guess;	   /* what a value has on average */
	uint64_t byte_at_us;
	struct mover_tally tally;
	uint64_t worked_before; /* moved and deleted, a second ago */
	double per_s;		/* smoothed                        */
	struct mover_big bigs[MOVER_BIG_KEYS_MAX];
	uint32_t big_count; /* of them kept */
	uint32_t big_told;  /* of them  */
};

extern const struct mover_ops mover_mc_ops;

/* After the callbacks of this turn of the loop, which may bring more keys. */
static inline void mover_send_soon(struct mover *m)
{
	if (!io_timer_armed(&m->send_timer)) io_timer_set(&m->send_timer, 0);
}

static inline struct slice mover_key_slice(const struct mover_key *k)
{
	return (struct slice){ k->key, k->n };
}

#endif

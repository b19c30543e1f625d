/* pipeline_state.h - the state of the pipeline, which only the files of this folder see.
 *
 * A pass over a server lists its keys once, and puts those that move into the spool. At the allowed
 * pace they are taken from there and worked on, many at a time. A key that fails is found again by
 * the next pass.
 *
 * Threads:   the loop's.
 * Ownership: pipeline.c makes and frees all state.
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_PIPELINE_STATE_H
#define TWINRING_AGENT_MOVE_KEYS_PIPELINE_STATE_H

#include "agent/move/keys/spool.h"
#include "agent/move/servers/nodes.h"
#include "agent/move/servers/outcome.h"
#include "agent/move/servers/requests.h"

enum {
	MOVER_WINDOW = 128, /* memcached: keys worked on at a time, per listed server */
	/* Keys on their way to one server: their lifetimes stand still meanwhile. */
	MOVER_INCOMING_MAX = 2048,
};

enum scan_state {
	SCAN_START,   /* a pass begins as soon as the connections stand       */
	SCAN_ASKED,   /* the server is listing, or about to                   */
	SCAN_LISTED,  /* all keys of this pass are in the spool, or were      */
	SCAN_RESTING, /* until rest_until_us, then SCAN_START                 */
	SCAN_DONE,
};

struct mover_key;
struct key_server;

/* A key's state in keys/pieces.c. */
struct mover_pieces {
	enum { PIECES_OFF, PIECES_WAIT, PIECES_RUN } state;
	bool large;	 /* it goes in pieces because of its size */
	char cursor[48]; /* of the next piece; a stream's id is the longest */
	uint64_t bytes;	 /* read so far */
	void (*copied)(struct mover_key *k);
};

/* One key that is being worked on. */
struct mover_key {
	LIST_ENTRY(mover_key) link;   /* of src->busy */
	struct key_server *src, *dst; /* src: the server that was listed                  */
	struct key_server *owner;     /* SCRUB_TARGETS: the source, which must have the key */
	uint64_t hash, cas, size;
	uint32_t tries;
	double charged; /* taken from key_pipeline.byte_tokens for a value of unknown size */
	size_t held;	/* bytes of its value under way to dst: counted in key_pipeline.held */
	struct mover_pieces pieces;
	uint64_t records_id;	/* of dst, as known before the dump: see redis_import.h */
	enum redis_usage usage; /* as the first dump has told it: see struct redis_dump */
	uint32_t usage_value;
	LIST_ENTRY(mover_key) replica_link; /* of a list in a server's `copies` */
	void (*on_copied)(struct mover_key *k);
	STAILQ_ENTRY(mover_key) batch_link; /* of a server's `batches` */
	server_answer_fn on_answer;
	void (*read_again)(struct mover_key *k); /* these two: keys/clock.c */
	uint64_t time_asked_us;
	struct scratch value; /* its arguments for BATCH_RESTORE, until that is answered */
	uint32_t n;
	char key[];
};

/* A server's state in key_replicas.c. */
struct mover_replicas {
	LIST_HEAD(, mover_key) arrived; /* keys that wait for the next batch */
	LIST_HEAD(, mover_key) batch;	/* keys of batch_wait */
	LIST_HEAD(, mover_key) parked;	/* keys that stay at their sources until it has a replica */
	struct replica_wait batch_wait;
};

/* The keys that wait for one step at one server: batch.c. */
struct mover_batch {
	struct mover_batch_pace pace;
	STAILQ_HEAD(, mover_key) keys;
	uint32_t sent; /* so many of the first are in the script that is under way */
};

/* A server's state in redis_list.c. */
struct redis_listing {
	uint64_t cursor; /* of the next SCAN */
	uint64_t at_us;	 /* when it may be sent */
	bool is_asked;	 /* one is under way */
	uint64_t sent_us;
	uint32_t count;	  /* its COUNT */
	double fastest_s; /* for each key of a SCAN; 0: not known */
	char *kept_marks; /* " 7.3 7.5 ": it keeps copies of keys under these marks */
};

/* A server's state in mc_list.c. */
struct mc_listing {
	bool is_crawling;     /* its crawler runs */
	int64_t lister_count; /* ... for so many other clients */
	bool list_all;	      /* LRU by LRU, not by the hash table */
	bool has_meta;	      /* its version knows the meta commands */
};

/* The keys of one pass. */
struct pass_counts {
	uint64_t listed, found, failed;
	uint64_t wanted; /* as `found`, but also outside of the spool's range */
};

/* The keys of one round, which is one pass for each range of the spool. */
struct round_counts {
	uint64_t found, big; /* that move; that stay */
	uint64_t leftover;   /* that their owner does not have */
	uint64_t others;     /* the same, but they do not move here */
};

/* What the pipeline does at one node. */
struct key_server {
	struct key_pipeline *pipeline;
	struct mover_job *m;
	struct mover_node *node;
	bool discard_leftovers; /* see struct mover_plan */
	bool has_strays; /* other servers may have old copies of its keys: mover_plan.owners */

	enum scan_state scan; /* only with node->is_scanned */
	uint64_t rest_until_us;
	uint32_t rest_ms;
	struct redis_listing redis;
	struct mc_listing mc;
	bool no_list;	/* memcached: it gives keys away, and cannot list them */
	uint64_t total; /* keys that it says it has */
	struct pass_counts pass;
	struct round_counts round;
	char *leftover;	      /* mentions one of round.leftover */
	uint32_t rounds;      /* that are over */
	uint32_t idle_rounds; /* rounds in a row in which the job moved and deleted nothing */
	uint64_t worked_at;   /* keys that the job had moved and deleted when this round began */
	uint64_t left;	      /* see mover_node_estimate() */
	bool left_known;
	bool left_counted; /* ... from a whole list */

	struct mover_spool spool;
	LIST_HEAD(, mover_key) busy;
	uint32_t busy_count;
	bool has_pieces; /* false: no busy key goes in pieces */
	double unseen;	 /* bytes of values that it was asked for and has not sent: a guess */
	struct mover_batch batches[BATCH_STEPS];
	struct mover_replicas copies;
	uint64_t records_id; /* Redis: what it has told as a target; 0: nothing */
	uint64_t received;   /* Redis: keys that have moved here, and so are nowhere else */
};

struct mover_big {
	const char *server;
	char *key;
	uint32_t n;
	uint64_t bytes;
	char why[MOVER_WHY_MAX / 2];
};

/* What memcached and Redis do differently. */
struct mover_ops {
	/* In SCAN_START, when the connections stand: begin to list. */
	void (*list)(struct key_server *n);
	/* In SCAN_ASKED, when there is room in the spool: ask for more keys. NULL: they come by
	 * themselves. */
	void (*more)(struct key_server *n);
	/* Begin with a key: k->src and what the spool knew are set; k is mover_key_done()'s. */
	void (*work)(struct mover_key *k);
	/* In each turn, unless the job is paused: go on with busy keys that wait. May be NULL. */
	void (*turn)(struct key_server *n);
	/* Nothing failed in this round: must there be another one all the same? */
	bool (*again)(const struct key_server *n);
};

extern const struct mover_ops mover_mc_ops, mover_redis_ops;

struct key_pipeline {
	struct mover_job *m;
	const struct mover_ops *ops;
	struct pipeline_gates gates;
	bool keeps_both;    /* see struct mover_plan */
	size_t held;	    /* bytes of values between source and target */
	bool held_up;	    /* nothing is read from the sources: too many values are under way */
	double byte_tokens; /* may fall below 0: sizes are known only afterwards */
	uint64_t byte_at_us;
	struct mover_big bigs[MOVER_BIG_KEYS_MAX];
	uint32_t big_count;
	struct key_server servers[]; /* by mover_node.index */
};

static inline struct slice mover_key_slice(const struct mover_key *k)
{
	return (struct slice){ k->key, k->n };
}

/* As mover_key_moves(). */
static inline bool key_finds_servers(const struct key_server *n, struct slice key,
				     struct key_server **src_out, struct key_server **dst_out)
{
	struct mover_node *src, *dst;
	const bool moves = mover_key_moves(n->m, key, &src, &dst);
	*src_out = src ? &n->pipeline->servers[src->index] : NULL;
	*dst_out = dst ? &n->pipeline->servers[dst->index] : NULL;
	return moves;
}

#endif

/* redis_flow.h - one Redis command whose keys move: what dual_redis.c, import_key.c and
 * import_tag.c share.
 *
 * Threads:   the worker's own.
 * Ownership: as flow.h.
 * Errors:    struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_REDIS_FLOW_H
#define TWINRING_PROXY_ROUTES_MOVING_REDIS_FLOW_H

#include "common/base/list.h"
#include "common/proto/redis/redis_tags.h"
#include "proxy/routes/moving/flow.h"

/* A key that moves; or all keys of a hash tag. */
struct redis_key {
	struct slice name;
	struct dest *source; /* where it may still be */
	bool lost;	     /* the source is lost for good, and is not asked */
	bool back;	     /* a rollback, after an abort */
	bool is_tag;
	uint8_t slice;	  /* of a tag: transition_slice() */
	bool has_arrived; /* in a group of read_run.h: the owner's answer counts */
	bool is_open;	  /* in a run: it has no answer yet */
};

/* How an import ended. Valid only during the call. */
struct import_end {
	enum import_how {
		IMPORT_MOVED,	   /* the source does not have the key (any more)              */
		IMPORT_STAYS,	   /* the key is at the source, and its value there counts     */
		IMPORT_UNFINISHED, /* this takes long: restart the flow, and continue */
		IMPORT_UNLISTED,   /* the keys of the tag are not known yet: ask again soon    */
		IMPORT_UNMARKED,   /* a cache has evicted its mark: ask again soon             */
		IMPORT_OTHER_MARK, /* a server has the mark of another step: wait for that step */
		IMPORT_UNSURE,	   /* it may be at the source, at the owner, or both: nothing may
				      be done */
	} how;
	enum err err;	    /* UNSURE: a request failed in the proxy ...                      */
	const char *server; /* ... and the ring name of its server */
	bool brought;	    /* MOVED: the source had the key until now                        */
	bool unrecorded;    /* MOVED: the owner is missing the record that a write would need */
	struct slice text;  /* STAYS, the two of marks, UNSURE without `err`: the client's error */
};

enum redis_rule {
	REDIS_AT_A,   /* the authority has it                                        */
	REDIS_HELD,   /* a read while writes are paused: at the source, then at the owner */
	REDIS_PARK,   /* a write while writes are paused */
	REDIS_IMPORT, /* first bring it to the owner                                         */
	REDIS_REFUSE, /* this proxy has lost touch                                   */
	REDIS_RULES
};

struct redis_flow;
typedef void (*import_done_fn)(struct redis_flow *f, const struct import_end *end);

/* A flow's part in an import. Of the flows that need the same one, the first leads it, and the
 * others follow: they get the leader's end, in the order in which they came. */
struct import_turn {
	struct redis_flow *flow;
	const struct redis_key *key;
	import_done_fn done;
	uint64_t hash;
	uint32_t owner_breaks; /* dest.breaks when the import began */
	LIST_ENTRY(import_turn) leader;
	STAILQ_HEAD(, import_turn) followers;
	STAILQ_ENTRY(import_turn) follower;
};

/* The state of import_key.c. */
struct key_import {
	struct import_turn turn;
	bool drops;	   /* the owner only records the key as moved: the value is discarded */
	bool absent;	   /* the owner only records the key as moved: it has no value       */
	bool large;	   /* it goes in pieces because of its size                          */
	bool is_recorded;  /* the owner had a record of the key that is not released */
	bool only_recalls; /* for reads of an absent key: the owner only looks for a kept copy */
};

/* The state of import_tag.c. It lasts from one start of the flow to the next. */
struct tag_import {
	struct import_turn turn;
	uint8_t step;	      /* enum redis_tags_step: in flight */
	struct scratch names; /* of the batch, as bulk strings                          */
	uint64_t name_count;
	bool one_by_one;	       /* the batch goes key by key ...                          */
	size_t names_done;	       /* ... and is done up to this byte                        */
	struct redis_key one;	       /* ... and this key is being moved */
	bool scans_records;	       /* on the way back, after the scan of the keys            */
	char cursor[REDIS_CURSOR_MAX]; /* no list of keys exists, so we scan the source; else "" */
};

typedef void (*record_done_fn)(struct redis_flow *f, enum redis_record record);

/* The state of import_record.c. */
struct record_question {
	record_done_fn done;
	struct redis_flow *next; /* that shares the request */
	struct redis_flow *last; /* only of the first flow, which sends it */
	uint32_t count;		 /* the same */
};

/* The state of import_script.c: a script that was sent by its digest, and may need its text. */
struct script_call {
	struct dest *dest;
	const struct op_info *info;
	flow_answer_fn fn;
	struct slice eval, tail;
	struct buf *eval_buf, *tail_buf; /* references; without a tail NULL */
};

/* The state of import_clock.c. */
struct clock_question {
	struct import_turn *turn;
	void (*read_again)(struct redis_flow *f);
	uint64_t asked_us;
};

/* The state of joined_parts.c. */
struct joined_parts {
	struct redis_flow *next; /* that shares the command */
	flow_answer_fn done;	 /* only of the first flow, which sends it */
};

/* The state of read_run.c. */
struct run_member {
	struct redis_flow *leader, *next;
	uint64_t trip_us;		      /* the leader's: when the trip began ... */
	uint32_t open_calls;		      /* ... and its requests that are not answered */
	uint32_t owner_breaks, source_breaks; /* dest.breaks when the run began */
	uint32_t number;		      /* of the runs in its chain, up to itself */
	uint32_t source_hits;		      /* a group's keys that the source has answered */
	uint8_t state;			      /* enum member_state */
	uint8_t trip;			      /* the leader's: enum run_trip */
	bool is_asked, is_sent;		      /* this trip is for it; a request has it */
	bool is_open;			      /* a read behind it would be in the same run */
	bool is_from_source;		      /* its answer */
	bool is_given;			      /* on the way back: see struct redis_dump */
};

struct redis_flow {
	struct flow base;
	const struct transition *transition;
	const struct op_info *info; /* the client's command */
	struct redis_key *keys;	    /* those that move, then tags: &one, or in `memory` */
	struct redis_key one;
	struct buf *memory;
	uint64_t records_id; /* of the owner, as known when the last import began */
	uint64_t read_ms;    /* for the value that was read last: see struct redis_import */
	uint32_t key_count;
	uint32_t imported;     /* of these, so far */
	uint32_t owner_breaks; /* dest.breaks when it began to wait for its turn */
	bool awaits_turn;
	uint8_t rule;	   /* enum redis_rule */
	bool whole;	   /* `keys` are all that the command names, and all end up at the owner */
	bool moves_no_key; /* a plain read: read_run.h */
	bool may_read_at_source; /* if the first key stays there */
	bool brought;		 /* some of the keys were at the source until now */
	bool unrecorded;	 /* the owner does not know that some keys count as moved */
	bool deleted;		 /* DEL has discarded the value: it does not run at the owner */
	bool has_dropped;	 /* an import has discarded a value, or has tried to */
	struct answer held;	 /* a read's answer, until it is known to count */

	struct key_import key;
	struct tag_import tag;
	struct record_question record;
	struct script_call script;
	struct clock_question clock;
	struct joined_parts joined;
	struct run_member run;
	struct redis_flow *batch_next; /* import_batch.c */
};

/* Of a flow that waits for its turn: will it have nothing to do but send its command? */
static inline bool redis_flow_is_ready(const struct redis_flow *f)
{
	if (f->rule == REDIS_AT_A) return true;
	return f->rule == REDIS_IMPORT && f->awaits_turn && f->imported == f->key_count &&
	       f->owner_breaks == f->base.owner->breaks &&
	       !core_is_fenced(f->base.core, f->transition);
}

static inline void redis_flow_count(const struct redis_flow *f, enum pool_metric m)
{
	metric_add(&f->base.pool->stats->slots[f->base.core->index].m[m], 1);
}

static inline struct redis_import redis_flow_import(const struct redis_flow *f,
						    const struct redis_key *key)
{
	const struct transition_rules *rules = &f->transition->rules;
	return (struct redis_import){ .mark = rules->mark ? rules->mark : "",
				      .back = key->back,
				      .keep = rules->storage,
				      .records_id = f->records_id };
}

/* For the step that brings what was just read to the owner. It uses `read_ms` up. */
static inline struct redis_import redis_flow_import_value(struct redis_flow *f,
							  const struct redis_key *key)
{
	struct redis_import im = redis_flow_import(f, key);
	im.read_ms = f->read_ms;
	f->read_ms = 0;
	return im;
}

#endif

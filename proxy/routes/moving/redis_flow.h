/* redis_flow.h - the state of one Redis command whose keys are moving. The files of this folder
 * share this state.
 *
 * Threads:   the worker's own.
 * Ownership: a flow frees itself when it ends.
 * Errors:    an import reports them in struct import_end.
 */
#ifndef TWINRING_PROXY_ROUTES_MOVING_REDIS_FLOW_H
#define TWINRING_PROXY_ROUTES_MOVING_REDIS_FLOW_H

#include "common/base/list.h"
#include "common/proto/redis/redis_tags.h"
#include "proxy/routes/moving/flow.h"

/* A moving key, or all keys of a hash tag. */
struct redis_key {
	struct slice name;
	struct dest *source; /* the server that may still have the key */
	bool lost;	     /* the source is permanently lost, and is not asked */
	bool back;	     /* it is moving back, in a rollback */
	bool is_tag;
	uint8_t slice;	  /* for a tag: its slice, from transition_slice() */
	bool has_arrived; /* in a group: the key is known to need no import */
	bool is_open;	  /* in a run: the key has no answer yet */
};

/* The result of an import. It is valid only during the callback that gets it. */
struct import_end {
	enum import_how {
		IMPORT_MOVED,	   /* the source does not have the key, or no longer has it */
		IMPORT_STAYS,	   /* the key stays at the source, and its value there is valid */
		IMPORT_UNFINISHED, /* the import was interrupted; restart the flow to continue it */
		/* The coordinator has not listed the keys of the tag yet; ask again soon. */
		IMPORT_UNLISTED,
		IMPORT_UNMARKED,   /* a cache server has evicted its mark; ask again soon */
		IMPORT_OTHER_MARK, /* a server has the mark of another stage; wait for that stage */
		/* The import has failed. The key may be on either server or on both, so the command
		 * must not run. */
		IMPORT_UNSURE,
	} how;
	enum err err;	    /* IMPORT_UNSURE: the error of a request that got no reply */
	const char *server; /* the ring name of that request's server */
	bool brought;	    /* IMPORT_MOVED: this import took the key from the source */
	bool unrecorded;    /* IMPORT_MOVED: the owner has no record, which a write would need */
	/* The error reply for the client. It is always set with IMPORT_STAYS, IMPORT_UNMARKED and
	 * IMPORT_OTHER_MARK. With IMPORT_UNSURE, either `err` or `text` is set. */
	struct slice text;
};

/* What a command does in the current phase of the ring change. */
enum redis_rule {
	REDIS_AT_A,   /* the command goes straight to the server that is responsible for the key */
	REDIS_HELD,   /* a read while writes are paused: try the source, then the owner */
	REDIS_PARK,   /* a write while writes are paused: it waits */
	REDIS_IMPORT, /* first move the key to the owner */
	REDIS_REFUSE, /* this proxy's configuration may be outdated, so the command fails */
	REDIS_RULES
};

struct redis_flow;
typedef void (*import_done_fn)(struct redis_flow *f, const struct import_end *end);

/* One flow's part in an import, as its leader or as a follower. The followers get the leader's
 * result, in the order in which they joined. */
struct import_turn {
	struct redis_flow *flow;
	const struct redis_key *key;
	import_done_fn done;
	uint64_t hash;
	uint32_t owner_breaks; /* the owner's count of broken connections when the import began */
	LIST_ENTRY(import_turn) leader;
	STAILQ_HEAD(, import_turn) followers;
	STAILQ_ENTRY(import_turn) follower;
};

/* The state of import_key.c. */
struct key_import {
	struct import_turn turn;
	bool drops;	  /* the value is discarded, and the owner only records the key as moved */
	bool absent;	  /* the source has no value, and the owner only records the key as moved */
	bool large;	  /* the key is copied in pieces because of its size */
	bool is_recorded; /* the owner had a record of the key, but the key was not released */
	/* In the rollback of a storage pool, the owner is the key's original server, and may still
	 * have a kept copy. This flag is set if the source does not have the key, and all commands
	 * that wait for the import are reads. The import then merely asks the owner to restore its
	 * kept copy, without making a record. */
	bool only_recalls;
};

/* The state of import_tag.c, which imports all keys of a hash tag. The state survives a restart of
 * the flow. */
struct tag_import {
	struct import_turn turn;
	uint8_t step;	      /* the enum redis_tags_step in flight */
	struct scratch names; /* the keys of the batch, as bulk strings */
	uint64_t name_count;
	bool one_by_one;      /* the batch is being moved key by key */
	size_t names_done;    /* how many bytes of `names` are done */
	struct redis_key one; /* the key that is being moved */
	/* The coordinator normally lists the keys of each tag. Without such a list, we scan the
	 * source's keys. In a rollback, we then scan the source's records too, and this flag is
	 * true during that second scan. */
	bool scans_records;
	/* The cursor of the current scan, or "" if there is no scan. */
	char cursor[REDIS_CURSOR_MAX];
};

typedef void (*record_done_fn)(struct redis_flow *f, enum redis_record record);

/* The state of import_record.c. */
struct record_question {
	record_done_fn done;
	struct redis_flow *next; /* the next flow that shares the request */
	struct redis_flow *last; /* set only in the first flow, which sends the request */
	uint32_t count;		 /* in the first flow: how many flows share the request */
};

/* The state of import_script.c: a script that was sent by its digest. Its text is kept in case the
 * server answers NOSCRIPT. */
struct script_call {
	struct dest *dest;
	const struct op_info *info;
	flow_answer_fn fn;
	struct slice eval, tail;
	struct buf *eval_buf, *tail_buf; /* references; tail_buf is NULL if there is no tail */
};

/* The state of import_clock.c. */
struct clock_question {
	struct import_turn *turn;
	void (*read_again)(struct redis_flow *f);
	uint64_t asked_us;
};

/* The state of joined_parts.c. */
struct joined_parts {
	struct redis_flow *next; /* the next flow that shares the command */
	flow_answer_fn done;	 /* set only in the first flow, which sends the command */
};

/* The state of read_run.c. Here the leader is the first flow of a run, not that of an import. */
struct run_member {
	struct redis_flow *leader, *next;
	uint64_t trip_us;    /* in the leader: when the current round trip began */
	uint32_t open_calls; /* in the leader: that trip's unanswered requests */
	/* Each server's count of broken connections when the run began. */
	uint32_t owner_breaks, source_breaks;
	/* The sequence number of this flow's run, among the runs of its client. */
	uint32_t number;
	uint32_t source_hits; /* how many keys of a group the source has answered */
	uint8_t state;	      /* enum member_state */
	uint8_t trip;	      /* in the leader: enum run_trip */
	/* `is_asked`: the flow takes part in the current round trip. `is_sent`: its request for
	 * that trip has been sent. */
	bool is_asked, is_sent;
	bool is_open;	     /* the client's next read could join the same run */
	bool is_from_source; /* the flow's answer came from the source */
	/* Used only in a rollback. True if the key had moved to the new server before the rollback
	 * began. */
	bool is_given;
};

struct redis_flow {
	struct flow base;
	const struct transition *transition;
	const struct op_info *info; /* the client's command */
	/* The command's moving keys, followed by its hash tags. The array is `one`, or lies in
	 * `memory`. */
	struct redis_key *keys;
	struct redis_key one;
	struct buf *memory;
	/* The id of the owner's set of records, as it was when the flow's last import began. The id
	 * changes if the owner loses its records. */
	uint64_t records_id;
	/* What the owner's clock showed when the last value was read from the source: see
	 * import_clock.h. */
	uint64_t read_ms;
	uint32_t key_count;
	uint32_t imported; /* how many of the keys are imported so far */
	/* The owner's count of broken connections when the flow began to wait for its turn. */
	uint32_t owner_breaks;
	bool awaits_turn;
	uint8_t rule; /* enum redis_rule */
	/* `keys` has all keys of the command, and they all have the same owner. */
	bool whole;
	bool moves_no_key; /* the command is a read that a run answers without an import */
	/* An import may leave a key at the source, because the key is large or cannot be moved.
	 * True if the command may then run at the source instead of the owner. That is allowed only
	 * for a read, and only until one of its keys has moved. */
	bool may_read_at_source;
	bool brought;	 /* an import has taken some of the keys from the source */
	bool unrecorded; /* the owner has no record of some of the keys */
	/* The command is a DEL, and its import has discarded the value. So the DEL need not run at
	 * the owner. */
	bool deleted;
	bool asks_bless;    /* as in struct text_read, for the read that is in flight */
	bool has_dropped;   /* an import has discarded a value, or has tried to */
	struct answer held; /* a read's provisional answer, until it is known to be valid */

	struct key_import key;
	struct tag_import tag;
	struct record_question record;
	struct script_call script;
	struct clock_question clock;
	struct joined_parts joined;
	struct run_member run;
	struct redis_flow *batch_next; /* import_batch.c */
};

/* For a flow that waits for its turn: true if it has nothing left to do but send its command. If a
 * connection to the owner has broken during the wait, the owner may have restarted and lost the
 * imported keys. The flow must then repeat its imports. */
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

/* Like redis_flow_import(), for the step that sends a value to the owner. It copies f->read_ms into
 * the result, and then resets f->read_ms, because that time applies to one value only. */
static inline struct redis_import redis_flow_import_value(struct redis_flow *f,
							  const struct redis_key *key)
{
	struct redis_import im = redis_flow_import(f, key);
	im.read_ms = f->read_ms;
	f->read_ms = 0;
	return im;
}

#endif

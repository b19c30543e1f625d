/* tree_fan.h - a request that becomes several, for those handles that have to see it.
 *
 * A fan stands between a client's request (the parent) and the requests to the handle's children.
 * Each handle has two functions: one begins, and one gets each child's answer, as long as the
 * parent has none. It either answers the parent (fan_answer...), or asks another child (fan_ask,
 * fan_send). The fan goes when the last child has answered.
 *
 * Threads:   the worker's own.
 * Ownership: a fan keeps copies of, or references to, all that it sends.
 * Errors:    are answers.
 */
#ifndef TWINRING_PROXY_ROUTES_TREE_FAN_H
#define TWINRING_PROXY_ROUTES_TREE_FAN_H

#include "proxy/routes/tree_handle.h"

/* From good to bad. */
enum answer_class { CLASS_HIT, CLASS_MISS, CLASS_FAILED, CLASS_COUNT };
enum answer_class class_of(const struct answer *a);

/* An answer that is kept, as a later one may be better. */
struct fan_kept {
	struct slice bytes;
	struct buf *buf; /* they lie in it, or `server` does; NULL: none was kept */
	enum reply_kind kind;
	enum err err, part_err;
	const char *server;
	uint16_t tag;
	bool is_kept, was_down;
	uint32_t count; /* of answers of this class */
};

struct fan {
	struct buf *memory;
	struct core *core;
	const struct tree_route *by; /* good as long as a child's request is not dropped */
	struct request *parent;	     /* NULL: it has its answer                          */
	const struct op_info *info;
	struct slice key, head, body;
	uint32_t key_count; /* more than 1: only reads, and `key` is the first */
	struct buf *in;	    /* `body` lies in it, or NULL */
	uint32_t next;	    /* child, of those that are asked one after the other */
	uint32_t pending;   /* requests without an answer                         */
	/* When servers know the key by another name: so many bytes of that, or MC_WHOLE_KEY, become
	 * `region` in what they answer. */
	size_t added;
	struct slice region;
	struct slice prefix; /* that a PrefixRoute above has taken off the key */
	bool is_unheard;     /* the parent has no client that waits for it         */
	struct fan_kept kept[CLASS_COUNT];
	uint32_t note; /* SpoolRoute: of spool_note() */
	/* tree_failover.c */
	uint16_t *order; /* [order_count]: of the children, where `next` points; NULL: as written */
	uint32_t order_count, errors;
	/* tree_value.c */
	uint32_t step;
	int32_t exptime;       /* of the copy in the cold child; negative: make none */
	bool replaces;	       /* the cold child has an entry that says "none" ... */
	uint64_t token;	       /* ... with this token                              */
	struct big_value *big; /* or NULL                                          */
	/* tree_limit.c */
	uint32_t server;	  /* who has the key, or UINT32_MAX  */
	struct fan *next_waiting; /* for a turn at the same server */
};

enum fan_wait {
	FAN_AWAITED,
	FAN_IGNORED, /* nobody waits for the answer, so it is dropped if its server is far behind */
	FAN_FOLLOWS, /* the same, but it belongs to an awaited one, and is not dropped           */
};

/* What the client asked, to find out where it would go. */
struct ask fan_question(const struct fan *f);
/* Ask this child what the client asked. */
void fan_ask(struct fan *f, uint32_t child, enum fan_wait wait);
/* The same with all keys of a read, which the child may have on several servers. */
void fan_ask_keys(struct fan *f, uint32_t child, enum fan_wait wait);
/* The same with another name for the key. False: it cannot have that name, and nothing is sent. */
bool fan_ask_renamed(struct fan *f, uint32_t child, struct slice key);
/* Give the answer to `then`, with the names that the client knows the keys by. */
void fan_rename_answer(struct fan *f, const struct answer *a,
		       void (*then)(struct fan *f, const struct answer *a));
/* Ask it something else, about the key f->key. `in`: `body` lies in it, or NULL. */
void fan_send(struct fan *f, uint32_t child, enum fan_wait wait, const struct op_info *info,
	      struct slice head, struct slice body, struct buf *in);

/* The request takes several steps: what its client sends later waits for the answer. */
void fan_hold_client(struct fan *f);

/* Answer the client. */
void fan_answer(struct fan *f, const struct answer *a);
/* Answer it that nothing was found, or nothing was done. `is_kept`: answer.is_kept. */
void fan_answer_empty(struct fan *f, bool is_kept);
/* Keep the first answer of each class, and answer with one of them later. */
void fan_keep(struct fan *f, const struct answer *a);
void fan_answer_kept(struct fan *f, enum answer_class class);
void fan_answer_worst(struct fan *f);

/* Which of the `failover_errors` the answer is; ROUTE_ERROR_MAX: no other server can do better. */
enum route_error fan_error_of(const struct fan *f, const struct answer *a);
/* `req` went to the first child of `t` without a fan, and `a` is the answer. Go on from there. */
void fan_resume(const struct tree_route *t, struct request *req, const struct answer *a);

/* Only for one that has asked nobody. */
void fan_free(struct fan *f);

/* --- tree_failover.c: FailoverRoute, FailoverWithExptimeRoute, LatestRoute -------------------- */

void failover_begin(struct fan *f);
/* The caller asks the first child itself, and it is this one. */
void failover_begin_at(struct fan *f, uint32_t child);
void failover_on_answer(struct fan *f, const struct answer *a);

/* --- tree_redis.c ---------------------------------------------------------------------------- */

/* The child was just asked to write. Behind that, send it the handle's lifetime for each key: most
 * commands of Redis have no argument for one. */
void redis_limit_lifetimes(struct fan *f, uint32_t child);
/* `a` answers a request of redis_limit_lifetimes(). Count it if it has failed. */
void redis_check_lifetime(const struct fan *f, const struct request *req, const struct answer *a);
/* ModifyKeyRoute */
void redis_key_begin(struct fan *f);
/* WarmUpRoute, L1L2CacheRoute. `a` is in one piece. */
void redis_warm_up_on_answer(struct fan *f, const struct answer *a);

/* --- tree_value.c: handles that look at values ----------------------------------------------- */

/* WarmUpRoute, L1L2CacheRoute */
void warm_up_begin(struct fan *f);
void warm_up_on_answer(struct fan *f, const struct answer *a);

/* BigValueRoute, L1L2SizeSplitRoute */
void big_begin(struct fan *f);
void big_on_answer(struct fan *f, const struct answer *a);
void big_free(struct big_value **big);

/* --- tree_limit.c: handles that hold requests back ------------------------------------------- */

/* OutstandingLimitRoute */
void turns_begin(struct fan *f);
void turns_on_answer(struct fan *f, const struct answer *a);

/* SlowWarmUpRoute */
void slow_start_begin(struct fan *f);
void slow_start_on_answer(struct fan *f, const struct answer *a);

/* LatencyInjectionRoute */
void latency_on_answer(struct fan *f, const struct answer *a);

#endif

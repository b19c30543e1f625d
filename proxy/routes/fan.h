/* fan.h - a request that becomes several, for handles that have to see its answer.
 *
 * A fan stands between a client's request (the parent) and the requests to the handle's children.
 * The handle's begin() asks one or more children. Its on_answer() gets their answers while the
 * parent has none. It either answers the parent (fan_answer...), or asks another child (fan_ask,
 * fan_send). The fan is freed when the last child has answered.
 *
 * Threads:   the worker's own.
 * Ownership: a fan keeps copies of, or references to, all that it sends.
 * Errors:    are answers.
 */
#ifndef TWINRING_PROXY_ROUTES_FAN_H
#define TWINRING_PROXY_ROUTES_FAN_H

#include "proxy/routes/handle.h"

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
	const struct tree_route *by;	/* good as long as a child's request is not dropped */
	const struct handle_type *type; /* of `by`; always good */
	struct request *parent;		/* NULL: it has its answer                          */
	const struct op_info *info;
	struct slice key, head, body;
	uint32_t key_count;    /* more than 1: only reads, and `key` is the first */
	struct buf *in;	       /* `body` lies in it, or NULL */
	uint32_t pending;      /* requests without an answer                         */
	uint32_t may_have_run; /* requests, less those that a pool with replicas did not run */
	/* When servers know the key by another name: so many bytes of that, or MC_WHOLE_KEY, become
	 * `region` in what they answer. */
	size_t added;
	struct slice region;
	struct slice prefix; /* that a PrefixRoute above has taken off the key */
	bool is_unheard;     /* the parent has no client that waits for it         */
	bool is_copy;	     /* it, or a fan above it, counts the copies that have a write */
	bool has_other_way;  /* if its next request fails, it asks another child */
	bool is_extra;	     /* from now on its requests are ones that the client did not ask for */
	/* During on_answer(): the reply that parent->ends describes, or NULL. */
	const char *measured;
	struct fan_kept kept[CLASS_COUNT];
	uint64_t state[]; /* see fan_state() */
};

/* What the handle's type remembers of this request: handle_type.fan_state_bytes. */
static inline void *fan_state(struct fan *f)
{
	return f->state;
}

enum fan_wait {
	FAN_AWAITED,
	FAN_IGNORED, /* nobody waits for the answer, so it is dropped if its server is far behind */
	FAN_FOLLOWS, /* the same, but it belongs to an awaited one, and is not dropped           */
};

/* Give `req` a fan, and call the handle's begin(). */
void fan_begin(const struct tree_route *t, struct request *req);
/* Only the fan. The caller asks a child, or calls fan_free(). */
struct fan *fan_new(const struct tree_route *by, struct request *req);
/* The same with a fan_state() of this size. */
struct fan *fan_new_sized(const struct tree_route *by, struct request *req, size_t state_bytes);

/* A copy that runs a write so late is compared with the others. */
enum { COPY_LATE_US = 2000000 };

/* A request like the parent's, with this head and body, for a caller that sends it itself. */
struct request *fan_request(struct fan *f, enum fan_wait wait, const struct op_info *info,
			    struct slice head, struct slice body, struct buf *in);
/* The same when the client has its answer; nobody awaits it. `like` stands for the parent. */
struct request *fan_afterthought(struct fan *f, const struct request *like,
				 const struct op_info *info, struct slice head);
/* Send such a request to `to`, which may have its keys on several servers. */
void fan_route(const struct route *to, struct request *req);

/* What the client asked, to find out where it would go. */
struct ask fan_question(const struct fan *f);
/* Ask this child what the client asked. */
void fan_ask(struct fan *f, uint32_t child, enum fan_wait wait);
typedef void fan_ask_fn(struct fan *f, uint32_t child, enum fan_wait wait);
/* The same with all keys of a read, which the child may have on several servers. */
void fan_ask_keys(struct fan *f, uint32_t child, enum fan_wait wait);
/* Call `ask` with another name for the key. False: it cannot have that name, and nothing is sent.
 */
bool fan_ask_renamed(struct fan *f, uint32_t child, struct slice key, fan_ask_fn *ask);
/* For send_leg(): send all keys, as `head`, to `to`, which is behind this child. */
void fan_ask_leg(struct fan *f, uint32_t child, const struct route *to, struct slice head);
/* For send_leg(): split a memcached read into single keys, and give each of them to `t`. */
void fan_send_singly(const struct tree_route *t, struct request *req);
/* A begin() and an on_answer() that several types share. */
void fan_ask_first(struct fan *f);
void fan_ask_all(struct fan *f);
void fan_answer_when_all_have(struct fan *f, const struct answer *a);
void fan_answer_renamed(struct fan *f, const struct answer *a);

/* Give the answer to `then`, with the names that the client knows the keys by. */
void fan_rename_answer(struct fan *f, const struct answer *a,
		       void (*then)(struct fan *f, const struct answer *a));
/* Ask it something else, about the key f->key. `in`: `body` lies in it, or NULL. */
void fan_send(struct fan *f, uint32_t child, enum fan_wait wait, const struct op_info *info,
	      struct slice head, struct slice body, struct buf *in);

/* The request that waits for the answer to `child`; NULL: none does, or no fan has made `child`. */
struct request *fan_parent(const struct request *child);
bool fan_is_child(const struct request *req);
/* False: a fan has made `req`, and its client has an answer already or never waited for one. */
bool fan_client_waits(struct request *req);
/* `child` has such a parent. Does its fan only pass the answer on, and need its handle no more? */
bool fan_only_waits(const struct request *child);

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
/* False: the key is in base64, which `get` does not know. */
bool fan_has_plain_key(const struct fan *f);

/* Only for one that has asked nobody. */
void fan_free(struct fan *f);

#endif

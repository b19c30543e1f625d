/* handle.h - a handle is one route of a tree, as the proxy runs it.
 *
 * For each request a handle either names one child, and the request goes there as if the handle
 * did not exist; or the handle has to see the request. It then changes the request, answers it, or
 * asks several children (fan.h). Its `struct handle_type` says which; types/ has one for each type.
 *
 * Threads:   all workers share a handle. Its state is constant, atomic, or split by worker.
 * Ownership: part of a snapshot. The pools' own routes are borrowed.
 * Errors:    requests are answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_HANDLE_H
#define TWINRING_PROXY_ROUTES_HANDLE_H

#include "common/base/scratch.h"
#include "common/model/routes/route_spec.h"
#include "common/proto/memcached/codec_mc.h"
#include "proxy/core/route.h"

/* A result of choose(): the handle has to see the request. */
#define SEES_ITSELF UINT32_MAX

/* A result of leg_group(): the key goes by itself. */
#define LEG_ALONE UINT32_MAX

/* Texts of errors that routes answer with. */
#define TREE_NO_ROUTE  "no route for this command and key"
#define TREE_NO_PREFIX "no route for this prefix"

struct fan;
struct tree_route;

/* What a handle knows of a request. */
struct ask {
	const struct op_info *info;
	struct slice key, head;
	const struct snapshot_view *view;
	bool is_unheard; /* no client waits for the answer */
	uint64_t lot;	 /* RandomRoute: the same for all keys of a request; 0: draw one */
};

typedef uint32_t handle_choose_fn(const struct tree_route *t, const struct ask *ask);
/* Arrange that `t` sees the answer to a request that takes a shortcut. False: that is not
 * possible, and the request must pass the handles. */
typedef bool handle_watch_fn(const struct tree_route *t, struct request *req);

/* Where a kind of command goes from a handle while all is well, whatever its key is. It saves
 * asking each handle on the way, and hashing the key once more for each that fails over. */
struct tree_shortcut {
	const struct route *pool;	  /* a PoolRoute; NULL: there is no shortcut */
	const struct tree_route *watcher; /* a handle on the way that must see errors, or NULL */
	handle_watch_fn *watch;
	bool is_for_unheard; /* also for requests that no client waits for */
};

/* What choose() and leg_child() make of a key. The less it is, the cheaper are many keys. */
enum key_use {
	KEY_USE_ANY,
	KEY_USE_NONE,
	KEY_USE_FIRST_SERVER, /* while the key's server behind the first child is up, nothing */
};

/* What a route type does. A type needs choose(), or send(), or begin() with on_answer(). All other
 * members are optional. */
struct handle_type {
	/* --- the handle's own state, tree_route.state */
	size_t state_bytes;
	void (*init)(struct tree_route *t); /* the children are complete, and the state is zeroed */
	void (*fini)(struct tree_route *t);

	/* --- a request */
	/* The child that gets the request as it is; t->count: there is none; or SEES_ITSELF. It
	 * must not change any state. NULL: the handle sees every request. */
	handle_choose_fn *choose;
	/* Take a request that the handle has to see. NULL: it gets a fan. */
	void (*send)(const struct tree_route *t, struct request *req);
	/* Would a request that the handle has to see reach a server now? NULL: yes. */
	bool (*is_up)(const struct tree_route *t, const struct ask *ask);

	/* --- a request with a fan */
	size_t fan_state_bytes; /* of fan_state(), zeroed before begin() */
	void (*begin)(struct fan *f);
	/* Gets each answer to a FAN_AWAITED request, until the client has its own. */
	void (*on_answer)(struct fan *f, const struct answer *a);
	/* Gets each answer to a FAN_FOLLOWS request. */
	void (*on_followed)(const struct fan *f, const struct request *req, const struct answer *a);
	void (*fan_fini)(struct fan *f); /* the handle may be gone by then */
	bool sees_shutdown;		 /* on_answer() gets ERR_SHUTDOWN too */

	/* --- shortcuts; without them a type is only slower */
	/* The child that gets all commands of this kind, but for keys with a routing prefix and for
	 * those whose server is down. t->count or more: there is none. */
	handle_choose_fn *shortcut;
	/* If the handle must see errors of such commands, fill in `way`'s watcher. */
	void (*add_watcher)(const struct tree_route *t, const struct op_info *info,
			    struct tree_shortcut *way);

	/* --- several keys; without these the handle sees each key by itself */
	enum key_use key_use;
	/* With KEY_USE_ANY: true if choose() gives one child for keys[0], keys[step] and so on. It
	 * is only a cheaper way to find that out. */
	bool (*takes_alike)(const struct tree_route *t, const struct slice *keys, uint32_t step,
			    uint32_t count);
	/* The child that gets this key first, and under which name. t->count: the key goes alone.
	 */
	uint32_t (*leg_child)(const struct tree_route *t, const struct ask *ask,
			      struct slice *key_out);
	/* In place of leg_child(): keys with the same number reach the handle together. */
	handle_choose_fn *leg_group;
	/* With leg_group(): all keys are one group, unless a handle above wants them by server. */
	bool prefers_one_group;
	/* Take a request whose keys all have this leg_child(), where `to` takes them together; or
	 * this leg_group(). */
	void (*send_leg)(const struct tree_route *t, struct request *req, uint32_t child,
			 const struct route *to);
	/* The only child that gets a Redis command for all servers; t->count: all children do. */
	uint32_t (*child_for_all)(const struct tree_route *t, const struct op_info *info);
	bool takes_redis_keys_singly; /* MGET and its like are split into single keys */
	bool splits_redis_reads;      /* they are split by server */

	/* --- what handles above must know */
	bool asks_several; /* it asks several children, or for another key than the client's */
	bool has_steps;	   /* a write takes several steps, so later requests must wait */
	/* True if the handle keeps such a request for later when its server is down. */
	bool (*keeps)(const struct ask *ask);

	/* --- traces for people */
	const char *reasons[2]; /* why the first child gets a request, and why the others do */
	char *(*explain)(const struct tree_route *t, uint32_t child,
			 const struct ask *ask); /* the same, allocated */
	/* Call trace_child() for each child that the request may reach. NULL: as choose() says. */
	void (*trace)(const struct tree_route *t, const struct ask *ask, json_t *children);
};

struct tree_route {
	struct route base;
	handle_choose_fn *choose; /* the type's, but never NULL */
	const struct handle_type *type;
	const struct route_spec *spec;
	void *state;			 /* type->state_bytes */
	struct tree_shortcut *shortcuts; /* [op_count of the codec], or NULL */
	struct route_spec *owned;	 /* the whole tree's, which the top handle frees; or NULL */
	/* As in the type, for this handle and all below it. */
	bool (*keeps)(const struct ask *ask);
	bool has_several, has_steps;
	bool has_storage;      /* it may answer for a storage pool, so it must not invent a miss */
	bool skips_children;   /* set by init(): a request may leave out children that are up */
	bool is_finished;      /* it has its pool and its state */
	uint32_t more_parents; /* a handle with a name can be the child of several */
	uint32_t count;	       /* of the children in use; init() may lower it */
	const struct route *to[]; /* [spec->count]: handles, or where requests of a pool enter */
};

/* NULL: it is no handle of a tree, but a pool or a server. */
static inline const struct tree_route *tree_of(const struct route *r)
{
	return r->is_handle ? (const struct tree_route *)r : NULL;
}

static inline bool tree_is_redis(const struct tree_route *t)
{
	return t->base.pool->codec->protocol == PROTOCOL_REDIS;
}

enum route_kind route_kind_of(const struct tree_route *t, const struct op_info *info);

/* The handle that has to see such a request, or where it enters a pool. */
const struct route *tree_descend(const struct route *r, const struct ask *ask);

/* The pool that an OperationSelectorRoute `r` names for a Redis command without keys, such as SCAN;
 * else `r` itself. */
const struct route *tree_pool_for(const struct route *r, const struct op_info *info);

/* Send the whole request to this child. */
void tree_pass(const struct tree_route *t, uint32_t child, struct request *req);

/* Which part of a key routes hash. */
const struct hash_cut *tree_cut(const struct tree_route *t);

/* Would the request be sent to a server now, and not fail at once? */
bool tree_is_up(const struct route *r, const struct ask *ask);
/* `req` passes this route by, as it is not up: mcrouter counts that as a result of its server. */
void tree_count_passed(const struct route *r, const struct ask *ask, const struct request *req);

/* Where requests of a pool enter, behind handles that have one child. */
const struct route *tree_pool_below(const struct route *r);
/* Which server of that pool has the key? UINT32_MAX: that is open. */
uint32_t tree_server(const struct route *r, const struct ask *ask);

/* Mix into `owners` which server has the key behind `r`, also in the next ring of a pool whose keys
 * move. Keys with the same servers get the same number. */
uint64_t tree_add_owner(uint64_t owners, const struct route *r, const struct ask *ask);
/* Such a number as a result of leg_group(). */
static inline uint32_t tree_group_of(uint64_t owners)
{
	return (uint32_t)(owners >> 33);
}

/* An is_up() for types whose answer comes from the first child alone. */
bool tree_first_is_up(const struct tree_route *t, const struct ask *ask);

/* A leg_child() that sends the keys of a memcached read to the first child, under their names. */
uint32_t tree_mc_read_leg_child(const struct tree_route *t, const struct ask *ask,
				struct slice *key_out);

/* Answer as if there were nothing. */
void tree_say_empty(const struct tree_route *t, struct request *req);
/* True if `r` is a pool that may be a storage pool, or a handle that may answer for one. */
bool tree_has_storage(const struct route *r);
/* Answer with an error, in the words of the request's protocol. */
void tree_say_error(struct request *req, const char *text);

#endif

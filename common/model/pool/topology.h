/* topology.h - all pools and routes that a proxy serves, as plain data.
 *
 * A topology is read from a file (config.h) or from a control message (topology_from_json()), and
 * never changes afterwards.
 *
 * Threads:   any thread may read a topology.
 * Ownership: the caller frees it with topology_free(); everything in it lasts as long.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_TOPOLOGY_H
#define TWINRING_COMMON_MODEL_POOL_TOPOLOGY_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/list.h"
#include "common/model/document/node.h"
#include "common/model/pool/endpoint.h"
#include "common/model/pool/redis_users.h"
#include "common/model/document/settings.h"
#include "common/model/pool/tls_spec.h"
#include "common/model/pool/transition.h"
#include "common/ring/hash.h"
#include "common/ring/ring.h"

enum protocol { PROTOCOL_MEMCACHED, PROTOCOL_REDIS, PROTOCOL_MAX };

enum on_server_error {
	ON_ERROR_ERROR, /* clients get the error                          */
	ON_ERROR_MISS,	/* reads become misses; writes still get the error */
};

/* When a server is marked down, and for whom: proxy/server/destination.h. */
enum tko_rules { TKO_PER_WORKER, TKO_MCROUTER, TKO_NEVER };

/* memcached's mg, ms, md, ma, mn and me. */
enum meta_commands {
	META_REFUSED,
	META_ALLOWED, /* every server knows them, says the operator */
	META_AUTO,    /* if every server knows them: proxy/worker/worker.h   */
};

/* Who serves the keys of an ejected server. */
enum failover {
	FAILOVER_RING,	/* the next server on the ring                            */
	FAILOVER_ERROR, /* nobody: requests fail, as on_server_error says         */
	FAILOVER_POOL,	/* the pool `failover_pool`, by its own ring              */
};

/* One cache node. The ring is built from names, so an address may change under a name. */
struct server_spec {
	char *name;	 /* explicit ring label, or NULL             */
	char *ring_name; /* label the ring uses; unique in its pool  */
	struct endpoint endpoint;
	uint32_t weight; /* >= 1                                     */
	bool ejected;	 /* ejected ...                              */
	bool held;	 /* ... but no other server has its keys yet */
};

enum transactions {
	TRANSACTIONS_UNSAID,	 /* not set: as ATOMIC; `mode: cache` makes it PER_SERVER */
	TRANSACTIONS_ATOMIC,	 /* refused               */
	TRANSACTIONS_PER_SERVER, /* each runs its own part */
};

/* Redis: what SELECT of this number leads to. */
struct database_spec {
	uint32_t number;
	char *pool;   /* another pool; or NULL, and ...                               */
	char *prefix; /* ... keys of this pool that begin so, which clients do not see */
};

enum { DATABASE_PREFIX_MAX = 64 };

/* The fields that stand here need code of their own. The others are rows of pool_settings.def. */
struct pool_spec {
	char *name;
	struct hash_cut cut; /* `hash_tag`, `hash_stop` */
	struct server_spec *servers;
	uint32_t server_count;
	char *auth_user;		 /* NULL: none                                      */
	char *auth_password;		 /* NULL: none; sent upstream; Redis: clients need it */
	struct redis_users users;	 /* who else may come, and what each may do         */
	struct redis_users sasl_users;	 /* memcached: who may come; none: everybody        */
	struct tls_spec tls;		 /* to the servers */
	struct database_spec *databases; /* other pools of the proxy, for clients that SELECT */
	uint32_t database_count;
	enum failover failover;
	char *failover_pool; /* a pool of the same topology and protocol; NULL unless _POOL */
	struct transition *transition; /* on its way to another ring; NULL: stable. Owned */
#define SETTING(type, name, ...) type name;
#define COMPOUND(...)
#include "common/model/pool/pool_settings.def"
#undef SETTING
#undef COMPOUND
};

struct topology {
	char *lineage;	  /* "" for files              */
	uint64_t epoch;	  /* of the latest transition  */
	uint32_t step;	  /* within the epoch          */
	uint64_t version; /* highest zxid, or a counter */
	struct pool_spec *pools;
	uint32_t pool_count;
	json_t *routes; /* owned; named routes (route_spec.h), or NULL */
};

const char *protocol_name(enum protocol p);

/* The pool called `name`, or NULL. Borrowed from `t`. */
const struct pool_spec *topology_pool(const struct topology *t, struct slice name);

/* The pool that takes over from `p`'s ejected servers, or NULL when `failover` names none. */
const struct pool_spec *topology_failover(const struct topology *t, const struct pool_spec *p);

/* Parse and validate a whole snapshot ({lineage, epoch, step, version, pools: {NAME: {...}},
 * transitions: {NAME: {phase, next: {...}, ...}}, routes}); pools in the native spelling. On error
 * nothing is allocated, the first problem is in *where_out with a JSON path, and *count_out (may be
 * NULL) says how many there were. */
enum err topology_from_json(const json_t *doc, struct topology **topology_out,
			    struct err_at *where_out);

/* The JSON that topology_from_json() reads, with all defaults: a new reference. */
json_t *topology_to_json(const struct topology *t);
/* One pool of it, without its name and its transition: a new reference. */
json_t *pool_spec_to_json(const struct pool_spec *p);

/* The server of this name in the ring, or NULL. */
const struct server_spec *pool_spec_server(const struct pool_spec *p, const char *name);

/* Do both have the same name and the same address? */
bool server_spec_same(const struct server_spec *a, const struct server_spec *b);

static inline bool server_spec_same_address(const struct server_spec *a,
					    const struct server_spec *b)
{
	return endpoint_equal(&a->endpoint, &b->endpoint);
}

/* A server whose address another one of the pool has as well; NULL: there is none. Then it is not
 * known whose a key of that box is, and the ring can only be changed at once. */
static inline const struct server_spec *pool_spec_doubled(const struct pool_spec *p)
{
	for (uint32_t i = 0; i < p->server_count; i++)
		for (uint32_t k = 0; k < i; k++)
			if (server_spec_same_address(&p->servers[i], &p->servers[k]))
				return &p->servers[i];
	return NULL;
}

/* How a transition's list `lost` names `s`, a server of either ring; `ring` is the old one. A name
 * that gets another address stands for two machines: the plain name is the old one, and "NAME (new
 * address)" is the new one. Older programs find no server of that name, and go on waiting for the
 * machine. The result may be `room`. */
enum { LOST_ENTRY_MAX = 300 };
const char *lost_entry(const struct pool_spec *ring, const struct server_spec *s,
		       char room[LOST_ENTRY_MAX]);

/* transition_is_lost() of a server of either ring; `ring` is the old one. A lost name with another
 * address in the next ring is another machine, which is not lost. */
bool transition_is_lost_box(const struct transition_rules *t, const struct pool_spec *ring,
			    const struct server_spec *s);

/* A deep copy. */
struct topology *topology_copy(const struct topology *t);

/* Deep copies of two rings of one pool: pools[0] is `from`, pools[1] is `to`. The copies have no
 * transition, and no failover pool. */
struct topology *topology_copy_rings(const struct pool_spec *from, const struct pool_spec *to);

/* Frees and sets *t to NULL; NULL is a no-op. */
void topology_free(struct topology **t);

/* --- the options of pools and servers, as tables for settings.h ---------------------------- */

#define NAME_BYTES_MAX 255 /* pools, servers, routes, hosts                     */
#define PORT_MAX       65535
#define NUMBER_MAX     INT32_MAX /* what nutcracker's options can hold, so ours do too */

extern const struct settings topology_settings; /* struct topology   */
extern const struct settings pool_settings;	/* struct pool_spec  */
extern const struct settings pool_auth_settings;
extern const struct settings pool_tls_settings;
extern const struct settings server_settings; /* struct server_spec */

/* Stands for a password where people read configuration: pool_text.h. It is no valid password, so
 * that a masked text which is used as configuration is refused. */
#define SECRET_MASK "<masked>"

/* --- a server as people write it: "host:port:weight name" ---------------------------------- */

/* Read one entry of a `servers` list into the zeroed *out. After an error, which is reported,
 * out->ring_name is NULL. The caller always calls server_fini(). */
typedef void server_read_fn(const struct node *n, struct server_spec *out, struct report *r);

/* Our own spelling: text or mapping; the weight may be missing (1), IPv6 in brackets or not. */
server_read_fn server_read_native;
/* Exactly what nutcracker takes, with the ring name that it would use. */
server_read_fn server_read_nutcracker;

void server_fini(struct server_spec *s);

/* Read a number as nutcracker does: decimal digits into 32 bits, where a larger number overflows
 * without a message. *wrapped_out: it did. False: no number, or one that overflows to below 0. */
bool nutcracker_number(const char *text, size_t n, uint32_t *number_out, bool *wrapped_out);

/* --- from a tree of nodes to a topology, every problem reported ----------------------------- */

/* The one place that decides what a valid pool is (topology_check.c): proxy, agent and twinringctl
 * refuse the same input with the same words, whether it came from a file or in a message. */

#define ROUTES_MAX  4096
#define POOLS_MAX   4096
#define SERVERS_MAX 65535

/* Like topology_from_json(), but reports all problems. `r` may have a label; the caller frees it.
 */
enum err topology_read_json(const json_t *doc, struct topology **topology_out, struct report *r);

/* An empty topology. */
struct topology *topology_new(void);

/* Read the native `pools` mapping into `t`, which has none yet. `pools` may be NULL: reported as
 * missing in `doc`. */
void topology_read_pools(struct topology *t, const struct node *doc, const struct node *pools,
			 struct report *r);

/* For other spellings of a pool. Make room for `count` pools, all zeroed. False: too many, or
 * none; `r` has it. */
bool topology_reserve(struct topology *t, uint32_t count, const struct node *at, struct report *r);
/* Name the pool, which is at `n`, and fill in defaults. */
void pool_init(struct pool_spec *p, const char *name, const struct node *n, enum setting_dialect d,
	       struct report *r);
/* Read one pool in our own form from the mapping `n`. Keys of the table `beside`, which may be
 * NULL, are skipped. Whether the failover pool exists is not checked. */
void pool_read_native(struct pool_spec *p, const char *name, const struct node *n,
		      const struct settings *beside, struct report *r);
/* Read one server from each of `count` nodes and check them as a set; `at` is the pool. */
void pool_read_servers(struct pool_spec *p, const struct node *at, const struct node *const *nodes,
		       uint32_t count, server_read_fn *read, struct report *r);
/* Computed defaults, and checks across options. */
void pool_finish(struct pool_spec *p, const struct node *at, struct report *r);

/* The pool whose name differs least from `name`, in less than `below` letters; NULL: none does. */
const char *topology_nearest_pool(const struct topology *t, const char *name, unsigned below);
/* Report that pool `name` does not exist, and suggest a similar name. */
void topology_report_no_pool(const struct topology *t, const char *name, const struct node *at,
			     struct report *r);

/* Check that each failover pool exists, speaks the same protocol, and does not lead back to its
 * first pool. `nodes` has one child for each pool. */
void topology_check_failover(const struct topology *t, const struct node *nodes, struct report *r);

/* A name must have 1 to 255 bytes, and no control characters. */
bool topology_check_name(const struct node *n, enum report_at at, const char *name,
			 const char *what, struct report *r);

#endif

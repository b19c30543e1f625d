/* topology.h - all pools and routes that a proxy serves, as plain data.
 *
 * A topology is read from a file (config.h) or from a control message (topology_message.h), and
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
#include "common/base/slice.h"
#include "common/model/document/node.h"
#include "common/model/pool/local_cache_spec.h"
#include "common/model/pool/replica_list.h"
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
	ON_ERROR_CLOSE, /* the client's connection ends, as with a Redis that has failed */
	/* No option: ON_ERROR_ERROR for Redis with dialect.failures_say_err. */
	ON_ERROR_ERR,
};

/* When a server is marked down, and for whom: proxy/core/failure_policy.h. */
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

/* `distribution: dynomite`: the highest hash that a server owns. */
struct server_token {
	bool is_set;
	uint32_t value;
};

/* One cache node. The ring is built from names, so an address may change under a name. */
struct server_spec {
	char *name;	 /* explicit ring label, or NULL             */
	char *ring_name; /* label the ring uses; unique in its pool  */
	struct endpoint endpoint;

	char *rack;		      /* of `endpoint`; NULL: not known */
	struct replica_list replicas; /* its other addresses: replication.h */

	struct server_token token;

	uint32_t weight; /* >= 1                                     */
	bool ejected;	 /* ejected ...                              */
	bool held;	 /* ... but no other server has its keys yet */
	bool is_plain;	 /* no TLS, whatever its pool says; only an importer sets this */
	/* The store of this node: the pool's `write_extra_ms` is only for its other servers. Only
	 * an importer sets this. */
	bool is_own_store;
	/* This node tries it first as the forwarder of its site. Only an importer sets this. */
	bool is_first_forwarder;
	/* Its own `auth`, in place of the pool's: credentials.h. NULL: not set. */
	char *auth_user, *auth_password, *auth_password_file, *auth_password_env;
};

enum transactions {
	TRANSACTIONS_UNSAID,	      /* not set: as ATOMIC, but see spec_keep_transactions() */
	TRANSACTIONS_ATOMIC,	      /* refused               */
	TRANSACTIONS_PER_SERVER,      /* each runs its own part */
	TRANSACTIONS_SPLIT_UNWATCHED, /* as ATOMIC after WATCH, else as PER_SERVER */
};
/* The word for `t` in a spec; NULL for TRANSACTIONS_UNSAID. */
const char *transactions_name(enum transactions t);

enum keys_together { KEYS_TOGETHER_SERVER, KEYS_TOGETHER_TAG };

/* Redis: what SELECT of this number leads to. */
struct database_spec {
	uint32_t number;
	char *pool;   /* another pool; or NULL, and ...                               */
	char *prefix; /* ... keys of this pool that begin so, which clients do not see */
};

enum { DATABASE_PREFIX_MAX = 64, DATABASES_MAX = 65536 };

/* The fields that stand here need code of their own. The others are rows of pool_settings.def. */
struct pool_spec {
	char *name;
	struct hash_cut cut; /* `hash_tag`, `hash_stop` */
	struct server_spec *servers;
	uint32_t server_count;
	char *auth_user;     /* NULL: none                                      */
	char *auth_password; /* NULL: none; sent upstream; Redis: clients need it */
	char *auth_password_file, *auth_password_env; /* where it is read: credentials.h */
	struct redis_users users;	 /* who else may come, and what each may do         */
	struct redis_users sasl_users;	 /* memcached: who may come; none: everybody        */
	struct tls_spec tls;		 /* to the servers */
	struct database_spec *databases; /* other pools of the proxy, for clients that SELECT */
	uint32_t database_count;
	struct local_cache_spec local_cache;
	enum failover failover;
	char *failover_pool; /* a pool of the same topology and protocol; NULL unless _POOL */
	char *sentinel_user, *sentinel_password; /* NULL: none */
	char *sentinel_password_file, *sentinel_password_env;
	struct transition *transition; /* on its way to another ring; NULL: stable. Owned */
	/* Not 0: a rack of another site, whose nodes can forward a write to all its racks. It is a
	 * digest of those racks and their rings. Only an importer sets this. */
	uint32_t site_digest;
	uint32_t *owners; /* how many specs own all that this one points to; NULL: this one alone */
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

/* The pool is a Redis Cluster, and its servers are seeds. In a proxy's snapshot they are the
 * primaries. */
static inline bool pool_is_cluster(const struct pool_spec *p)
{
	return p->distribution == RING_REDIS_CLUSTER;
}

/* `redis_users` or `sasl_users`, by the pool's protocol. */
static inline const struct redis_users *pool_users(const struct pool_spec *p)
{
	return p->protocol == PROTOCOL_REDIS ? &p->users : &p->sasl_users;
}

/* The entry of `databases` with this number, or NULL. */
static inline const struct database_spec *pool_database(const struct pool_spec *p, uint64_t number)
{
	for (uint32_t i = 0; i < p->database_count; i++)
		if (p->databases[i].number == number) return &p->databases[i];
	return NULL;
}

/* The pool has one server, and its clients see that Redis with all its databases. */
static inline bool pool_is_single(const struct pool_spec *p)
{
	return p->distribution == RING_SINGLE;
}

/* An empty topology. */
struct topology *topology_new(void);

/* The pool called `name`, or NULL. Borrowed from `t`. */
const struct pool_spec *topology_pool(const struct topology *t, struct slice name);

/* The pool that takes over from `p`'s ejected servers, or NULL when `failover` names none. */
const struct pool_spec *topology_failover(const struct topology *t, const struct pool_spec *p);

/* The JSON that topology_from_json() reads, with all defaults: a new reference. */
json_t *topology_to_json(const struct topology *t);
/* One pool of it, without its name and its transition: a new reference. */
json_t *pool_spec_to_json(const struct pool_spec *p);
/* Adds `meta_commands: auto` to such a document, for people and scripts. Documents for other
 * programs go without it, because the first release knows only true and false. */
void pool_json_add_auto(json_t *pool);

/* How long a write waits for a silent server; 0: the pool has no `write_extra_ms`. */
static inline uint32_t pool_spec_break_ms(const struct pool_spec *p)
{
	return p->write_extra_ms > 0 ? p->timeout_ms + p->write_extra_ms : 0;
}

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

/* How the lists `lost` and `ejected` name `s`, a server of either ring; `ring` is the old one. A
 * name that gets another address stands for two machines: the plain name is the old one, and "NAME
 * (new address)" is the new one. The result may be `room`. */
enum { LOST_ENTRY_MAX = 300 };
const char *lost_entry(const struct pool_spec *ring, const struct server_spec *s,
		       char room[LOST_ENTRY_MAX]);

/* transition_is_lost() of a server of either ring; `ring` is the old one. A lost name with another
 * address in the next ring is another machine, which is not lost. */
bool transition_is_lost_box(const struct transition_rules *t, const struct pool_spec *ring,
			    const struct server_spec *s);

/* A deep copy. */
struct topology *topology_copy(const struct topology *t);

/* A copy that shares its pools and routes with `t`, so its cost does not depend on their size.
 * Shared pools must not be written to. One thread must make and free all that share a pool. */
struct topology *topology_share(const struct topology *t);
/* The same for one pool. The caller frees *to with pool_spec_fini(), or with its topology. */
void pool_spec_share(struct pool_spec *to, const struct pool_spec *from);
/* Replace a shared pool by a deep copy, which may be written to. */
void pool_spec_unshare(struct pool_spec *p);
void pool_spec_fini(struct pool_spec *p);

static inline bool pool_spec_is_shared(const struct pool_spec *p)
{
	return p->owners != NULL && *p->owners > 1;
}

/* True if both are the same shared pool, and so are equal. */
static inline bool pool_spec_is_same(const struct pool_spec *a, const struct pool_spec *b)
{
	return a->owners != NULL && a->owners == b->owners;
}

/* The pool of `t` that is the same shared pool as `p`; NULL: there is none, or `t` is NULL. The
 * search begins at *place, and sets it: pass 0 first, then ask in the order of the pools. */
const struct pool_spec *topology_same_pool(const struct topology *t, const struct pool_spec *p,
					   uint32_t *place);

/* Deep copies of two rings of one pool: pools[0] is `from`, pools[1] is `to`. The copies have no
 * transition, and no failover pool. */
struct topology *topology_copy_rings(const struct pool_spec *from, const struct pool_spec *to);

void server_fini(struct server_spec *s);

/* Frees and sets *t to NULL; NULL is a no-op. */
void topology_free(struct topology **t);

/* --- the options of pools and servers, as tables for settings.h ---------------------------- */

#define NAME_BYTES_MAX	   255 /* pools, servers, routes, hosts                     */
#define PASSWORD_BYTES_MAX 4096
#define PORT_MAX	   65535
#define NUMBER_MAX	   INT32_MAX /* what nutcracker's options can hold, so ours do too */
#define ROUTES_MAX	   4096
#define POOLS_MAX	   4096
#define SERVERS_MAX	   65535

extern const struct settings topology_settings; /* struct topology   */
extern const struct settings pool_settings;	/* struct pool_spec  */
extern const struct settings sentinel_auth_settings;
extern const struct settings pool_auth_settings;
extern const struct settings pool_tls_settings;
extern const struct settings local_cache_settings;
extern const struct settings server_auth_settings;
extern const struct settings server_settings; /* struct server_spec */

/* Stands for a password where people read configuration: pool_text.h. It is no valid password, so
 * that a masked text which is used as configuration is refused. */
#define SECRET_MASK "<masked>"

#endif

/* local.h - replies that the proxy makes itself: handshakes, version, stats, INFO.
 *
 * Threads:   the client's worker. The numbers are sums over all workers and may be a moment old.
 * Ownership: nothing is kept; replies are appended to the caller's buffer.
 * Errors:    are replies, too.
 */
#ifndef TWINRING_PROXY_SESSION_LOCAL_H
#define TWINRING_PROXY_SESSION_LOCAL_H

#include "proxy/stats/notable.h"

/* What a Redis client has said of itself; allocated when it first says something. */
struct session_names {
	char *name;	/* CLIENT SETNAME, or NULL          */
	char *lib_name; /* CLIENT SETINFO LIB-NAME, or NULL */
	char *lib_ver;
};

/* CLIENT REPLY: which requests get no reply. */
enum muted {
	MUTED_ALWAYS = 1, /* OFF                                   */
	MUTED_NOW = 2,	  /* the one that was started last         */
	MUTED_NEXT = 4,	  /* the one behind it, because of SKIP    */
	MUTED = MUTED_ALWAYS | MUTED_NOW,
};

/* Why a memcached client's requests are not simply read as text. */
enum session_apart {
	APART_BINARY = 1, /* it has begun with the binary protocol                          */
	APART_LOCKED = 2, /* it has to log in first                                         */
	APART_STEPS = 4,  /* SASL: user and password come in a second request               */
};

/* The part of a client that local answers may change. */
struct session {
	struct session_names *names; /* NULL: nothing said; session_fini() frees it */
	uint8_t resp;		     /* dialect: 2 or 3                             */
	bool unlimited;		     /* it may do everything: nothing need be checked */
	bool in_transaction;	     /* behind a MULTI                              */
	bool subscribed;	     /* to at least one channel                     */
	uint8_t muted;		     /* enum muted                                  */
	uint32_t database;	     /* SELECT */
	uint8_t silent; /* so many SUBSCRIBEs were answered by the process that it came from */
	uint8_t apart;	/* memcached: enum session_apart                                     */
	uint8_t prefix_bytes;	       /* of `prefix`; 0: keys are as on the servers */
	const char *prefix;	       /* of its database's keys. The newest snapshot's */
	const struct redis_user *user; /* the same; NULL: none of `redis_users` */
};

/* The figures behind `stats` and INFO: sums over all workers, of this pool. */
struct local_figures {
	uint64_t uptime_s, time_s, rusage_user_us, rusage_system_us, rss_bytes;
	uint64_t clients, clients_total, requests, reads, writes, touches, hits, misses;
	uint64_t client_bytes_in, client_bytes_out; /* from and to clients */
	uint64_t server_connections;
	uint32_t threads, server_count, servers_down;
};

struct local_env {
	struct session *session;
	struct notable *notable; /* the pool's */
	const struct pool_spec *pool;
	const struct codec_limits *limits;
	uint64_t client_id;
	uint16_t port;	      /* that the client connected to; 0: unix socket */
	char peer[64];	      /* "127.0.0.1:5000"                             */
	char here[64];	      /* the listener's side                          */
	uint64_t now_us;      /* wall clock                                   */
	uint64_t connected_s; /* how long this client has been connected      */
	uint64_t idle_s;      /* since it has sent or taken anything          */
	bool waits;	      /* for an element                               */
	void (*figures)(void *ctx, struct local_figures *out);
	/* `stats GROUP` of a program that is called mcrouter; else NULL. */
	void (*put_stats)(void *ctx, struct slice group, struct scratch *out);
	void *ctx;
};

enum local_result {
	LOCAL_ANSWERED,
	LOCAL_CLOSE, /* after the answer is flushed                                         */
	LOCAL_ASK,   /* servers know more: send them the command, then local_redis_complete() */
	LOCAL_WRONG_PASSWORD,
};

/* Write the reply to an OP_LOCAL command into *out (append only). */
enum local_result local_mc(struct local_env *env, const struct command *cmd, struct scratch *out);
enum local_result local_redis(struct local_env *env, const struct command *cmd,
			      struct scratch *out);

/* INFO and CONFIG GET: our own answer, and the servers'. */
struct local_told {
	const struct op_info *info;
	const struct pool_spec *pool;
	struct slice own;     /* of local_redis()           */
	struct slice replies; /* one behind the other       */
	uint8_t resp;	      /* 2 or 3; of all the replies */
	uint32_t database;    /* as the client calls it     */
};

/* Write both as one reply: sums, the oldest version, and what is the same on all servers. */
void local_redis_complete(const struct local_told *t, struct scratch *out);

/* A client that has just come, or sends RESET: with `redis_users` it is the user `default` if that
 * one needs no password, else nobody. With `sasl_users` it is nobody. */
void session_begin(struct session *s, const struct pool_spec *pool);
const char *session_user_name(const struct session *s, const struct pool_spec *pool);
/* Before routing any Redis command: false, with the reply -NOAUTH or -NOPERM in *out, when the
 * client must authenticate first, or when its user may not do this. */
bool local_redis_may(const struct session *s, const struct pool_spec *pool,
		     const struct command *cmd, struct scratch *out);

/* A line of CLIENT LIST. `command`: its last one. */
void session_describe(const struct local_env *env, const char *command, struct scratch *line);

void session_fini(struct session *s);

/* A request has come: is it the one that CLIENT REPLY SKIP meant? SUBSCRIBE does not count if it is
 * only repeated after a takeover. */
static inline void session_count_muted(struct session *s)
{
	if (s->silent > 0) return;
	s->muted = (s->muted & MUTED_ALWAYS) | (s->muted & MUTED_NEXT ? MUTED_NOW : 0);
}

#endif

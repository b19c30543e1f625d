/* local.h - what a reply may say and change when the proxy makes it itself: stats, INFO, HELLO.
 *
 * Threads:   the client's worker. The numbers are sums over all workers and may be a moment old.
 * Ownership: nothing is kept; replies are appended to the caller's buffer.
 * Errors:    are replies, too.
 */
#ifndef TWINRING_PROXY_SESSION_LOCAL_H
#define TWINRING_PROXY_SESSION_LOCAL_H

#include "proxy/session/session.h"
#include "proxy/stats/notable.h"

struct client_conn;
struct json_t;
struct resp_catalog;
struct route;
struct stats_pool;

/* The figures behind `stats` and INFO: sums over all workers, of this pool. */
struct local_figures {
	uint64_t uptime_s, time_s, rusage_user_us, rusage_system_us, rss_bytes;
	uint64_t clients, clients_total, requests, reads, writes, touches, hits, misses;
	uint64_t client_bytes_in, client_bytes_out; /* from and to clients */
	uint64_t server_connections, blocked_clients, tracking_clients;
	uint32_t threads, server_count, servers_down;
};

struct local_env {
	struct session *session;
	const struct tracking_mode *tracking; /* or NULL */
	struct notable *notable;	      /* the pool's */
	const struct stats_pool *stats;	      /* the pool's; or NULL */
	struct json_t *sums;		      /* memcached/server_sums.h; or NULL */
	const struct pool_spec *pool;
	const struct pool_spec *home; /* the pool that the client came to; NULL: `pool` */
	const struct codec_limits *limits;
	const struct resp_catalog *catalog; /* the servers' commands; NULL: not known */
	uint32_t redis_version;		    /* the servers': redis_version.h */
	uint64_t client_id;
	uint16_t port;	      /* that the client connected to; 0: unix socket */
	int fd;		      /* the client's socket */
	char peer[64];	      /* "127.0.0.1:5000"                             */
	char here[64];	      /* the listener's side                          */
	uint64_t now_us;      /* wall clock                                   */
	uint64_t connected_s; /* how long this client has been connected      */
	uint64_t idle_s;      /* since it has sent or taken anything          */
	bool waits;	      /* for an element                               */
	bool pool_fails;      /* for INFO: all requests fail at once          */
	bool is_sentinel;     /* the listener has `sentinel` */
	uint16_t master_port; /* snapshot.h: struct listener_role */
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

/* What answers of the proxy may say and change. `entry`: its pool's. */
struct local_env client_env(struct client_conn *c, const struct route *entry);
/* client_env() for a command that the proxy answers now: counts it, and empties core.text. */
struct local_env client_begin_local(struct client_conn *c, const struct route *entry);
enum { CLIENT_ID_WORKER_BITS = 10 }; /* `threads` is at most 1,024 */
/* As CLIENT ID says it: no other client of this process has it. */
uint64_t client_long_id(const struct client_conn *c);
/* Why the client's listener leads to no pool. */
const char *client_no_pool(const struct client_conn *c);

#endif

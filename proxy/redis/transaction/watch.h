/* watch.h - WATCH: lends a client its own connections to the servers of its keys.
 *
 * A server remembers the watched keys for each connection. So while a client watches keys, it has a
 * private connection to each of their servers. Such a set of connections is a lane (own_lanes.h).
 * The client's transaction runs on its lane. The client's state for all this is its *guard*.
 *
 * Sometimes the proxy cannot tell whether a key has changed, because a connection was lost or the
 * key now belongs to another server. The proxy then treats the key as changed, so that EXEC returns
 * nil and the client tries again. If a transition (a ring change) is moving a key, the key is
 * watched at its new server (watch_fetch.h).
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_WATCH_H
#define TWINRING_PROXY_REDIS_TRANSACTION_WATCH_H

#include "proxy/redis/transaction/own_lanes.h"

struct guarded_server {
	const struct route *leaf;
	struct dest *dest;
	const struct conn *conn;
	/* The keys that are watched at this server, as RESP arguments. guards_adopt() checks
	 * whether they still belong to this server. If the server has no CLIENT INFO, EXEC may have
	 * to watch the keys again on a second, "spare" lane (watched_exec.c). */
	struct scratch keys;
	uint32_t key_count;
	uint64_t databases; /* bit N % 64 is set if a key is in database N of the server */
	uint16_t listener;  /* the listener that led to the server's pool */
	/* Redis Cluster: if the keys' slot is migrating to `dest`, and the keys have already
	 * arrived, this is 1 + the slot, as in request.slot. Otherwise it is 0. */
	uint16_t asked_slot;
	bool has_ended; /* the server has run EXEC, so it needs no UNWATCH */
};

/* The requests that move keys to their new server before a WATCH or EXEC (watch_fetch.h). */
struct guard_fetch {
	uint64_t serial;      /* the serial number of the configuration that the requests used */
	uint32_t pending;     /* the number of requests in flight */
	bool is_awaited;      /* a WATCH or EXEC waits for the result of these requests */
	struct scratch error; /* the error reply for the command; or empty */
};

struct guard {
	struct worker *worker;
	struct client_conn *client; /* NULL if the client has left while requests were in flight */
	uint32_t lane;		    /* the index in worker.watches.guards, or NO_LANE */
	struct lane_choice via;
	bool broken;	   /* a watched key may have changed */
	bool carries_wait; /* a WAIT of the client is in flight on the lane */
	bool lacks_keys;   /* the watched keys were too large to keep them all in `servers` */
	bool has_answered; /* a WATCH has been answered */
	size_t key_bytes;  /* the total size of the watched keys */
	uint32_t count;
	struct guarded_server *servers;
	struct guarded_exec *exec; /* the EXEC in flight, or NULL */
	struct guard_fetch fetch;
};

void answer_watch(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* True if the client with this client_conn.id is watching keys. */
bool client_is_watching(struct core *core, uint32_t client);
/* Ends the client's watching of keys. */
void client_end_guard(struct client_conn *c);
/* Call it for a new topology. A watched key that now has another server counts as changed. */
void guards_adopt(struct worker *w);
/* Gives the lane back, but keeps the guard. From then on, the watched keys count as changed. */
void guard_leave(struct guard *g);

/* Returns the client's guard. If the client has none, creates one, and lends it a lane. If no lane
 * is free, the new guard's `lane` is NO_LANE, and `broken` is set. */
struct guard *guard_of(struct client_conn *c);
/* The reply to WATCH or WAIT if no lane is free. */
extern const struct slice guard_denied;
/* Gives the lane back, and frees the guard. */
void guard_free(struct guard *g);
/* Returns the guard's entry for the server with the route `leaf`, or NULL if the guard has no
 * connection to that server. */
struct guarded_server *guard_find(const struct guard *g, const struct route *leaf);
void guard_add(struct guard *g, const struct route *leaf, struct dest *dest);
/* Send a request on the guard's connection to the server `s`. */
void guard_send(const struct guarded_server *s, struct request *req);
/* `distribution: single`: a lane's connection stays in the database of its last use. True if that
 * may not be the client's database. Whoever sends SELECT must call guard_forget_database(). */
bool guard_must_select(const struct guard *g, const struct dest *d);
void guard_forget_database(const struct guard *g, const struct dest *d);
/* True if the connection to this server was lost. */
bool guard_has_lost(const struct guard *g, const struct guarded_server *s);
/* True if a watched key may have changed in a way that the servers would not detect at EXEC. */
bool guard_is_torn(const struct guard *g);
/* For a request on a lane to a Redis Cluster: true if the request has not run, and a retry may
 * succeed. An example is a redirection (-MOVED or -ASK). On a lane, the proxy itself follows a
 * redirection only for the client's first WATCH. */
bool guard_is_turned_away(const struct request *req, const struct answer *a);

#endif

/* watch.h - WATCH: lends a client its own connections to the servers of its keys.
 *
 * A server remembers the watched keys for each connection. So while a client watches keys, it has a
 * private connection to each of their servers: an own lane (own_lanes.h). Its transaction runs
 * there. The client's state for all this is its *guard*.
 *
 * Sometimes the proxy cannot tell whether a key has changed, because a connection was lost or the
 * key has got another server. It then reports a change, and the client tries again. A key that is
 * moving is watched at its new server: watch_fetch.h.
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
	/* The keys as arguments of WATCH, for a spare lane and for guards_adopt(). */
	struct scratch keys;
	uint32_t key_count;
	uint16_t listener; /* the listener that led to its pool */
	/* In a Cluster, if the keys' slot is moving to `dest`, which already has the keys: that
	 * slot, as in request.slot. Otherwise 0. */
	uint16_t asked_slot;
};

/* Moving keys that WATCH or EXEC waits for: watch_fetch.h. */
struct guard_fetch {
	uint64_t serial;      /* of the snapshot with which the requests were sent */
	uint32_t pending;     /* requests in flight */
	bool is_awaited;      /* the command has not been started yet */
	struct scratch error; /* the error reply for the command; or empty */
};

struct guard {
	struct worker *worker;
	struct client_conn *client; /* NULL: the client left while requests were in flight */
	uint32_t lane;		    /* its index in worker.watches.guards; NO_LANE: it has none */
	struct lane_choice via;
	bool broken;	   /* a watched key may have changed */
	bool carries_wait; /* a WAIT of the client is in flight on its lane */
	bool lacks_keys;   /* the client has watched more keys than the guard could keep */
	bool has_answered; /* a WATCH has been answered */
	size_t key_bytes;  /* of the keys that it keeps */
	uint32_t count;
	struct guarded_server *servers;
	struct guarded_exec *exec; /* in flight; or NULL */
	struct guard_fetch fetch;
};

void answer_watch(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* `client`: its client_conn.id. */
bool client_is_watching(struct core *core, uint32_t client);
/* The client stops watching keys. */
void client_end_guard(struct client_conn *c);
/* Call it for a new topology. A watched key that now has another server counts as changed. */
void guards_adopt(struct worker *w);
/* Give the connections back. The guard is then broken. */
void guard_leave(struct guard *g);

/* The client's guard; lends it a lane if it has none. `lane` is NO_LANE if none is free. */
struct guard *guard_of(struct client_conn *c);
/* The reply to WATCH or WAIT if no lane is free. */
extern const struct slice guard_denied;
/* Gives the lane back, and frees the guard. */
void guard_free(struct guard *g);
/* NULL: the guard has no connection to this server. */
struct guarded_server *guard_find(const struct guard *g, const struct route *leaf);
void guard_add(struct guard *g, const struct route *leaf, struct dest *dest);
/* Send a request on the guard's connection to the server `s`. */
void guard_send(const struct guarded_server *s, struct request *req);
/* True if the connection to this server was lost. */
bool guard_has_lost(const struct guard *g, const struct guarded_server *s);
/* True if a watched key may have changed without a server noticing. */
bool guard_is_torn(const struct guard *g);
/* True if a Cluster has not run this request of an own lane, but would run it later or at another
 * node. Only a client's first WATCH follows a redirection. */
bool guard_is_turned_away(const struct request *req, const struct answer *a);

#endif

/* watch.h - WATCH: lends a client its own connections to the servers of its keys.
 *
 * A server remembers for a connection which keys it watches, so while a client watches some it has
 * a connection of its own to each of their servers: an own lane (destination.h). Its transaction
 * runs there. When the proxy cannot say whether a key has changed, because a connection was lost,
 * keys are moving, or others need the lane, it says that one has, and the client tries again.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_WATCH_H
#define TWINRING_PROXY_REDIS_WATCH_H

#include "proxy/session/client_state.h"

struct guarded_server {
	const struct route *leaf;
	struct dest *dest;
	const struct conn *conn;
	struct scratch keys; /* as arguments of WATCH, for a spare lane: guard_keep_key() */
	uint32_t key_count;
};

struct guard {
	struct worker *worker;
	struct client_conn *client; /* NULL: it has gone while its EXEC was under way     */
	uint32_t lane;		    /* its place in worker.watches.guards; OWN_LANES: it has none */
	struct lane_choice via;
	uint64_t since_us; /* when it got the lane                               */
	bool broken;	   /* a key may have changed                             */
	size_t key_bytes;  /* of all keys that it was to keep                    */
	uint32_t count;
	struct guarded_server *servers;
	struct guarded_exec *exec; /* under way; or NULL */
};

void answer_watch(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* It watches no keys any more. */
void client_end_guard(struct client_conn *c);
/* Keys may be on other servers from now on: tell those who watch some that these have changed. */
void guards_break(struct worker *w);

/* The client's guard; lends it a lane if it has none. `lane` is OWN_LANES if none is free. */
struct guard *guard_of(struct client_conn *c);
/* Gives the lane back, and frees the guard. */
void guard_free(struct guard *g);
/* NULL: the guard has no connection to this server. */
struct guarded_server *guard_find(const struct guard *g, const struct route *leaf);
void guard_add(struct guard *g, const struct route *leaf, struct dest *dest);
/* False if the client has watched more keys than the guard could keep. */
bool guard_has_all_keys(const struct guard *g, const struct server_pool *pool);
/* True if the connection to this server was lost. */
bool guard_has_lost(const struct guard *g, const struct guarded_server *s);
/* True if a watched key may have changed without a server noticing. */
bool guard_is_torn(const struct guard *g);

#endif

/* err.h - every way in which a call can fail, and its text.
 *
 * A function that can fail returns enum err, with ERR_NONE for success, and returns its data
 * through pointers named *_out. Clients see the texts behind "SERVER_ERROR" or a Redis error code,
 * operators see them in the log. Where twemproxy has a text for the same error, we use that text.
 *
 * Threads:   any.
 * Ownership: texts are static.
 */
#ifndef TWINRING_COMMON_BASE_ERR_H
#define TWINRING_COMMON_BASE_ERR_H

#include <stdbool.h>

/* clang-format off */
#define ERR_TABLE(X)                                                             \
	X(ERR_NONE,           "ok")                                              \
	X(ERR_NOMEM,          "out of memory")                                   \
	X(ERR_INVALID,        "Invalid argument")                                \
	X(ERR_UNKNOWN_NAME,   "no such name")                                    \
	X(ERR_IO,             "input/output error")                              \
	/* one request to one server */                                          \
	X(ERR_REFUSED,        "Connection refused")                              \
	X(ERR_TIMEOUT,        "Connection timed out")                            \
	X(ERR_UNRESOLVED,     "Host is down")                                    \
	X(ERR_CLOSED,         "Connection closed by server")                     \
	X(ERR_CONNECT,        "Connection failed")                               \
	X(ERR_TLS,            "TLS failed, see the log")                         \
	X(ERR_DESYNC,         "protocol error from server")                      \
	X(ERR_UNFIT,          "it refuses whatever it is asked")                 \
	X(ERR_TKO,            "server is marked down")                           \
	X(ERR_NO_SERVER,      "no live server")                                  \
	X(ERR_QUEUE_FULL,     "too many requests in flight")                     \
	X(ERR_REPLY_TOO_LARGE,"reply too large")                                 \
	X(ERR_LATE,           "connection closed, because its replies came too late") \
	/* what a server says to our own password */                            \
	X(ERR_NOAUTH,         "Authentication required")                         \
	X(ERR_WRONGPASS,      "invalid username-password pair or user is disabled") \
	X(ERR_NO_META,        "meta commands need memcached 1.6.10 or later")    \
	X(ERR_NO_RESP3,       "the server does not speak RESP3: connect again")  \
	X(ERR_SHUTDOWN,       "proxy is shutting down")                          \
	X(ERR_NO_POOL,        "pool was removed")                                \
	X(ERR_CROSS_SLOT,     "keys of this command live on different servers") \
	/* while a pool's ring changes */                                       \
	X(ERR_MOVING,         "the pool's ring is changing, try again")         \
	X(ERR_FENCED,         "the pool's ring is changing, and this proxy has lost touch") \
	X(ERR_STALE,          "the topology is too old to serve by")                      \
	/* a server's label names a newer ring than ours */                     \
	X(ERR_OLD_RING,       "this proxy's topology is older than the ring that the servers have seen; it waits for its agent") \
	/* a Redis server refuses other settings of its pool */                 \
	X(ERR_NO_PASSWORD,    "the server asks for no password, but its pool has one") \
	X(ERR_NO_DB,          "the server does not have the pool's redis_db")     \
	/* a server refuses the database that a client has selected */          \
	X(ERR_DB_RANGE,       "DB index is out of range")                        \
	X(ERR_DB_DENIED,      "the server does not let the pool's user select this database") \
	/* no connection in time; twemproxy has one text for both timeouts */    \
	X(ERR_CONNECT_TIMEOUT,"Connection timed out")                            \
	/* a pool with replicas, or a Redis Cluster: err_is_not_run() */         \
	X(ERR_NO_PRIMARY,     "the server has no primary")                       \
	X(ERR_UNREACHABLE,    "the server cannot be reached")                    \
	X(ERR_NO_ANSWER,      "the server does not answer in time")              \
	X(ERR_READONLY,       "the server is not the primary any more")          \
	X(ERR_LOADING,        "the server is loading its data")                  \
	X(ERR_SLOT_MOVING,    "the Cluster is moving the slot of these keys")    \
	X(ERR_SLOT_UNSERVED,  "no node of the Cluster serves the slot of these keys") \
	X(ERR_CLUSTER_DOWN,   "the Cluster is down")                             \
	X(ERR_SLOTS_UNKNOWN,  "no seed has reported the Cluster's slots; see the proxy's log") \
	X(ERR_SPLITTING,      "the database is moving to a pool of its own")     \
	X(ERR_NO_COPY,        "no replica has confirmed earlier writes")         \
	X(ERR_NO_REPLICAS,    "no replica is in sync, so the primary refuses writes") \
	/* a pool with replicas: err_is_unconfirmed() */                         \
	X(ERR_UNCONFIRMED,         "written to 1 of 2 copies")                   \
	X(ERR_UNCONFIRMED_READ,    "read from 1 of 2 copies")                    \
	X(ERR_UNCONFIRMED_REFUSED, "the request has run, but the server did not count its copies; see the proxy's log") \
	X(ERR_UNCONFIRMED_TIMEOUT, "the request timed out, and may have run")    \
	X(ERR_UNCONFIRMED_LOST,    "the connection was lost, and the request may have run") \
	X(ERR_UNCONFIRMED_SCRIPT,  "the server refused a write of the script, which may have run in part") \
	X(ERR_UNCONFIRMED_PUT_BACK,"the pop has run, but too late for its client, so it is undone") \
	X(ERR_UNCONFIRMED_PART,    "the request may have run in part")
/* clang-format on */

enum err {
#define ERR_ENUM(name, text) name,
	ERR_TABLE(ERR_ENUM)
#undef ERR_ENUM
	    ERR_MAX
};

/* Static text; never NULL. Any thread. */
static inline const char *err_text(enum err e)
{
	switch (e) {
#define ERR_CASE(name, text) \
	case name: return text;
		ERR_TABLE(ERR_CASE)
#undef ERR_CASE
	case ERR_MAX: break;
	}
	return "unknown error";
}

/* The request has changed nothing. Redis clients see -TRYAGAIN. */
static inline bool err_is_not_run(enum err e)
{
	return e >= ERR_NO_PRIMARY && e <= ERR_NO_REPLICAS;
}

/* The request has run, or may have, and must not be repeated. Redis clients see -UNCONFIRMED. */
static inline bool err_is_unconfirmed(enum err e)
{
	return e >= ERR_UNCONFIRMED && e <= ERR_UNCONFIRMED_PART;
}

/* Where and why an input was refused. Parsers fill it, their callers print it. `where` is
 * "file:line:column" or a JSON path. */
struct err_at {
	char where[160];
	char why[320]; /* the longest is the list of distributions */
};

#endif

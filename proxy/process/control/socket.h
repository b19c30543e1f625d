/* socket.h - the control socket: how agent and operators talk to a running proxy.
 *
 * A unix socket for our own user, root, and the members of one group if there is one; beside it
 * NAME.lock is held while we live, so that the agent can tell a dead proxy from a silent one. One
 * request is worked on at a time, in order, per connection.
 *
 * Threads:   runs on the loop it was given, main's. Operations are called there and must not
 *            block; they must not call control_free().
 * Ownership: borrows loop, ops and ctx until control_free().
 */
#ifndef TWINRING_PROXY_PROCESS_CONTROL_SOCKET_H
#define TWINRING_PROXY_PROCESS_CONTROL_SOCKET_H

#include "common/net/ctlmsg.h"

struct control;

enum {
	CONTROL_CONNECTIONS = 32,
	/* A connection is not read while it has more than this to read itself, ... */
	CONTROL_OUTPUT_PAUSE_BYTES = 64 << 10,
	/* ... and closed when events pile up beyond this. */
	CONTROL_OUTPUT_MAX_BYTES = 8 << 20,
};

/* params: an object, borrowed. *result_out: a new reference that becomes ours; left NULL it is {}.
 * On error the code is the err's, and the text *where_out, or err_text() if that is empty. */
typedef enum err (*control_fn)(void *ctx, const json_t *params, json_t **result_out,
			       struct err_at *where_out);

/* What one can subscribe to. */
enum control_topic {
	CONTROL_TOPOLOGY = 1, /* "subscribe", "topology.apply": applied topologies are drained */
	CONTROL_HEALTH = 2,   /* "health.subscribe": servers marked down, counters, 1/s        */
	CONTROL_TROUBLE = 4,  /* the same with {"troubled": true}: only servers that are down */
};

/* One per method; NULL: not supported by this process. */
struct control_ops {
	control_fn hello;	    /* "hello": identity, versions, what runs now                */
	control_fn topology_apply;  /* "topology.apply": also subscribes the caller to events    */
	control_fn topology_change; /* "topology.change": the same for a part of a topology */
	control_fn topology_show;   /* "topology.show"                                           */
	control_fn lease_renew; /* \"lease.renew\"  {lease_ms}                                  */
	control_fn agent_state; /* "agent.state"  {cut_off, terms, primaries, origins}       */
	control_fn server_verdict; /* "server.verdict" {pool, address, cut_off} */
	control_fn pool_show;	   /* "pool.show"    {pool}                                     */
	control_fn server_show;	   /* "server.show"  {pool, server}                             */
	control_fn route_trace;	   /* "route.trace"  {pool, key} or {route, key, command}       */
	control_fn client_trace;   /* "client.trace" {client, key, requests, seconds}             */
	control_fn stats_show;	   /* "stats.show"                                              */
	control_fn slow;	   /* "slow": the latest slow requests of all pools             */
	control_fn hot;		   /* "hot": the keys that clients ask for most                 */
	control_fn faults;	   /* "faults": why requests fail now */
	control_fn usage;	   /* "usage": what has kept the pools busy in the last minute */
	control_fn history;	   /* "history": requests and errors of the last minutes */
	control_fn log_set;	   /* "log.set"      {level}                                    */
	control_fn drain;	   /* "drain"                                                   */
	control_fn shutdown;	   /* "shutdown"                                                */
	control_fn takeover;	   /* "takeover"                                                */
				   /* "subscribe", "health.subscribe" only subscribe. */
};

/* Take the lock and listen. `group`: its members may connect, too; or NULL. ERR_IO: another process
 * lives there, or the path is unusable. */
enum err control_new(struct io_loop *l, const char *path, const char *group,
		     const struct control_ops *ops, void *ctx, struct control **control_out,
		     struct err_at *where_out);

/* Make socket and lock again if somebody has removed them: without them the agent takes us for
 * dead. true: they were gone, and are back. To be called about once a second. */
bool control_restore_files(struct control *c);

/* Another process listens there from now on. Connections stay. control_restore_files() takes the
 * place back. */
void control_leave(struct control *c);
/* Not after control_leave(). Callers that are not accepted wait in the socket's backlog. */
void control_set_accepting(struct control *c, bool accepts);

/* Send `event`, an object with "event" in it, to all who subscribed to the topic. Borrowed. */
void control_broadcast(struct control *c, enum control_topic topic, const json_t *event);
bool control_has_subscribers(const struct control *c, enum control_topic topic);

/* Other than CTLMSG_LINE_TIMEOUT_MS, for tests. */
void control_line_timeout(struct control *c, uint32_t ms);

/* Write what can be written at once, close all, remove socket and lock; sets *c to NULL, NULL is
 * a no-op. */
void control_free(struct control **c);

#endif

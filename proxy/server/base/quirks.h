/* quirks.h - peculiarities that a server reveals by closing connections, or by its errors.
 *
 * Some servers close the connection when they get a handshake command that they do not know
 * (common/proto/handshake_steps.h). A server's errors may show that it needs no password, that it
 * has become a replica, or that it is a node of a Redis Cluster. Each of these findings is logged.
 *
 * Threads:   the worker's own.
 * Ownership: the state is dest.quirks. stats_server.is_cluster_node is shared by all workers.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_QUIRKS_H
#define TWINRING_PROXY_SERVER_BASE_QUIRKS_H

#include "common/proto/handshake_steps.h"
#include "proxy/core/server_pool.h"

struct quirks {
	struct handshake_quirks handshake;
	/* The handshake steps whose omission we have already logged, as bits of enum
	 * handshake_step. */
	uint8_t logged_steps;
	bool has_logged_password;
	/* The server refuses EVALSHA, so the proxy sends its own scripts with EVAL. */
	bool refuses_digests;
	/* When the proxy last closed a connection because of -READONLY; or 0. */
	uint64_t readonly_us;
	uint64_t readonly_logged_us; /* when that was last logged; or 0 */
};

/* A message that is shown to clients, in the log and by `twinringctl status`. The caller puts the
 * server's name in front of it. */
#define CLUSTER_NODE_TEXT                                                           \
	"is a node of a Redis Cluster, so keys of other nodes fail. Give the pool " \
	"`distribution: redis_cluster`, or use servers with cluster-enabled no"

/* Call it when the server has closed the connection instead of answering the handshake's `step`.
 * Returns true if the caller should connect again at once. Wraps handshake_trial_on_hangup(), and
 * logs when the proxy decides to omit a step from all later handshakes. */
bool quirks_on_hangup(struct quirks *q, const struct server_pool *pool,
		      const struct pool_server *server, struct handshake_trial *trial,
		      enum handshake_step step);
/* True if the handshake may continue although one of its commands has got this error reply. */
bool quirks_forgive_error(struct quirks *q, const struct server_pool *pool,
			  const struct pool_server *server, const struct op_info *info,
			  struct slice error);

/* Check an error reply of a Redis server for signs that the server is a node of a Cluster. */
void quirks_see_error(const struct server_pool *pool, const struct pool_server *server,
		      struct slice error);
/* True if a Cluster's node has redirected this request, although the pool is not set up as a
 * Cluster. */
bool quirks_is_stray_redirection(const struct server_pool *pool, const struct op_info *info,
				 struct slice error);
/* True if the caller should close the connection and open a new one, because `error` says that the
 * server is a replica. The server's address may lead to the new primary by now.
 *
 * If the new connection reaches a replica again, the proxy must not reconnect in a tight loop. So
 * after each true result there is a pause of 250 ms. For a connection that was opened during the
 * pause, the function returns false until the pause ends. `opened_us` is when the caller's
 * connection was opened. */
bool quirks_close_for_readonly(struct quirks *q, const struct server_pool *pool,
			       const struct pool_server *server, struct slice error,
			       uint64_t opened_us);

/* Returns the error for clients when a server has refused the handshake with `reply`. That is
 * ERR_CONNECT if the reply is not recognized. */
enum err quirks_refusal_of(struct slice reply);

/* Forget the server's quirks, because a different server may now be running at its address. */
void quirks_forget(struct quirks *q, const struct pool_server *server);

/* True if the server has closed connections when it got an unsupported command, as twemproxy
 * does. */
static inline bool quirks_hangs_up(const struct quirks *q)
{
	return q->handshake.left_out != 0;
}

#endif

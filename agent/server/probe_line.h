/* probe_line.h - keeps the connection of a successful health probe open for the next probes of the
 * same server. A "line" is the slot that holds this connection between two probes.
 *
 * An open connection does not show whether the server still accepts new connections. So after a
 * connection has served 10 to 20 probes, the next probe opens a new one. The old connection stays
 * open until a probe succeeds on a new connection. Suppose that the server is at its limit of
 * clients. If the old connection were closed first, the new connection would take its place, and
 * the server would seem healthy.
 *
 * Lines use at most half of the process's limit on file descriptors. Beyond that, each probe opens
 * a new connection.
 *
 * Threads:   one loop for all lines of a process.
 * Ownership: a zeroed line is closed; probe_line_close() frees what it has. One probe uses a line
 *            at a time, and must end or be cancelled before the line is closed.
 * Errors:    a connection that breaks while it is idle is not used again.
 */
#ifndef TWINRING_AGENT_SERVER_PROBE_LINE_H
#define TWINRING_AGENT_SERVER_PROBE_LINE_H

#include "common/client/server_conn.h"

/* A connection is reused at least this many times, and fewer than twice as many. */
enum { PROBE_LINE_USES = 10 };

/* A connection whose events go to whichever probe uses it. */
struct probe_conn {
	struct server_conn *conn;
	/* the callbacks of the probe that uses the connection, or those of the line while the
	 * connection is idle */
	const struct server_conn_events *events;
	void *ctx;
	uint64_t peer_hash;
	uint32_t uses_left;
};

struct probe_line {
	struct probe_conn *resting; /* the idle connection, or NULL */
	/* The owner may set these two fields. events->on_down is then called when the idle
	 * connection breaks. */
	const struct server_conn_events *events;
	void *ctx;
};

/* Open a new connection. It does not reconnect after a failure. */
struct probe_conn *probe_conn_new(struct io_loop *l, const struct server_peer *peer,
				  const struct server_conn_events *events, void *ctx);
/* Sets *c to NULL; does nothing for NULL. */
void probe_conn_free(struct probe_conn **c);

/* Returns the line's open connection for use by a new probe. Returns NULL if the probe must open a
 * new connection. peer->addresses must be set. */
struct probe_conn *probe_line_take(struct probe_line *line, const struct server_peer *peer,
				   const struct server_conn_events *events, void *ctx);
/* Call it after a successful probe. The line keeps the connection, or frees it. Sets *c to NULL. */
void probe_line_keep(struct probe_line *line, struct probe_conn **c);
void probe_line_close(struct probe_line *line);

#endif

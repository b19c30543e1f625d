/* probe_line.h - keeps the connection of a successful probe for the next probes of the same server.
 * Such a kept connection is a "line".
 *
 * An open connection does not show whether the server takes new ones. So after 10 to 20 probes,
 * each probe opens a new connection, until one succeeds. The old connection stays open until then.
 * Otherwise a server at its limit of clients would accept the new connection in the freed slot, and
 * so seem healthy.
 *
 * Lines use at most half of the descriptors that the process may have. Probes of further servers
 * connect each time.
 *
 * Threads:   one loop for all lines of a process.
 * Ownership: a zeroed line is closed; probe_line_close() frees what it has. One probe uses a line
 *            at a time, and must end or be cancelled before the line is closed.
 * Errors:    a connection that breaks while it is idle is not used again.
 */
#ifndef TWINRING_AGENT_SERVER_PROBE_LINE_H
#define TWINRING_AGENT_SERVER_PROBE_LINE_H

#include "common/client/server_conn.h"

/* a connection is reused at least this often, and less than twice as often */
enum { PROBE_LINE_USES = 10 };

/* A connection whose events go to whichever probe uses it. */
struct probe_conn {
	struct server_conn *conn;
	const struct server_conn_events *events; /* while it is idle: those of its line */
	void *ctx;
	uint64_t peer_hash;
	uint32_t uses_left;
};

struct probe_line {
	struct probe_conn *resting; /* or NULL */
	/* on_down is called when the idle connection breaks. The owner may set these two. */
	const struct server_conn_events *events;
	void *ctx;
};

/* A new connection. It does not reconnect. */
struct probe_conn *probe_conn_new(struct io_loop *l, const struct server_peer *peer,
				  const struct server_conn_events *events, void *ctx);
/* Sets *c to NULL; does nothing for NULL. */
void probe_conn_free(struct probe_conn **c);

/* Take over the line's connection, which is up. NULL: the probe must make a new one.
 * peer->addresses must be set. */
struct probe_conn *probe_line_take(struct probe_line *line, const struct server_peer *peer,
				   const struct server_conn_events *events, void *ctx);
/* Call it after a successful probe. The line keeps the connection, or frees it. Sets *c to NULL. */
void probe_line_keep(struct probe_line *line, struct probe_conn **c);
void probe_line_close(struct probe_line *line);

#endif

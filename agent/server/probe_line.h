/* probe_line.h - keep the connection of a good probe for the next probes of the same server.
 *
 * An open connection does not show whether the server takes new ones. So after 10 to 20 probes the
 * next ones open a new connection, until one of them is good. The old connection stays open until
 * then: a server at its limit of clients would give its place to the new one.
 *
 * A line is such a kept connection. Lines use at most half of the descriptors that the process may
 * have. Probes of further servers connect each time.
 *
 * Threads:   one loop for all lines of a process.
 * Ownership: a zeroed line is closed; probe_line_close() frees what it has. One probe uses a line
 *            at a time, and must end or be cancelled before the line is closed.
 * Errors:    a connection that breaks while it rests is not used again.
 */
#ifndef TWINRING_AGENT_SERVER_PROBE_LINE_H
#define TWINRING_AGENT_SERVER_PROBE_LINE_H

#include "common/client/server_conn.h"

enum { PROBE_LINE_USES = 10 }; /* after the first probe: at least, and less than twice as many */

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

/* The line's connection, which is up, and is the caller's from now on. NULL: the probe has to make
 * a new one. peer->addresses must be set. */
struct probe_conn *probe_line_take(struct probe_line *line, const struct server_peer *peer,
				   const struct server_conn_events *events, void *ctx);
/* After a good probe: the line keeps the connection, or frees it. Sets *c to NULL. */
void probe_line_keep(struct probe_line *line, struct probe_conn **c);
void probe_line_close(struct probe_line *line);

#endif

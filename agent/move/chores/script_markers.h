/* script_markers.h - stores markers in a Redis process, so that the code that moves keys can later
 * tell which setup steps it has already applied to that process.
 *
 * A marker is a Lua script that consists only of a comment. SCRIPT LOAD writes it, and SCRIPT
 * EXISTS tests for it. Because a marker is not a key, DBSIZE does not count it, and neither
 * FLUSHALL nor eviction deletes it. A restart or SCRIPT FLUSH deletes all markers, and markers are
 * not replicated. So a marker proves that something was done, but a missing marker proves nothing.
 *
 * Threads:   the event loop's thread.
 * Ownership: a struct mover_markers begins zeroed, and is freed with mover_markers_fini().
 * Errors:    a server that refuses SCRIPT has no markers.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_SCRIPT_MARKERS_H
#define TWINRING_AGENT_MOVE_CHORES_SCRIPT_MARKERS_H

#include "common/base/scratch.h"
#include "common/client/server_conn.h"

enum { MOVER_MARKER_SIZE = 400 };

/* A query that tests which of several markers a Redis process has. */
struct mover_markers {
	enum { MARKERS_UNKNOWN, MARKERS_ASKED, MARKERS_KNOWN } step;
	struct scratch digests; /* the SHA-1 of each marker to test, concatenated */
	struct scratch found;	/* '1' or '0' for each digest */
};

/* Write a marker. `text` must be a Lua comment: it begins with "--", and has no newline. The
 * connection must be up. */
void mover_marker_write(struct server_conn *conn, const char *text);
/* Adds a marker to those that mover_markers_turn() asks for. */
void mover_markers_want(struct mover_markers *markers, const char *text);
/* Send the query, unless it is in flight or has been answered. Call this repeatedly until it
 * returns true. After that, mover_markers_have() gives the results. */
bool mover_markers_turn(struct mover_markers *markers, struct server_conn *conn);
bool mover_markers_have(const struct mover_markers *markers, const char *text);
/* Frees and zeroes `markers`. Do not call it while an answer can still come. */
void mover_markers_fini(struct mover_markers *markers);

#endif

/* script_notes.h - short texts that a Redis process remembers for the mover.
 *
 * A note is a script that has only a comment. SCRIPT LOAD writes it, and SCRIPT EXISTS finds it. So
 * it is no key: DBSIZE does not count it, and neither FLUSHALL nor eviction deletes it. A restart
 * and SCRIPT FLUSH delete all notes, and replicas get none. So a missing note proves nothing.
 *
 * Threads:   the loop's.
 * Ownership: a zeroed struct mover_notes asks for nothing; mover_notes_fini() frees it.
 * Errors:    a server that refuses SCRIPT has no notes.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_SCRIPT_NOTES_H
#define TWINRING_AGENT_MOVE_CHORES_SCRIPT_NOTES_H

#include "common/base/scratch.h"
#include "common/client/server_conn.h"

enum { MOVER_NOTE_SIZE = 400 };

/* The notes that one process is asked for. */
struct mover_notes {
	enum { NOTES_UNKNOWN, NOTES_ASKED, NOTES_KNOWN } step;
	struct scratch digests; /* of the wanted notes, one after the other */
	struct scratch found;	/* '1' or '0' for each digest */
};

/* `text` must begin with "--", and have no newline. The connection must be up. */
void mover_note_write(struct server_conn *conn, const char *text);
/* Adds a note to those that mover_notes_turn() asks for. */
void mover_notes_want(struct mover_notes *notes, const char *text);
/* Asks the process which of the wanted notes it has, unless that request is in flight or answered.
 * Call it until it returns true: then mover_notes_have() knows the answer. */
bool mover_notes_turn(struct mover_notes *notes, struct server_conn *conn);
bool mover_notes_have(const struct mover_notes *notes, const char *text);
/* Frees and zeroes `notes`. Do not call it while an answer can still come. */
void mover_notes_fini(struct mover_notes *notes);

#endif

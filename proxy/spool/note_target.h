/* note_target.h - a key that moves has a note at its new server, too.
 *
 * The old value may be there already. If the notes are lost, the coordinator empties only the
 * servers that had notes.
 *
 * Threads:   any worker.
 * Ownership: all is borrowed.
 * Errors:    as note_add().
 */
#ifndef TWINRING_PROXY_SPOOL_NOTE_TARGET_H
#define TWINRING_PROXY_SPOOL_NOTE_TARGET_H

#include "proxy/spool/notes.h"

/* For a key that has a note in `list`. `pool` is the ring in force. Does nothing if no change is
 * under way, or if the key goes to the server of that list. */
void note_target_add(const struct server_pool *pool, const struct note_list *list,
		     struct slice key);
/* True if `list` is the new server's, and the key's old server has its note, too. That note's
 * delete serves both. Until it gets through, each try at the new server would remove what other
 * hosts have written. */
bool note_target_waits(const struct server_pool *pool, const struct note_list *list,
		       struct slice key);

#endif

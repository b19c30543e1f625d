/* heal_notes.h - bring notes to the stores, many in one request.
 *
 * Threads:   the worker's own.
 * Ownership: notes wait in their server until it has stored them.
 * Errors:    a failed request is repeated at each tick. Notes beyond a limit are dropped, and the
 *            server that lacks the key is compared as after a restart.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_NOTES_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_NOTES_H

#include "proxy/routes/heal/healer.h"

/* In a stamp: the write counts only if the store sees that the key has changed. */
#define NOTE_UNSURE    (UINT64_C(1) << 63)
/* In a stamp: the holder has got the write by a mend, so no restart before that matters. */
#define NOTE_PASSED_ON (UINT64_C(1) << 62)

void notes_init(struct healer *h);
/* Note in each of the racks `holders` that the racks `lacking` lack a write of the key. */
void notes_add(struct healer *h, uint32_t holders, uint32_t lacking, uint64_t stamp,
	       struct slice key);
/* A weak note that each holder stores only under a `condition` of heal_note.lua. */
void notes_add_if(struct healer *h, uint32_t holders, uint32_t lacking, const char *condition,
		  struct slice key);
/* True while a server that answers does not take its notes. */
bool notes_are_refused(const struct healer *h);
/* The key has moved from `holder` to `owner`, in the same rack. Store its note there, and then
 * delete it at `holder`. If that fails, the note stays where it is. */
void notes_move(struct heal_server *holder, struct heal_server *owner, uint32_t rack,
		struct slice key, struct slice note);
/* Send what waits. */
void notes_flush(struct healer *h);
void notes_send(struct heal_server *s);
/* True while notes wait for a server that answers. */
bool notes_are_under_way(const struct healer *h);
/* The server has left its pool. */
void notes_drop(struct heal_server *s);

#endif

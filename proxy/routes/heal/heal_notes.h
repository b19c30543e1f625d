/* heal_notes.h - bring notes to the stores, many in one request.
 *
 * The same request says for which racks this worker has open writes: heal_open.h.
 *
 * Threads:   the worker's own.
 * Ownership: notes wait in their server until it has stored them; those of writes also in the
 *            journal.
 * Errors:    a failed request is repeated at each tick. Notes beyond a limit become a flag.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_NOTES_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_NOTES_H

#include "proxy/routes/heal/healer.h"

/* As in heal_note.lua. */
enum note_place {
	PLACE_NOTE,
	PLACE_REPORT,
	PLACE_SPARE, /* if it finds no room, all keys of the named store are compared */
	PLACE_OLDER, /* it only adds to a note from before `start_us` */
};

struct heal_note {
	uint32_t holders, named; /* racks */
	unsigned kinds;
	enum note_place place;
	/* When the write began. If a holder has restarted since, its note is only a doubt. 0: the
	 * holders have it now. */
	uint64_t start_us;
};

void notes_init(struct healer *h);
/* Give each holder a note of the key for each named rack. */
void notes_add(struct healer *h, struct slice key, struct heal_note note);
/* Send what waits. */
void notes_flush(struct healer *h);
void notes_send(struct heal_server *s);
/* True while notes wait for a server that answers. */
bool notes_are_under_way(const struct healer *h);
/* The server has left its pool. */
void notes_drop(struct heal_server *s);

#endif

/* heal_notes.h - writes hints to the servers, in batches.
 *
 * The same request says for which racks this worker has writes in flight: heal_open.h.
 *
 * Threads:   the worker's own.
 * Ownership: hints are queued in struct heal_server until they are stored. Hints from writes are
 *            also in the journal.
 * Errors:    a failed request is repeated at each tick. Hints beyond a limit become a flag.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_NOTES_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_NOTES_H

#include "proxy/routes/heal/healer.h"

/* As in heal_note.lua. */
enum note_place {
	PLACE_NOTE,
	PLACE_REPORT,
	PLACE_SPARE, /* if it does not fit, all keys of the named server are compared */
	PLACE_OLDER, /* it only adds to a hint from before `start_us` */
};

struct heal_note {
	uint32_t holders, named; /* racks */
	unsigned kinds;
	enum note_place place;
	/* When the write began. If a holder has restarted since, its hint only marks the key as
	 * unverified. 0: the holders have the write now. */
	uint64_t start_us;
};

void notes_init(struct healer *h);
/* Give each holder a hint of the key for each named rack. */
void notes_add(struct healer *h, struct slice key, struct heal_note note);
/* Send the queued hints. */
void notes_flush(struct healer *h);
void notes_send(struct heal_server *s);
/* True while hints wait for a server that answers. */
bool notes_are_under_way(const struct healer *h);
/* The server has left its pool. */
void notes_drop(struct heal_server *s);

#endif

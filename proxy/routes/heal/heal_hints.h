/* heal_hints.h - writes hints to the servers, in batches.
 *
 * The same request says for which racks this worker has writes in flight: heal_in_flight.h.
 *
 * Threads:   the worker's own.
 * Ownership: hints are queued in struct heal_server until they are stored. Hints from writes are
 *            also in the journal.
 * Errors:    a failed request is repeated at each tick. Hints beyond a limit become a flag.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_HINTS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_HINTS_H

#include "proxy/routes/heal/healer.h"

/* As in heal_note.lua. */
enum hint_place {
	PLACE_HINT,
	PLACE_REPORT,
	PLACE_SPARE, /* if it does not fit, all keys of the named server are compared */
	PLACE_OLDER, /* it only adds to a hint from before `start_us` */
};

struct heal_hint {
	uint32_t holders, named; /* racks */
	unsigned kinds;
	enum hint_place place;
	/* When the write began. If a holder has restarted since, its hint only marks the key as
	 * unverified. 0: the holders have the write now. */
	uint64_t start_us;
};

void hints_init(struct healer *h);
/* Give each holder a hint of the key for each named rack. */
void hints_add(struct healer *h, struct slice key, struct heal_hint hint);
/* Send the queued hints. */
void hints_flush(struct healer *h);
void hints_send(struct heal_server *s);
/* True while hints wait for a server that answers. */
bool hints_are_in_flight(const struct healer *h);
/* The server has left its pool. */
void hints_drop(struct heal_server *s);

#endif

/* heal_hints.h - queues hints, and writes them to the servers in batches.
 *
 * A hint, as in hinted handoff, says that a rack has missed a write of a key, or may differ in that
 * key. It is stored on a server that has the write, the hint's holder. healer.h defines the other
 * terms.
 *
 * The request that stores the hints also tells the server to which racks this worker still has
 * writes in flight: see heal_in_flight.h.
 *
 * Threads:   the worker's own.
 * Ownership: hints are queued in struct heal_server until they are stored. A hint that a client's
 *            write has caused is also saved in a file, so that it survives a crash
 *            (heal_journal.h).
 * Errors:    a failed request is repeated at each tick. If the queue is full, the hint is dropped.
 *            The holder then gets a flag, which says that the rack may have missed a write of any
 *            key.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_HINTS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_HINTS_H

#include "proxy/routes/heal/healer.h"

/* Where the holder stores a hint; see heal_note.lua. */
enum hint_place {
	PLACE_HINT,
	PLACE_REPORT,
	/* Like PLACE_HINT, but a holder whose memory for hints is full drops the hint and sets no
	 * flag. All keys of the server that the hint is about are then compared with the other
	 * racks. */
	PLACE_SPARE,
	/* Creates no hint. It only adds `kinds` to an existing hint or report from before
	 * `start_us`. */
	PLACE_OLDER,
};

struct heal_hint {
	/* Sets of racks: those that store the hint, and those that the hint is about. */
	uint32_t holders, named;
	unsigned kinds;
	enum hint_place place;
	/* When the write began. A holder that has restarted since then may have lost the write, so
	 * its hint only says that the replicas may differ (HINT_UNVERIFIED). 0: the holders are
	 * known to have the write now. */
	uint64_t start_us;
};

void hints_init(struct healer *h);
/* Queue one hint for `key` for each pair of a rack in hint.holders and a rack in hint.named. */
void hints_add(struct healer *h, struct slice key, struct heal_hint hint);
/* Send the queued hints. */
void hints_flush(struct healer *h);
void hints_send(struct heal_server *s);
/* True while hints are queued for a server that is reachable and accepts them. */
bool hints_are_in_flight(const struct healer *h);
/* Discard the queued hints of a server that has left its pool. */
void hints_drop(struct heal_server *s);

#endif

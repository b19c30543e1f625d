/* heal_hints.h - queues hints, and writes them to the servers in batches.
 *
 * The request that stores the hints has a second job. It tells the server which racks are
 * "awaited": this worker has sent them writes, and has no answer yet (heal_in_flight.h).
 *
 * Threads:   the worker's own.
 * Ownership: hints are queued in struct heal_server until they are stored. If a hint results from a
 *            client's write, it is also saved in a file, so that it survives a crash
 *            (heal_journal.h).
 * Errors:    a failed request is repeated every 250 ms. If the queue is full, a new hint is
 *            dropped, and the holder gets a flag instead.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_HINTS_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_HINTS_H

#include "proxy/routes/heal/healer.h"

/* How the holder stores a hint; see heal_hint.lua. */
enum hint_place {
	PLACE_HINT,   /* as a hint, or as a flag if the holder's memory for hints is full */
	PLACE_REPORT, /* as a report, or as a flag if that memory is full */
	/* As a hint. If the holder's memory for hints is full, the holder drops the hint and sets
	 * no flag. Instead, the server that the hint is about gets compared: all its keys are
	 * checked against the other racks. */
	PLACE_SPARE,
	/* No new hint is stored. If the key already had a hint or report before heal_hint.start_us,
	 * the holder adds heal_hint.kinds to it. For example, adding HINT_OVERWRITTEN says that the
	 * rack which missed a write has since run a SET of the key. */
	PLACE_OLDER,
};

struct heal_hint {
	/* Two sets of racks: `holders` store the hint, and `named` are the racks that the hint is
	 * about. */
	uint32_t holders, named;
	unsigned kinds; /* what the hint says: a set of enum hint_kind (redis_heal.h) */
	enum hint_place place;
	/* When the write began. A holder that has restarted since then may have lost the write.
	 * That holder gets a weaker hint, HINT_UNVERIFIED, which only says that the replicas may
	 * differ. Pass 0 if the holders are known to have the write now. */
	uint64_t start_us;
};

void hints_init(struct healer *h);
/* Queue hints for `key`. Each rack in hint.holders gets one hint about each rack in hint.named. */
void hints_add(struct healer *h, struct slice key, struct heal_hint hint);
/* Send the queued hints. */
void hints_flush(struct healer *h);
void hints_send(struct heal_server *s);
/* True while hints are queued for a server that is reachable and accepts them. */
bool hints_are_in_flight(const struct healer *h);
/* Discard the queued hints of a server that has left its pool. */
void hints_drop(struct heal_server *s);

#endif

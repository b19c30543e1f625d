/* heal_request.h - the part of healing that runs on the request path.
 *
 * A set of replicas has a bit for each replica of the route, in its order.
 *
 * Threads:   the worker's own.
 * Ownership: a struct heal_write is part of the request's fan.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_REQUEST_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_REQUEST_H

#include "common/base/list.h"
#include "common/proto/redis/resp_commands.h"
#include "common/proto/redis/resp_effects.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/heal/heal_journal.h"
#include "proxy/routes/heal/healer.h"

/* --- while core.heal.is_wary ------------------------------------------------------------------ */

/* The replicas that are being filled. They have no vote in a quorum. `*may_side_out` is true if
 * nothing is known against the other replicas. If those differ, the request has raced with a write,
 * and a replica that is being filled must break the tie. Otherwise two clients could get a lock, or
 * a read would fail. This does not apply to a multi-key read, because such a replica may be missing
 * some of the keys. */
uint32_t heal_filling_copies(const struct heal_copies *copies, const struct fan *f,
			     bool *may_side_out);
/* For requests without a quorum. Returns the replicas that have missed a write of a requested key,
 * if the replica `*stand_in_out` has all keys and can answer in their place. Otherwise 0. */
uint32_t heal_yielding_copies(const struct heal_copies *copies, const struct fan *f,
			      uint32_t *stand_in_out);
/* The replicas that are up to date for all keys of the request, and may acknowledge a write. */
uint32_t heal_whole_copies(const struct heal_copies *copies, const struct fan *f);
/* True if a read should skip this child of its route, because a later child is up and has writes
 * that this child has missed. */
bool heal_passes_child(const struct fan *f, uint32_t child);

/* A quorum read has found that these replicas have a different value for its key number `key`. */
void heal_outvoted(const struct heal_copies *copies, const struct fan *f, uint32_t key,
		   uint32_t outvoted);

/* --- a write ---------------------------------------------------------------------------------- */

struct heal_write {
	const struct heal_copies *copies; /* NULL: the write is not healed */
	struct fan *fan;
	struct journal_entry *entry;  /* or NULL */
	TAILQ_ENTRY(heal_write) link; /* in the healer's young_writes, or ... */
	bool is_late;		      /* ... in its late_writes */
	bool is_acknowledged;
	uint64_t start_us;
	uint32_t good, refused, failed, doubt;	   /* racks, by their answers so far */
	uint32_t holders, missed;		   /* racks, for the hints created so far */
	uint32_t idle;				   /* those of `good` whose reply was blank */
	uint32_t on_time;			   /* `good` after COPY_LATE_US */
	uint64_t blanks;			   /* of the client's reply: resp_effects.h */
	uint32_t stand_in;			   /* a rack */
	void (*on_silent_stand_in)(struct fan *f); /* NULL: no stand-in is awaited */
};

/* Call it before the write is sent to any replica. */
void heal_write_begin(struct heal_write *w, const struct heal_copies *copies, struct fan *f);
/* The client waits for this replica in place of its own. `fn` is called if the replica goes
 * silent. */
void heal_write_await(struct heal_write *w, uint32_t stand_in, void (*fn)(struct fan *f));

/* The replica has run the write. */
static inline void heal_write_confirm(struct heal_write *w, uint32_t copy, struct slice reply)
{
	if (resp_reply_is_blank(reply)) w->idle |= rack_bit(w->copies->racks[copy]);
	w->good |= rack_bit(w->copies->racks[copy]);
	if (core_now(w->fan->core) - w->start_us <= COPY_LATE_US) w->on_time = w->good;
	if (w->entry != NULL) w->entry->confirmed = w->good;
}

enum heal_miss {
	HEAL_REFUSED, /* the command has got an error, such as WRONGTYPE */
	HEAL_FAILED,
	HEAL_IN_DOUBT,
};

void heal_write_miss(struct heal_write *w, uint32_t copy, enum heal_miss how);

/* Call it before the client gets a replica's reply. */
void heal_write_acknowledge(struct heal_write *w, struct slice reply);

/* The client has its reply, and a replica has failed: create the hints that are known so far. */
void heal_write_hint(struct heal_write *w);
/* All replicas have answered. */
void heal_write_end(struct heal_write *w);

#endif

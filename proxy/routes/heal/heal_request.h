/* heal_request.h - what healing does on the way of a client's request.
 *
 * Sets of copies have a bit for each copy of the route, in its order.
 *
 * Threads:   the worker's own.
 * Ownership: a struct heal_write lies in the request's fan.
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

/* The copies that are being filled. They have no vote in a quorum. `*may_side_out`: nothing
 * speaks against the other copies. If those differ, the request has raced with a write, and a copy
 * that is being filled must break the tie: else two clients could get a lock, or a read would fail.
 * That does not hold for a read of several keys, as such a copy may lack some of them. */
uint32_t heal_filling_copies(const struct heal_copies *copies, const struct fan *f,
			     bool *may_side_out);
/* Without a quorum: the copies that lack a key of the request, if the copy `*giver_out` has all
 * keys and can answer in their place. Else 0. */
uint32_t heal_yielding_copies(const struct heal_copies *copies, const struct fan *f,
			      uint32_t *giver_out);
/* The copies that are up to date for all keys of the request, and may acknowledge a write. */
uint32_t heal_whole_copies(const struct heal_copies *copies, const struct fan *f);
/* Should a read pass this child of its route by, as a later one is up and has what it lacks? */
bool heal_passes_child(const struct fan *f, uint32_t child);

/* A quorum read has found that these copies have something else for its key number `key`. */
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
	uint32_t good, refused, failed, doubt;	/* racks, by their answers so far */
	uint32_t holders, missed;		/* racks, as far as notes are made */
	uint32_t idle;				/* those of `good` whose reply was blank */
	uint32_t on_time;			/* `good` after COPY_LATE_US */
	uint64_t blanks;			/* of the client's reply: resp_effects.h */
	uint32_t giver;				/* a rack */
	void (*on_silent_giver)(struct fan *f); /* NULL: no giver is awaited */
};

/* Before any copy is asked. */
void heal_write_begin(struct heal_write *w, const struct heal_copies *copies, struct fan *f);
/* The client waits for this copy in place of its own. `fn` comes if the copy falls silent. */
void heal_write_await(struct heal_write *w, uint32_t giver, void (*fn)(struct fan *f));

/* The copy has run the write. */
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

/* Before the client gets a copy's reply. */
void heal_write_acknowledge(struct heal_write *w, struct slice reply);

/* The client has its answer, and some copy has failed: make the notes that are known so far. */
void heal_write_note(struct heal_write *w);
/* All copies have answered. */
void heal_write_end(struct heal_write *w);

#endif

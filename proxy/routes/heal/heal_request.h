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

/* A quorum outvotes a doubtful copy by itself. */
enum heal_caution { HEAL_KNOWN_LACKS, HEAL_DOUBTS_TOO };

/* The copies that may lack a write of one of the request's keys, and so must not answer. */
uint32_t heal_lacking_copies(const struct heal_copies *copies, const struct fan *f,
			     enum heal_caution caution);
/* The pool of a rack outside these copies that has the request's keys, and is up; or NULL. */
const struct route *heal_other_rack(const struct heal_copies *copies, const struct fan *f);
/* Should a read pass this child of its route by, as a later one is up and has what it lacks? */
bool heal_passes_child(const struct fan *f, uint32_t child);

/* A quorum read has found that these copies have something else for its key number `key`. */
void heal_outvoted(const struct heal_copies *copies, const struct fan *f, uint32_t key,
		   uint32_t winners, uint32_t outvoted);

/* --- a write ---------------------------------------------------------------------------------- */

struct heal_write {
	const struct heal_copies *copies; /* NULL: the write is not healed */
	struct journal_entry *entry;	  /* or NULL */
	uint64_t start_us;
	uint32_t lacking;		       /* racks that were not to answer */
	uint32_t good, refused, failed, doubt; /* racks, by their answers so far */
	uint32_t holders, missed;	       /* racks, as far as notes are made */
	bool is_acknowledged;
	uint32_t first_good; /* `good` when the client got its reply */
	uint64_t blanks;     /* of that reply: resp_effects.h */
	/* Set by the route. It gets the fan of a write that has begun before the first polls were
	 * over, when they are: the own rack's answer may do after all. */
	void (*judge_again)(struct fan *f);
	struct fan *early_fan; /* NULL: it is not in healer.early_writes */
	LIST_ENTRY(heal_write) early;
};

/* Before any copy is asked. `lacking`: from heal_lacking_copies(), or 0. */
void heal_write_begin(struct heal_write *w, const struct heal_copies *copies, struct fan *f,
		      uint32_t lacking);

/* The copy has run the write. */
static inline void heal_write_confirm(struct heal_write *w, uint32_t copy)
{
	w->good |= rack_bit(w->copies->racks[copy]);
	if (w->entry != NULL) w->entry->confirmed = w->good;
}

enum heal_miss {
	HEAL_REFUSED, /* the command has got an error, such as WRONGTYPE */
	HEAL_FAILED,
	HEAL_IN_DOUBT,
};

void heal_write_miss(struct heal_write *w, uint32_t copy, enum heal_miss how);

/* Before the client gets a reply that is no failure. A write that has changed nothing promises
 * nothing. */
static inline void heal_write_acknowledge(struct heal_write *w, const struct fan *f,
					  struct slice reply)
{
	w->first_good = w->good;
	if (f->info->id == RESP_TRANSACTION) {
		w->blanks = resp_blank_results(f->head, reply);
	} else if (resp_reply_is_blank(reply)) {
		w->blanks = 1;
		if (f->key_count == 1 && resp_effect_of(f->info, f->head, 0, true) == EFFECT_NONE)
			return;
	}
	w->is_acknowledged = true;
	if (w->entry != NULL) w->entry->is_acknowledged = true;
}

/* The client has its answer, and some copy has failed: make the notes that are known so far. */
void heal_write_note(struct heal_write *w, const struct fan *f);
/* All copies have answered. */
void heal_write_end(struct heal_write *w, const struct fan *f);

#endif

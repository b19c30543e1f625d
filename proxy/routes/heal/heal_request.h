/* heal_request.h - the part of healing that runs for each request. It says which replicas may
 * answer, and creates hints for the replicas that miss a write.
 *
 * Racks are numbered in two ways. In the functions' arguments and results, a rack is called a
 * replica, and has its index among the route's replicas. In struct heal_write, a rack has its index
 * in healer.racks. struct heal_replicas maps the first index to the second.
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

/* --- needed only while some rack may have missed a write (core.heal.is_wary) ----------------- */

/* Returns the replicas that are being filled. They normally have no vote in a quorum.
 *
 * `*may_side_out` is set to true if a replica that is being filled may still break a tie between
 * the other replicas. A tie-break matters because a request without a majority either fails, or
 * gets the first replica's answer. Different proxies may have different first replicas, so two
 * clients could then get the same lock.
 *
 * A tie-break is allowed only if all other replicas are known to be up to date. Up-to-date replicas
 * can disagree only because the request has raced with a write. A multi-key read gets no tie-break,
 * because the replica that is being filled may have only some of the keys. */
uint32_t heal_filling_replicas(const struct heal_replicas *replicas, const struct fan *f,
			       bool *may_side_out);
/* Use it for requests that need no quorum. Returns the replicas that should not answer, because
 * they have missed a write of a requested key or are being filled. `*stand_in_out` is set to the
 * replica that answers in their place. If no replica can be the stand-in, the result is 0. */
uint32_t heal_yielding_replicas(const struct heal_replicas *replicas, const struct fan *f,
				uint32_t *stand_in_out);
/* The replicas that are up to date for all keys of the request, and may acknowledge a write. */
uint32_t heal_complete_replicas(const struct heal_replicas *replicas, const struct fan *f);
/* True if a read should skip this child of a failover route. That is so if the child may have
 * missed a write of the key, and a later child is both reachable and up to date. */
bool heal_passes_child(const struct fan *f, uint32_t child);

/* Call it when a quorum read has found that the replicas `outvoted` differ from the majority. `key`
 * is the index of the key in the request. */
void heal_outvoted(const struct heal_replicas *replicas, const struct fan *f, uint32_t key,
		   uint32_t outvoted);

/* --- a write ---------------------------------------------------------------------------------- */

struct heal_write {
	const struct heal_replicas *replicas; /* NULL: the write is not healed */
	struct fan *fan;
	struct journal_entry *entry;  /* or NULL */
	TAILQ_ENTRY(heal_write) link; /* in healer.young_writes or healer.late_writes */
	bool is_late;		      /* the write has been in flight for over 250 ms */
	bool is_acknowledged;
	uint64_t start_us;
	/* The racks, grouped by their answers so far. The racks in `good` have run the write. For
	 * `refused`, `failed` and `in_doubt`, see enum heal_miss below. `in_doubt` is a subset of
	 * `failed`. */
	uint32_t good, refused, failed, in_doubt;
	/* The hints that this write has created so far: `holders` hold them, and they are about the
	 * racks in `missed`. */
	uint32_t holders, missed;
	/* The racks in `good` whose reply was blank: nil, 0, -1 or an empty list. For many
	 * commands, a blank reply means that nothing was changed. */
	uint32_t idle;
	/* The racks in `good` that answered within COPY_LATE_US (2 s). */
	uint32_t on_time;
	/* Bit i is set if the client got a blank reply to command i. Only a transaction has more
	 * than one command. */
	uint64_t blanks;
	/* The stand-in whose reply the client waits for. Valid while `on_silent_stand_in` is
	 * set. */
	uint32_t stand_in;
	void (*on_silent_stand_in)(struct fan *f); /* NULL: no stand-in is awaited */
};

/* Call it before the write is sent to any replica. */
void heal_write_begin(struct heal_write *w, const struct heal_replicas *replicas, struct fan *f);
/* Record that the client waits for the reply of the replica `stand_in`. Call it if the replica that
 * normally answers the client has missed an earlier write. If the stand-in's server becomes
 * unreachable during the wait, `fn` is called. */
void heal_write_await(struct heal_write *w, uint32_t stand_in, void (*fn)(struct fan *f));

/* Call it when the replica has run the write. */
static inline void heal_write_confirm(struct heal_write *w, uint32_t replica, struct slice reply)
{
	if (resp_reply_is_blank(reply)) w->idle |= rack_bit(w->replicas->racks[replica]);
	w->good |= rack_bit(w->replicas->racks[replica]);
	if (core_now(w->fan->core) - w->start_us <= COPY_LATE_US) w->on_time = w->good;
	if (w->entry != NULL) w->entry->confirmed = w->good;
}

enum heal_miss {
	HEAL_REFUSED, /* the server has answered with an error, such as WRONGTYPE */
	HEAL_FAILED,  /* the write has not reached the server, or the server could not run it */
	/* The write has failed, but the server may have run it. */
	HEAL_IN_DOUBT,
};

void heal_write_miss(struct heal_write *w, uint32_t replica, enum heal_miss how);

/* Call it before the client gets a replica's reply. */
void heal_write_acknowledge(struct heal_write *w, struct slice reply);

/* Call it when a replica has failed and the client already has its reply. It creates the hints for
 * the failures so far, without waiting for the remaining replicas. */
void heal_write_hint(struct heal_write *w);
/* Call it when all replicas have answered or failed. It creates the remaining hints. */
void heal_write_end(struct heal_write *w);

#endif

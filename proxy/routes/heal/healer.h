/* healer.h - one worker's knowledge of racks that are copies of each other, and of their servers.
 *
 * Threads:   the worker's own.
 * Ownership: healers.c makes and frees all of it. A healer lives until its worker ends. A server
 * lives while its pool has it, or `users` is not 0. Errors:    none; this header has only types and
 * questions.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEALER_H
#define TWINRING_PROXY_ROUTES_HEAL_HEALER_H

#include "common/base/list.h"
#include "common/proto/redis/redis_heal.h"
#include "proxy/routes/heal/key_table.h"
#include "proxy/routes/pool.h"
#include "proxy/server/destination.h"

enum {
	HEAL_TICK_US = 500000,
	/* A key is at rest when it has not changed for so long ... */
	HEAL_SETTLE_US = 500000,
	/* ... so a write that takes longer than this may have passed a mend. */
	HEAL_LATE_US = 400000,
	HEAL_BATCH_KEYS = 512,
	HEAL_TEXT_MAX = 72,
};

struct heal_server {
	struct heal_server *next;
	struct healer *healer;
	char *name;
	uint32_t rack;
	uint32_t users;
	struct dest *dest; /* borrowed from the newest view; NULL: it has left its pool */

	/* heal_poll.c */
	char run_id[HEAL_TEXT_MAX], mark[HEAL_TEXT_MAX]; /* mark: of a restart, or "" */
	uint32_t poll_ticks;				 /* 1 + the age of the open poll; or 0 */
	uint32_t good_polls;				 /* in a row */
	uint32_t breaks;				 /* dest.breaks at the last answer */
	uint64_t failed_us;				 /* when the last poll failed; or 0 */
	bool has_broken; /* a connection, since the last good poll */
	bool was_polled, is_away, leads_fill;
	bool is_of_start;	  /* it was among the first polls */
	bool has_answered;	  /* else `run_id` is from heal_memory.c, or "" */
	bool was_empty, had_keys; /* at its first answer to this worker */
	bool wants_mark, wants_empty_mark, has_asked_for_mark;
	uint64_t lost_stamp; /* its last restart may have lost the writes before this one */
	uint32_t leads;	     /* the racks whose notes here this worker mends */
	uint64_t note_counts[HEAL_RACKS_MAX];
	uint64_t clean_ms[HEAL_RACKS_MAX]; /* the store's last time without notes for each rack */

	/* heal_notes.c: arguments for heal_note.lua */
	struct scratch notes;
	size_t notes_sent; /* the bytes before this place are stored */
	bool is_noting, refuses_notes;

	/* heal_walk.c: the last complete comparison had this mark, and only these racks */
	char compared_mark[HEAL_TEXT_MAX];
	uint32_t compared_with, compared_servers;
};

struct heal_rack {
	char *name;
	const struct route *root;     /* of its pool, in the newest view */
	struct heal_server **servers; /* as the servers of the pool */
	uint32_t behind_until;	      /* any key may lack a write until this `clock` */
	uint64_t ring;		      /* a digest of where its keys belong; 0: none yet */
	bool was_moving;	      /* in the view before */
	uint64_t mended_us;	      /* until then some worker may have mended its keys */
};

/* heal_walk.c */
struct heal_walk {
	struct healer *healer;
	struct heal_server *at; /* it is being scanned; one of its `users` */
	struct heal_server
	    *filled;   /* it has restarted; one of its `users`. NULL: a walk of notes */
	uint32_t rack; /* whose notes */
	char cursor[24], mark[HEAL_TEXT_MAX];
	uint32_t era, batches, scans, rest_ticks;
	uint32_t with;	  /* the racks that take part */
	uint32_t whole;	  /* in a comparison: those that do with all their servers */
	uint32_t servers; /* how many were ready */
	bool is_running, is_scanning, has_gaps, has_mended;
};

/* heal_large.c */
struct heal_large {
	struct scratch key; /* the next one, drawn from `offers` */
	uint32_t offers;
	uint32_t began, rest_ticks, failures;
	bool is_running;
};

struct healer {
	struct healer *next;
	struct core *core;
	struct heal_rack racks[HEAL_RACKS_MAX]; /* by name */
	uint32_t rack_count, all;
	uint32_t own;	 /* the rack that this proxy asks first */
	bool is_in_use;	 /* the newest view has these racks */
	bool was_in_use; /* the view before had them */
	bool is_whole;	 /* the pools are racks, and so hold nothing but copies */
	bool has_quorum_writes;
	bool is_informed; /* the first polls are over */
	struct heal_server *servers;
	struct heal_copies *plans;
	char worker[20];		      /* its name in leases */
	uint32_t ticks;			      /* since it has come into use */
	LIST_HEAD(, heal_write) early_writes; /* they began before it was informed */
	uint32_t
	    era; /* work of an earlier one is given up: the view has changed, or a server left */

	uint32_t empty_check_ticks; /* heal_poll.c: until empty stores are marked; or 0 */

	/* heal_lacks.c */
	struct key_table lacks; /* of key and rack: until which `clock` */
	uint32_t clock;		/* ticks in which no poll was late */

	/* heal_notes.c */
	struct io_timer note_timer;
	uint64_t note_calls;
	size_t note_bytes; /* of all servers, not stored yet */

	struct heal_walk mending, filling;
	LIST_HEAD(, heal_batch) batches;
	struct heal_batch *wanted, *busy; /* heal_batch.c: keys that this worker writes */
	struct heal_batch *outvoted;  /* heal_batch.c: keys of quorum reads since the last tick */
	struct heal_journal *journal; /* or NULL */

	struct heal_large large;

	/* heal_memory.c */
	char *memory_path; /* or NULL */
	bool has_news;

	/* heal_crash.c */
	uint32_t peers_asked;
	bool has_older_peer;

	uint64_t log_after_us;
};

/* The copies of one route, as racks of a healer. */
struct heal_copies {
	struct heal_copies *next;
	struct healer *healer;
	uint32_t count, set;
	uint8_t racks[HEAL_RACKS_MAX];
};

/* NULL: the rack has no server for the key. */
static inline struct heal_server *heal_owner(const struct healer *h, uint32_t rack,
					     struct slice key)
{
	if (!h->is_in_use) return NULL;
	const uint32_t i = ring_lookup(h->racks[rack].root->pool->ring, key, &h->core->rng);
	return i == RING_NONE ? NULL : h->racks[rack].servers[i];
}

/* May keys be read and written there? Not while its ring changes, and not until old connections
 * have delivered what they still had. */
static inline bool heal_server_is_ready(const struct heal_server *s)
{
	return s != NULL && s->dest != NULL && s->good_polls >= 2 && s->dest->state == DEST_READY &&
	       LIST_EMPTY(&s->dest->quarantine) && !s->dest->server->spec->ejected &&
	       route_is_hash(s->healer->racks[s->rack].root);
}

/* How a mark can end. */
#define HEAL_MARK_EMPTY	 " empty"  /* the store has lost all its data */
#define HEAL_MARK_FILLED " filled" /* it is compared with a whole rack, but not with all */

static inline bool heal_mark_ends(struct slice mark, struct slice end)
{
	return mark.n > end.n && memcmp(mark.p + mark.n - end.n, end.p, end.n) == 0;
}

static inline bool heal_mark_is_of_empty(struct slice mark)
{
	return heal_mark_ends(mark, SLICE(HEAL_MARK_EMPTY));
}

/* False: it has restarted, and other racks must answer for it. */
static inline bool heal_server_is_whole(const struct heal_server *s)
{
	return !s->wants_mark &&
	       (s->mark[0] == '\0' || heal_mark_ends(slice_of(s->mark), SLICE(HEAL_MARK_FILLED)));
}

/* By an operator's word. */
static inline bool heal_server_is_filling(const struct heal_server *s)
{
	return s->dest->pool->spec->filling ||
	       (s->healer->core->heal.own_store_fills && s->dest->server->spec->is_own_store);
}

/* The racks in which any server is ready. */
static inline uint32_t heal_ready_racks(const struct healer *h)
{
	uint32_t racks = 0;
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (heal_server_is_ready(s)) racks |= rack_bit(s->rack);
	return racks;
}

static inline void heal_count(const struct healer *h, uint32_t rack, enum pool_metric m, uint64_t n)
{
	if (h->is_in_use)
		metric_add(&h->racks[rack].root->pool->stats->slots[h->core->index].m[m], n);
}

#endif

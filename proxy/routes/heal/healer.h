/* healer.h - one worker's knowledge of racks that are replicas of each other, and of their servers.
 *
 * Threads:   the worker's own.
 * Ownership: healers.c makes and frees all of it. A healer lives until its worker ends. A server
 *            lives while its pool has it, or `users` is not 0.
 * Errors:    none; this header has only types and predicates.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEALER_H
#define TWINRING_PROXY_ROUTES_HEAL_HEALER_H

#include "common/base/list.h"
#include "common/proto/redis/redis_digest.h"
#include "common/proto/redis/redis_heal.h"
#include "proxy/routes/heal/heal_board.h"
#include "proxy/routes/pool.h"
#include "proxy/server/destination.h"

enum {
	HEAL_TICK_US = 250000,
	HEAL_TICKS_PER_S = 1000000 / HEAL_TICK_US,
	HEAL_BATCH_KEYS = 512,
};

/* What is done for one server. */
enum heal_job {
	JOB_HINTS,    /* resolve the hints that name it */
	JOB_REPORTS,  /* try its reported keys again */
	JOB_FILL,     /* the walk of this job also does JOB_COMPARE */
	JOB_STRAYS,   /* move the hints of all servers whose keys have moved */
	JOB_COMPARE,  /* report the keys that differ after a restart */
	JOB_SUSPECTS, /* report the keys that a quorum has outvoted, if they still differ */
};

enum { WALK_COUNT = JOB_STRAYS + 1 };

struct heal_server {
	struct heal_server *next;
	struct healer *healer;
	char *name;
	uint32_t rack, index; /* in its pool */
	uint32_t users;
	uint64_t range; /* which keys it owns: its token << 32 | the width; or a digest << 32 | 1 */
	struct dest *dest; /* borrowed from the newest view; NULL: it has left its pool */
	struct heal_facts facts;
	struct heal_entry *entry;
	uint32_t serial; /* of `entry` */
	bool refuses_digests;

	/* heal_poll.c, in the first worker */
	char version[HEAL_TEXT_MAX]; /* of facts.list */
	uint64_t sent_us;	     /* of the poll in flight; 0: there is none */
	uint32_t sent_tick;
	uint64_t answered_us;
	uint64_t fastest_poll_us; /* the time on the network; 0: not known */
	uint64_t flushes;	  /* calls of FLUSHALL and FLUSHDB, as of its last answer */
	char birth[HEAL_TEXT_MAX];
	/* It had no hints for these racks before its restart, so any in its snapshot are stale. */
	uint32_t settled;
	enum heal_wanted_mark wanted_mark, sent_mark;
	bool is_due;  /* after an alarm */
	bool is_told; /* its node knows that our server has hints or a mark */
	bool leads;   /* this worker has its lease */
	bool is_of_start, has_answered;
	bool saw_restart; /* it has answered this process before its last restart, too */
	bool was_empty, had_keys, had_loaded_keys; /* at its first answer */
	bool is_still_empty;
	uint64_t hint_counts[HEAL_RACKS_MAX], report_counts[HEAL_RACKS_MAX];
	char *flags[HEAL_RACKS_MAX]; /* or NULL */

	/* heal_hints.c */
	struct scratch hints;
	size_t hints_sent; /* the bytes before this offset are stored */
	uint32_t dropped;  /* racks whose hints did not fit in this proxy's queue */
	bool is_sending_hints, refuses_hints;

	/* heal_in_flight.c. The server must be told that writes are in flight to the racks
	 * `awaited`. */
	uint64_t late_us[HEAL_RACKS_MAX]; /* when the newest such write began */
	uint32_t awaited, told_awaited;
	uint64_t told_oldest_us, told_us;

	/* heal_batch.c: when it last replied, and until when healing leaves it alone */
	uint64_t worked_us, spared_us;

	/* heal_walk.c */
	struct {
		uint32_t until, ticks;
	} rests[WALK_COUNT];
	char *flag_before_fill;
	uint64_t walked_ms;	  /* names the mark for which filling may have copied keys */
	bool was_ready, was_full; /* at the last tick; full: ready, and not being filled */
};

struct heal_rack {
	char *name;
	const struct route *root;     /* of its pool, in the newest view */
	struct heal_server **servers; /* as the servers of the pool */
	uint64_t ring;		      /* a digest of where its keys belong; 0: none yet */
	uint64_t tidy_ring;	      /* the last ring for which it has moved all hints */
	bool was_moving;	      /* in the view before */
};

/* heal_walk.c */
struct heal_walk {
	struct heal_server *target; /* one of its `users`; NULL: the walk does not run */
	struct heal_server *at;	    /* it is being scanned; one of its `users` */
	enum heal_job job;
	uint32_t part;	/* of that server: its keys, or one of its hashes */
	uint32_t first; /* a set: the rack that is scanned before the others, or none */
	uint32_t whole; /* the racks whose relevant servers all take part */
	uint32_t full;	/* those of them that have all keys */
	char cursor[24], mark[HEAL_TEXT_MAX];
	uint32_t era, batches;
	uint32_t failures; /* of scans in a row */
	uint64_t began_us, busy_us, marked_ms;
	uint64_t done_us; /* when its last batch had ended; 0: not yet */
	bool is_repeat;	  /* see batch_order */
	bool is_outdated; /* a server has become ready or full since it began */
	bool is_scanning, must_drain, has_gap, has_settled;
};

TAILQ_HEAD(heal_writes, heal_write);

struct healer {
	struct healer *next;
	struct core *core;
	struct heal_rack racks[HEAL_RACKS_MAX]; /* by name */
	uint32_t rack_count, all;
	uint32_t own;	 /* the rack that this proxy asks first */
	bool is_in_use;	 /* the newest view has these racks */
	bool was_in_use; /* the view before had them */
	bool is_whole;	 /* the pools are racks, so they hold only replicas */
	bool has_quorum_writes;
	bool is_informed; /* the first polls are over */
	struct heal_server *servers;
	struct heal_server *own_store; /* of a node; else NULL */
	struct heal_copies *plans;
	char worker[20]; /* its name in the servers */
	uint64_t calls;	 /* a counter for heal_arg_unique() */
	struct redis_digests digests;
	uint64_t began_us; /* when it came into use */
	uint32_t ticks;	   /* since then */
	uint32_t era;	   /* grows when keys may have new owners; older work is abandoned */
	uint64_t log_after_us;

	/* heal_poll.c */
	uint32_t alarms; /* the board's count, as far as it is handled */

	/* heal_status.c: /readyz waits for the local server until this tick. */
	uint32_t catch_up_until;

	/* heal_missed.c: this worker's own hints; the newer ones first. */
	struct key_table hinted[2];

	/* heal_hints.c */
	struct io_timer hint_timer;
	size_t hint_bytes; /* of all servers, not stored yet */

	/* heal_in_flight.c; each in the order of their starts */
	struct heal_writes young_writes, late_writes;
	uint64_t oldest_late_us;  /* at the last tick; 0: no write was late */
	uint32_t stand_in_writes; /* writes that wait for a stand-in */

	/* heal_walk.c */
	struct heal_walk walks[WALK_COUNT];
	uint32_t tidy_era; /* 1 + the era in which JOB_STRAYS has ended; or 0 */
	bool had_work;	   /* at the last tick */
	bool has_strays;   /* a hint may still be on the former server of its key */

	/* heal_batch.c */
	TAILQ_HEAD(, heal_batch) batches;
	uint32_t running;	/* batches that wait for a server */
	uint32_t call_keys_max; /* in a request of a batch; 0: the servers are fast */
	struct heal_batch *suspects[HEAL_RACKS_MAX]; /* they start at the next second */

	struct heal_journal *journal; /* or NULL */

	/* heal_memory.c */
	char *memory_path; /* or NULL */
	bool has_news;

	/* heal_crash.c */
	uint32_t peers_asked;
	bool has_older_peer;
};

/* Maps the replicas of one route to the racks of a healer. */
struct heal_copies {
	struct heal_copies *next;
	struct healer *healer;
	uint32_t count, set;
	uint8_t racks[HEAL_RACKS_MAX];
};

/* The lower half has the racks that missed an acknowledged write of a key. The upper half has the
 * racks that may differ for other reasons. */
static inline uint64_t heal_bits(uint32_t racks, unsigned kinds)
{
	if (kinds & NOTE_OVERWRITTEN) kinds = NOTE_DOUBT;
	return (kinds & NOTE_LACKS & ~NOTE_FAILED ? racks : 0) |
	       (kinds & (NOTE_DOUBT | NOTE_FAILED) ? (uint64_t)racks << 32 : 0);
}

/* NULL: the rack has no server for the key. */
static inline struct heal_server *heal_owner(const struct healer *h, uint32_t rack,
					     struct slice key)
{
	if (!h->is_in_use) return NULL;
	const uint32_t i = ring_lookup(h->racks[rack].root->pool->ring, key, &h->core->rng);
	return i == RING_NONE ? NULL : h->racks[rack].servers[i];
}

/* The racks in the same site as `rack`. */
static inline uint32_t heal_site_of(const struct healer *h, uint32_t rack)
{
	const char *site = h->racks[rack].root->pool->spec->site;
	uint32_t racks = h->all;
	RACKS_FOREACH (i, site != NULL ? h->all : 0) {
		const char *other = h->racks[i].root->pool->spec->site;
		if (other != NULL && strcmp(site, other) != 0) racks &= ~rack_bit(i);
	}
	return racks;
}

/* Both arguments are values of heal_server.range. `before` is 0 if the server had no range. */
static inline bool heal_range_has_grown(uint64_t before, uint64_t now)
{
	return before >> 32 != now >> 32 || (uint32_t)now > (uint32_t)before;
}

/* May a key belong to both servers? Ranges of tokens overlap if one has the other's end. */
static inline bool heal_servers_overlap(const struct heal_server *a, const struct heal_server *b)
{
	if (a->dest == NULL || b->dest == NULL) return false;
	if (a->rack == b->rack) return a == b;
	const struct server_pool *x = a->healer->racks[a->rack].root->pool;
	const struct server_pool *y = a->healer->racks[b->rack].root->pool;
	return x->spec->distribution != RING_DYNOMITE || y->spec->distribution != RING_DYNOMITE ||
	       !ring_shares_points(x->ring, y->ring) ||
	       ring_owner(y->ring, x->spec->servers[a->index].token.value) == b->index ||
	       ring_owner(x->ring, y->spec->servers[b->index].token.value) == a->index;
}

static inline bool heal_server_is_up(const struct heal_server *s)
{
	return s != NULL && s->dest != NULL && !s->facts.is_away &&
	       dest_state(s->dest) == DEST_READY && !s->dest->server->spec->ejected;
}

/* True if healing may read and write keys there. It may not while the ring changes, or while old
 * connections may still deliver requests. */
static inline bool heal_server_is_ready(const struct heal_server *s)
{
	return heal_server_is_up(s) && s->facts.polled_us != 0 && !s->facts.refuses_polls &&
	       LIST_EMPTY(&s->dest->quarantine) && route_is_hash(s->healer->racks[s->rack].root);
}

/* True if the server's mark or an operator says so. */
static inline bool heal_server_is_filling(const struct heal_server *s)
{
	return s->facts.is_filling || s->dest->pool->spec->filling ||
	       (s->healer->core->heal.own_store_fills && s == s->healer->own_store);
}

/* A connection has broken since the last poll, so the server may have restarted. */
static inline bool heal_server_has_broken(const struct heal_server *s)
{
	return s->dest->broken_us > s->facts.polled_us;
}

static inline void heal_count(const struct healer *h, uint32_t rack, enum pool_metric m, uint64_t n)
{
	if (h->is_in_use)
		metric_add(&h->racks[rack].root->pool->stats->slots[h->core->index].m[m], n);
}

#endif

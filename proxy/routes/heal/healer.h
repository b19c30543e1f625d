/* healer.h - the state of healing, which repairs the writes that a rack has missed. A healer holds
 * what one worker knows about a group of racks that replicate each other, and about their servers.
 *
 * Threads:   the worker's own.
 * Ownership: healers.c creates and frees all these structs. A healer lives until its worker exits.
 *            A server lives while it is in its pool, or while its `users` is not 0.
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

/* The kinds of work that healing does for one server. */
enum heal_job {
	JOB_HINTS,    /* resolve the hints about the server */
	JOB_REPORTS,  /* retry the reports about the server */
	JOB_FILL,     /* copy all its keys from other racks */
	JOB_STRAYS,   /* after a ring change, move hints to their keys' new servers */
	JOB_COMPARE,  /* report the keys that differ after a restart */
	JOB_SUSPECTS, /* recheck keys that differed in a quorum read; report those that still do */
};

/* Each job up to JOB_STRAYS has its own element of healer.walks. JOB_COMPARE shares the element of
 * JOB_FILL. */
enum { WALK_COUNT = JOB_STRAYS + 1 };

struct heal_server {
	struct heal_server *next;
	struct healer *healer;
	char *name;
	uint32_t rack, index; /* `index` is the server's position in its pool */
	uint32_t users;	      /* the script calls and walks that refer to the server */
	/* Identifies the server's range. In a ring with Dynomite's tokens, the upper 32 bits are
	 * the server's token, and the lower 32 bits are the width of its range. In any other ring,
	 * the upper bits are a digest of the ring, and the lower bits are 1. */
	uint64_t range;
	struct dest *dest; /* borrowed from the newest view; NULL: it has left its pool */
	struct heal_facts facts;
	struct heal_entry *entry; /* where the first worker publishes `facts` for the others */
	uint32_t serial;	  /* the serial of `entry` when `facts` was last copied from it */
	bool refuses_digests;

	/* heal_poll.c, in the first worker */
	char version[HEAL_TEXT_MAX]; /* the server's version stamp for the hints in facts.list */
	uint64_t sent_us;	     /* when the poll in flight was sent; 0: there is none */
	uint32_t sent_tick;
	uint64_t answered_us;
	uint64_t fastest_poll_us; /* an estimate of the network's round trip; 0: not known */
	uint64_t flushes;	  /* calls of FLUSHALL and FLUSHDB, as of its last answer */
	/* The server stores its flags in a Redis hash. When that hash is created, its field `birth`
	 * gets a unique value, of which this is a copy. If the value changes without a restart, the
	 * server has evicted the hash and created it again. */
	char birth[HEAL_TEXT_MAX];
	/* A server that restarts from an old snapshot may load hints that were already resolved.
	 * `settled` has the racks about which the server held no hints just before its restart. Any
	 * hint about these racks that the server has loaded is therefore outdated. */
	uint32_t settled;
	enum heal_wanted_mark wanted_mark, sent_mark;
	bool is_due; /* it must be polled soon, as after board_alarm() */
	/* When healer.own_store has hints or a mark, this proxy notifies the other nodes. `is_told`
	 * is true once the node in front of this server has been notified. */
	bool is_told;
	bool leads; /* this worker has the server's lease */
	/* `is_of_start`: the server was already in its pool when healing began. `has_answered`: it
	 * has answered a poll. */
	bool is_of_start, has_answered;
	bool saw_restart; /* this proxy has seen the server's last restart happen */
	bool was_empty, had_keys, had_loaded_keys; /* at its first answer */
	bool is_still_empty;			   /* it has had no keys at any poll so far */
	uint64_t hint_counts[HEAL_RACKS_MAX], report_counts[HEAL_RACKS_MAX];
	char *flags[HEAL_RACKS_MAX]; /* the server's flag for each rack, or NULL */

	/* heal_hints.c */
	struct scratch hints;
	size_t hints_sent; /* the hints before this offset are already stored on the server */
	/* Hints about these racks were lost before this server could store them. The server must
	 * get a flag about each of these racks. */
	uint32_t dropped;
	bool is_sending_hints, refuses_hints;

	/* heal_in_flight.c. A write is late once it has been in flight for one tick. The following
	 * fields describe the late writes of this server's keys. `awaited` is the set of racks that
	 * have yet to answer one of those writes. The told_* fields record what we last told the
	 * server about those writes, and when. */
	uint64_t late_us[HEAL_RACKS_MAX]; /* for each rack, when the newest such write began */
	uint32_t awaited, told_awaited;
	uint64_t told_oldest_us, told_us;

	/* heal_batch.c: when the server last replied, and until when healing pauses for it */
	uint64_t worked_us, spared_us;

	/* heal_walk.c */
	struct {
		/* For each kind of walk: the tick before which no walk begins, and the length of
		 * the last pause. */
		uint32_t until, ticks;
	} rests[WALK_COUNT];
	/* When filling of some target begins, this field saves the flag that this server has about
	 * the target's rack, or NULL. The flag is cleared when the target has been filled, unless
	 * it also applies to other servers of that rack. */
	char *flag_before_fill;
	/* Each mark has a timestamp. When filling copies keys to this server, the timestamp of the
	 * server's mark is saved here. If a later walk finds the same timestamp in the mark, some
	 * keys may already have been copied. */
	uint64_t walked_ms;
	/* Both as of the last tick. `was_full` means that the server was ready, and not being
	 * filled. */
	bool was_ready, was_full;
};

struct heal_rack {
	char *name;
	const struct route *root;     /* the route of the rack's pool, in the newest view */
	struct heal_server **servers; /* in the same order as the servers of the pool */
	uint64_t ring;		      /* a digest of the pool's ring; 0: none yet */
	/* After a ring change, JOB_STRAYS moves this rack's hints to the new servers of their keys.
	 * This is the value that `ring` had when that job last finished. */
	uint64_t tidy_ring;
	bool was_moving; /* its keys were moving in the previous view */
};

/* heal_walk.c */
struct heal_walk {
	struct heal_server *target; /* NULL if no walk is running; counts in the server's `users` */
	struct heal_server *at;	    /* the server that is being scanned; counts in its `users` */
	enum heal_job job;
	/* What is scanned on that server: its keys, or its hints or reports about one rack. */
	uint32_t part;
	/* A set with the one rack that is scanned first, or an empty set. */
	uint32_t first;
	/* The racks that can take part in the walk. In such a rack, every server that shares keys
	 * with the target is ready. */
	uint32_t whole;
	/* The racks in `whole` that can be a source: they are not being filled, and are not the
	 * target's rack. */
	uint32_t full;
	char cursor[24], mark[HEAL_TEXT_MAX];
	uint32_t era, batches;
	uint32_t failures; /* failed scan requests in a row */
	uint64_t began_us, busy_us, marked_ms;
	uint64_t done_us; /* when the last batch ended; 0: not yet */
	bool is_repeat;	  /* an earlier walk may already have filled some keys */
	bool is_outdated; /* a server has become ready, or has been filled, since the walk began */
	/* `must_drain`: the next scan request waits until all batches have ended. `has_gap`: the
	 * walk has skipped keys, and must be repeated. `has_settled`: the walk has resolved a
	 * hint. */
	bool is_scanning, must_drain, has_gap, has_settled;
};

TAILQ_HEAD(heal_writes, heal_write);

struct healer {
	struct healer *next;
	struct core *core;
	struct heal_rack racks[HEAL_RACKS_MAX]; /* sorted by name */
	uint32_t rack_count, all;		/* `all` is the set of all racks */
	uint32_t own;				/* the rack that this proxy asks first */
	bool is_in_use;				/* the newest view has these racks */
	bool was_in_use;			/* the previous view had these racks */
	/* True if each pool is configured as a rack, so that all pools should have the same keys.
	 * Only then are servers filled and compared. */
	bool is_whole;
	bool has_quorum_writes;
	bool is_informed; /* each server has been polled once, or the time for that has run out */
	struct heal_server *servers;
	struct heal_server *own_store; /* this node's own server; NULL if the proxy is not a node */
	struct heal_replicas *plans;
	char worker[20]; /* a random name that identifies this worker to the servers */
	uint64_t calls;	 /* a counter for heal_arg_unique() */
	struct redis_digests digests;
	uint64_t began_us; /* when the healer came into use */
	uint32_t ticks;	   /* since began_us */
	/* Incremented when keys may have new owners. Work from an earlier era is abandoned. */
	uint32_t era;
	uint64_t log_after_us;

	/* heal_poll.c */
	uint32_t alarms; /* the value of heal_board.alarms that was last handled */

	/* heal_status.c: /readyz waits for the local server until this tick. */
	uint32_t catch_up_until;

	/* heal_missed.c: the hints that this worker has created recently. Table 0 has the newer
	 * ones. */
	struct key_table hinted[2];

	/* heal_hints.c */
	struct io_timer hint_timer;
	size_t hint_bytes; /* the size of the queued hints of all servers */

	/* heal_in_flight.c: the writes in flight, oldest first. A write is late after one tick. */
	struct heal_writes young_writes, late_writes;
	/* When the oldest late write began, as of the last tick; 0: none. */
	uint64_t oldest_late_us;
	uint32_t stand_in_writes; /* writes that wait for a stand-in */

	/* heal_walk.c */
	struct heal_walk walks[WALK_COUNT];
	/* The value of `era` when JOB_STRAYS last completed, plus 1; 0 if that job must run
	 * again. */
	uint32_t tidy_era;
	bool had_work;	 /* this worker had the lease of some server at the last tick */
	bool has_strays; /* a hint may still be on the former server of its key */

	/* heal_batch.c */
	TAILQ_HEAD(, heal_batch) batches;
	/* Batches that are talking to servers, or pausing between requests. */
	uint32_t running;
	uint32_t call_keys_max; /* the most keys in one request of a batch; 0: the default */
	/* For each rack, a batch that collects the keys in which a quorum read has found the rack
	 * to differ from the majority. These batches start once a second. */
	struct heal_batch *suspects[HEAL_RACKS_MAX];

	struct heal_journal *journal; /* or NULL */

	/* heal_memory.c */
	char *memory_path; /* or NULL */
	bool has_news;	   /* the file at `memory_path` is out of date */

	/* heal_crash.c */
	uint32_t peers_asked; /* how many other nodes have yet to say whether they run healing */
	bool has_older_peer;  /* some other node does not run healing */
};

/* Maps the replicas of one route to the racks of a healer. */
struct heal_replicas {
	struct heal_replicas *next;
	struct healer *healer;
	uint32_t count, set;
	uint8_t racks[HEAL_RACKS_MAX];
};

/* Encode a hint as one number. `racks` are the racks that the hint names, and `kinds` is a set of
 * HINT_* bits. The lower 32 bits have the racks that missed an acknowledged write of the key. The
 * upper 32 bits have the racks that are unverified, or that missed a write for which the client got
 * an error. */
static inline uint64_t heal_bits(uint32_t racks, unsigned kinds)
{
	if (kinds & HINT_OVERWRITTEN) kinds = HINT_UNVERIFIED;
	return (kinds & HINT_ANY_MISSED & ~HINT_FAILED ? racks : 0) |
	       (kinds & (HINT_UNVERIFIED | HINT_FAILED) ? (uint64_t)racks << 32 : 0);
}

/* The server that owns the key in this rack, or NULL if there is none. */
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

/* True if a server now owns keys that it did not own before. Both arguments are values of
 * heal_server.range. `before` is 0 if the server had no range. */
static inline bool heal_range_has_grown(uint64_t before, uint64_t now)
{
	return before >> 32 != now >> 32 || (uint32_t)now > (uint32_t)before;
}

/* True if some key may belong to both servers. In rings with Dynomite's tokens, that is so if one
 * server's range contains the other's token, which is the end of its range. */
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

/* True if healing may read and write keys on the server. The server must be up, and must answer
 * polls. Its ring must not be changing. And if the proxy has abandoned any connections to the
 * server, they must have closed, because a delayed write could still reach the server through
 * them. */
static inline bool heal_server_is_ready(const struct heal_server *s)
{
	return heal_server_is_up(s) && s->facts.polled_us != 0 && !s->facts.refuses_polls &&
	       LIST_EMPTY(&s->dest->quarantine) && route_is_hash(s->healer->racks[s->rack].root);
}

/* True if the server is being filled, according to its mark or to an operator's setting. */
static inline bool heal_server_is_filling(const struct heal_server *s)
{
	return s->facts.is_filling || s->dest->pool->spec->filling ||
	       (s->healer->core->heal.own_store_fills && s == s->healer->own_store);
}

/* True if a connection has broken since the last poll. The server may then have restarted. */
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

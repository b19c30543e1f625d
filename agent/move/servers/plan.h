/* plan.h - what a job is to do. agent/move/mover.h says which keys move.
 *
 * Threads:   any.
 * Ownership: all is borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_MOVE_SERVERS_PLAN_H
#define TWINRING_AGENT_MOVE_SERVERS_PLAN_H

#include <jansson.h>

#include "agent/server/primary_watch.h"
#include "common/model/pool/topology.h"

enum mover_kind {
	/* Delete what a target still has of the keys that it is about to get. Before HOLD: no proxy
	 * may be using these keys there. In a store a key is deleted only when its source has it at
	 * that moment, and never when the source is lost; the job fails when there are keys that
	 * their sources do not have. Redis: new servers also get the function libraries that the
	 * others have, and their keyspace notifications. memcached: they get a delayed flush. */
	MOVER_SCRUB_TARGETS,
	/* Take every moving key to its target, as proxies do at the same time: only during DUAL
	 * (back: DUAL-R). Done after one pass over each source in which no key has failed. The
	 * targets of a store then save their data to disk, and only then the sources delete the
	 * copies that they kept; the job fails if that scan finds a moving key. A target that was
	 * restarted first gets again what MOVER_SCRUB_TARGETS gives besides keys. */
	MOVER_MOVE,
	/* Delete what the sources still have of the moved keys: when the transition is over. A
	 * Redis that writes snapshots then writes one without them. */
	MOVER_SCRUB_SOURCES,
	MOVER_KIND_MAX
};

enum { MOVER_BYTES_MAX = 64 << 20, MOVER_BIG_KEYS_MAX = 100 };

/* 0: no such limit. */
struct mover_limits {
	uint32_t keys_per_s;	  /* of each server that is scanned                           */
	uint64_t bytes_per_s;	  /* of values, for the whole job                             */
	uint64_t bytes_held_max;  /* values between source and target; 0: MOVER_BYTES_MAX        */
	uint32_t latency_max_ms;  /* 0: clients are not spared at all: see servers/latency.h */
	uint32_t next_keys_per_s; /* MOVER_MOVE: of a cache's sweep; only for the estimate */
	bool accepts_unprotected; /* keys also move to a primary that has no replica in step */
	bool accepts_unsaved;	  /* a target that refuses BGSAVE counts as saved */
	bool may_checkpoint;	  /* a storage pool's move: chores/checkpoint.h */
};

struct mover_plan {
	enum mover_kind kind;
	const struct pool_spec *from, *to; /* the pool by the ring, and by the next one        */
	bool back;			   /* roles swapped                                    */
	const char *mark;		   /* Redis: the value of twinring:epoch */
	bool storage; /* nothing may be lost; else a cache                          */
	/* SCRUB_TARGETS: an operator says that keys which their sources do not have are of no use:
	 * delete them, too. Ring names of targets: see names_apply_to(). */
	const json_t *discard;
	uint64_t move_max_bytes; /* Redis: larger values go in pieces; 0: REDIS_PIECE_BYTES    */
	const char *const *lost; /* ring names of sources that are dead for good, or whose data
				  * are at the target already: not read, and their keys are not
				  * deleted at the targets */
	uint32_t lost_count;
	/* SCRUB_SOURCES of a cache, for the sweeper: an array of ring names in `from`. Only these
	 * servers are listed, and every key that they do not own by `to` is deleted. No mark is
	 * needed. NULL: a job of a transition. */
	const json_t *unswept;
	/* With `unswept`, as keys: only keys that these servers own by either ring are deleted.
	 * NULL: any. */
	const json_t *owners;
	bool keeps_both;   /* with `unswept`: what they own by `from` stays, too */
	bool only_sets_up; /* SCRUB_TARGETS: give the targets what they need, and list no keys */
	/* As keys: ring names of targets that are dead for good. An operator has given up the keys
	 * that would move there: they stay at their sources. May be NULL. */
	const json_t *abandoned;
	const struct primary_watch *primaries; /* must last as long as the job; may be NULL */
	struct mover_limits limits;
};

/* A Redis key that its target cannot hold, such as one of a module that the target lacks. */
struct mover_big_key {
	const char *server; /* ring name of its source */
	struct slice key;
	uint64_t bytes;	 /* that were read of it */
	const char *why; /* what the target said */
};

/* Who uses a Redis server. All its databases have the same functions and settings. */
enum server_use { USE_UNKNOWN, USE_ALONE, USE_SHARED };

static inline const char *mover_kind_name(enum mover_kind k)
{
	return k == MOVER_MOVE		  ? "move"
	       : k == MOVER_SCRUB_TARGETS ? "scrub-targets"
					  : "scrub-sources";
}

#endif

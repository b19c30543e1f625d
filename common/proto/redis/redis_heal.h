/* redis_heal.h - what the stores of racks know of missed writes, and which copy of a key is right.
 *
 * A note says that a rack lacks a write of a key. It lies in the copies that have the write, in the
 * hash REDIS_NOTES_PREFIX + the rack's pool. Its value is "STAMP:STORED:UNIQUE", and sometimes a
 * digest behind another colon. The stamp is heal_stamp_at(), or a HEAL_STAMP_*. STORED is the
 * store's own time when it got the note. The whole design: deploy/doc/concepts/healing.md.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_HEAL_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_HEAL_H

#include "common/proto/redis/codec_resp_types.h"

/* No name has a second colon: agents up to 0.3.0 delete such keys. */
#define REDIS_NOTES_PREFIX RESP_OWN_PREFIX "lacks/"
/* Hash: "lease/POOL" names who mends that rack's notes; "restart" marks a store to be compared. */
#define REDIS_HEAL_KEY	   RESP_OWN_PREFIX "heal"
/* Hash: who writes each key that is too busy to come to rest. It expires. */
#define REDIS_WRITERS_KEY  RESP_OWN_PREFIX "writers"

/* With more notes than this, a poll tells only their number. */
#define HEAL_LISTED_MAX	 4096
/* One script looks at no more keys when it has dumped so much. */
#define HEAL_DUMP_BYTES	 1048576
/* A key that takes more memory blocks its store for a noticeable time, and is mended alone. */
#define HEAL_LARGE_BYTES 8388608

enum {
	HEAL_RACKS_MAX = 32,	 /* a set of racks is a uint32_t */
	HEAL_STAMP_WEAK = 1,	 /* no client was promised the write, so it yields to every other */
	HEAL_STAMP_YIELDING = 2, /* the write may have changed nothing */
};

/* The stamp of a write at this time, in ms since 1970. It is odd if the write replaces the whole
 * value, as SET does. Later stamps of that note stay odd. */
static inline uint64_t heal_stamp_at(uint64_t wall_ms, bool replaces)
{
	return 2 * wall_ms + replaces;
}

#define HEAL_NO_SOURCE UINT32_MAX

/* For each rack whose bit is in `set`. */
#define RACKS_FOREACH(rack, set)                                                      \
	for (uint32_t rack##_rest = (set), rack = 0;                                  \
	     rack##_rest != 0 && (rack = (uint32_t)__builtin_ctz(rack##_rest), true); \
	     rack##_rest &= rack##_rest - 1)

static inline uint32_t rack_bit(uint32_t rack)
{
	return UINT32_C(1) << rack;
}

/* What one rack has of a key. */
struct heal_copy {
	uint64_t digest; /* equal for equal values; 0: there is no such key */
	uint64_t bytes;
	uint64_t lacks_stamp; /* of the newest note against this rack; 0: there is none */
	uint64_t version;     /* of its dump; an older Redis cannot read a newer one */
};

struct heal_evidence {
	const struct heal_copy *copies; /* for each rack */
	uint32_t all, seen;		/* the racks, and those that have answered */
	uint32_t holders;		/* have a note of the key */
	uint32_t restarted;		/* are not compared yet since their store's restart */
	uint32_t emptied;		/* of these, the ones that came back without data */
	uint32_t filling;		/* an operator has said that they lack keys */
	uint32_t filled; /* of the restarted ones, those that wait only for a rack that is away */
};

struct heal_verdict {
	uint32_t source;  /* or HEAL_NO_SOURCE */
	uint32_t targets; /* may be made equal to it; some may be equal already */
};

/* A rack is a target only if a note names it, or its store has restarted. */
struct heal_verdict heal_judge(const struct heal_evidence *e);

/* 0: it is no note. */
uint64_t heal_stamp_of(struct slice note);

#endif

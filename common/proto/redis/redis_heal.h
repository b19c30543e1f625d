/* redis_heal.h - what the servers of racks know about missed writes, and which replica of a key is
 * right.
 *
 * A hint, as in hinted handoff, names a key and a rack. It is stored in a server that has the
 * write, the hint's holder. Healing is the background repair of such keys. While healing works on a
 * hint, the hint is in the hash REDIS_HINTS_PREFIX + the rack's pool. If healing cannot resolve it,
 * it becomes a report, in REDIS_REPORTS_PREFIX + that pool. The whole design is in
 * deploy/doc/reference/healing.md.
 *
 * In format 5 a hint is "STAMP:KINDS-RUN-UNIQUE". KINDS has a letter of HINT_LETTERS for each enum
 * hint_kind. RUN is the start of the run id of the server that stored the hint. Only proxies of
 * 0.3.0 read STAMP. Their own hints, of format 4, have a number in place of KINDS.
 *
 * Healing and `twinringctl copies repair` both make their decisions with the functions of this
 * file.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_HEAL_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_HEAL_H

#include <string.h>

#include "common/proto/redis/codec_resp_types.h"

/* REDIS_HEAL_KEY is a hash with these fields:
 *   restart     "RUN_ID TIME": the server is to be compared. With HEAL_MARK_EMPTY: to be filled.
 *               With HEAL_MARK_RANGE before that: its range has grown.
 *   run         the run id of the last restart that was noticed
 *   birth       in a server that evicts: a text that is new when this hash is new
 *   evicted     the server has evicted keys, perhaps before its last start
 *   lease/      the worker that fills, compares and repairs this server, and until when
 *   lease/POOL  the server has hints or reports for that rack; it changes with them
 *   flag/POOL   the server could not store a hint. The value has the form of a hint, and stands for
 *               every key of this server. Only a repair, or filling that rack's server, ends it. */
#define HEAL_FLAG_FIELD "flag/"
#define HEAL_MARK_EMPTY " empty"
#define HEAL_MARK_RANGE " range"

/* Hints and reports take at most this share of a server's memory. */
#define HEAL_HINTS_PERCENT  2
/* A poll lists at most this many keys for each rack. */
#define HEAL_LISTED_MAX	    4096
/* A script stops checking keys once it has dumped this many bytes. */
#define HEAL_DUMP_BYTES	    262144
/* Dumping a larger key stalls its server. So such a key is read only to fill an empty server, and
 * only once ... */
#define HEAL_LARGE_BYTES    16777216
#define HEAL_LARGE_ELEMENTS 100000
/* ... up to this size, and if the server has memory for the reply. */
#define HEAL_FILLED_BYTES   134217728

enum { HEAL_RACKS_MAX = 32 }; /* a set of racks is a uint32_t */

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

/* Does the field `restart` say that the server is to be filled? */
static inline bool heal_mark_is_of_empty(struct slice mark)
{
	const struct slice end = SLICE(HEAL_MARK_EMPTY);
	return mark.n > end.n && memcmp(mark.p + mark.n - end.n, end.p, end.n) == 0;
}

/* What a hint says about the rack that it names ("the rack" below). A hint can be of several
 * kinds. */
enum hint_kind {
	HINT_MISSED = 1,     /* the rack has missed an acknowledged write that the holder has */
	HINT_FAILED = 2,     /* the same, but the client got an error */
	HINT_OLD = 4,	     /* a possible miss, from 0.3.0 or an earlier run of the holder */
	HINT_UNVERIFIED = 8, /* the rack may differ, and nothing says which replica is right */
	HINT_REPLACED = 16,  /* the holder has since run a write of the whole key, such as SET */
	HINT_DELETED = 32,   /* the last such write was a delete */
	HINT_CREATED = 64, /* the rack has missed a write that only creates a key, such as SETNX */
	/* the rack has since run a write of the whole key, so it answers again */
	HINT_OVERWRITTEN = 128,

	HINT_ANY_MISSED = HINT_MISSED | HINT_FAILED | HINT_OLD | HINT_CREATED,
};

#define HINT_LETTERS "mfocwdns"

/* The kinds (a set of enum hint_kind) of a hint or flag that is stored in the server with this run
 * id. Never 0. */
unsigned heal_hint_kinds(struct slice hint, struct slice run_id);

/* What is known of one key. Start with a zeroed struct. The fields from `seen` on are sets, with
 * one bit for each rack. */
struct heal_evidence {
	uint32_t target;		  /* the rack that may be changed; always a valid one */
	uint64_t digests[HEAL_RACKS_MAX]; /* equal for equal replicas; 0: there is no such key */
	uint32_t seen;			  /* racks that have answered */
	uint32_t filling;   /* racks that started empty, and do not have all keys yet */
	uint32_t restarted; /* racks that restarted with data, and have not been compared yet */
	uint32_t evicting;  /* racks that have evicted keys */
	uint32_t barred;    /* racks that must not be the source, such as flagged ones */

	/* Set by heal_evidence_add(). */
	uint32_t lacking, failed, unverified;
	uint32_t witnesses; /* racks that hold proof that the target has missed a write ... */
	uint32_t replacers; /* ... of the whole key ... */
	uint32_t deleters;  /* ... that was a delete */
	uint32_t spared;    /* racks that may have missed a write that the target has */
};

/* Add a hint for the key. The hint is stored in the rack `holder`, and names the rack `named`. The
 * target's digest must already be set. */
void heal_evidence_add(struct heal_evidence *e, uint32_t holder, uint32_t named, unsigned kinds);

/* The rack that is known to have all writes of the key, if the target is known to have missed one.
 * Else HEAL_NO_SOURCE. */
uint32_t heal_proven_source(const struct heal_evidence *e);

/* Choose a source without proof, to fill an empty server or for a repair. Among the `voters` with
 * the least evidence against them, choose one that has the most common value. HEAL_NO_SOURCE: no
 * rack may vote. `*is_majority_out`: more than half of the voting racks have that value. */
uint32_t heal_likely_source(const struct heal_evidence *e, uint32_t voters, bool *is_majority_out);

#endif

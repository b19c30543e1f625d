/* redis_heal.h - evaluate the evidence about missed writes, and decide which replica of a key is
 * right.
 *
 * A hint, as in hinted handoff, names a key and a rack that may have missed a write of it. The hint
 * is stored on a server that did run the write. That server, or its rack, is the hint's "holder". A
 * report is a hint that healing could not resolve. To "fill" a server that has started empty is to
 * copy to it, from other racks, all keys that it should have.
 *
 * Hints are in the hash REDIS_HINTS_PREFIX + POOL, and reports in REDIS_REPORTS_PREFIX + POOL. POOL
 * is the pool name of the rack that may have missed the writes.
 *
 * A hint's text is "STAMP:KINDS-RUN-UNIQUE" (format 5):
 * - STAMP is read only by proxies of version 0.3.0.
 * - KINDS has one letter from HINT_LETTERS for each enum hint_kind that applies. Proxies of version
 *   0.3.0 write a number here instead (format 4).
 * - RUN is the start of the run id that the holder had when it stored the hint. If the holder's run
 *   id is different now, the holder has restarted, and may have lost the write.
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
 * - restart: "RUN_ID TIME". The server has restarted, and its keys must be compared with those of
 *   other racks. If the value ends in HEAL_MARK_EMPTY, the server must be filled instead. If the
 *   value is "RUN_ID TIME range empty" (HEAL_MARK_RANGE), the reason for the fill is not a restart,
 *   but a ring change that has given the server more keys.
 * - run: the run id after the last restart that was noticed.
 * - birth: a unique text that is set when this hash is created. If a proxy reads a different text
 *   than last time, the hash was lost and created again. The field exists only on servers whose
 *   eviction policy could evict this hash.
 * - evicted: the server has evicted keys, perhaps before its last start.
 * - lease/: the proxy worker that fills, compares and repairs this server, and when its lease ends.
 * - lease/POOL: present if the server has hints or reports for the rack POOL. The value changes
 *   whenever those hints or reports do.
 * - flag/POOL: the server could not store a hint for the rack POOL, so that rack may have missed a
 *   write of any key of this server. The field is called a "flag", and the rack is then "flagged".
 *   The value has the format of a hint. A flag is cleared only by `twinringctl copies repair`, or
 *   by filling that rack's server. */
#define HEAL_FLAG_FIELD "flag/"
#define HEAL_MARK_EMPTY " empty"
#define HEAL_MARK_RANGE " range"

/* Hints and reports take at most this share of a server's memory. */
#define HEAL_HINTS_PERCENT  2
/* When healing polls a server for hints, it gets at most this many keys for each rack. */
#define HEAL_LISTED_MAX	    4096
/* A script stops checking keys once it has dumped this many bytes. */
#define HEAL_DUMP_BYTES	    262144
/* A key is "large" if it exceeds one of the next two limits. Dumping a large key stalls its server.
 * So healing dumps a large key only when it fills an empty server, and then only once. */
#define HEAL_LARGE_BYTES    16777216
#define HEAL_LARGE_ELEMENTS 100000
/* Even to fill a server, healing dumps a large key only if the key has at most this many bytes, and
 * the key's server has enough free memory for the reply. */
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
	HINT_MISSED = 1, /* the rack has missed an acknowledged write that the holder has */
	HINT_FAILED = 2, /* as HINT_MISSED, but the client got an error for the write */
	/* The rack may have missed a write, but the hint is no proof. Either a proxy of version
	 * 0.3.0 has stored the hint, or the holder has restarted after storing it. */
	HINT_OLD = 4,
	HINT_UNVERIFIED = 8, /* the rack may differ, and nothing says which replica is right */
	/* The missed write, or a later write at the holder, has replaced the whole key, as SET
	 * does. */
	HINT_REPLACED = 16,
	HINT_DELETED = 32, /* the holder's last write of the whole key was a delete */
	HINT_CREATED = 64, /* the rack has missed a write that only creates a key, such as SETNX */
	/* After the missed write, the rack has run a write that replaces the whole key. So the rack
	 * may answer reads of the key again. */
	HINT_OVERWRITTEN = 128,

	HINT_ANY_MISSED = HINT_MISSED | HINT_FAILED | HINT_OLD | HINT_CREATED,
};

#define HINT_LETTERS "mfocwdns"

/* Returns the kinds (a set of enum hint_kind) of a hint or flag; never 0. `run_id` is the current
 * run id of the server that stores the hint. */
unsigned heal_hint_kinds(struct slice hint, struct slice run_id);

/* What is known of one key. Start with a zeroed struct. The fields from `seen` on are sets, with
 * one bit for each rack. */
struct heal_evidence {
	uint32_t target; /* index of the rack that may be overwritten; must be valid */
	/* A hash of each rack's value; 0: it does not have the key. */
	uint64_t digests[HEAL_RACKS_MAX];
	uint32_t seen;	    /* racks that have answered */
	uint32_t filling;   /* racks that started empty, and do not have all keys yet */
	uint32_t restarted; /* racks that restarted with data, and have not been compared yet */
	uint32_t evicting;  /* racks that have evicted keys */
	uint32_t barred;    /* racks that must not be the source, such as flagged ones */

	/* The remaining fields are set by heal_evidence_add(). The racks in `lacking` have missed a
	 * write. Those in `failed` have missed a write for which the client got an error. Those in
	 * `unverified` may differ, but nothing says whether they are right. */
	uint32_t lacking, failed, unverified;
	uint32_t witnesses; /* racks that hold proof that the target has missed a write */
	uint32_t replacers; /* witnesses that have since replaced the whole key */
	uint32_t deleters;  /* racks whose last write of the whole key was a delete */
	uint32_t spared;    /* racks that may have missed a write that the target has */
};

/* Add a hint for the key. The hint is stored in the rack `holder`, and names the rack `named`. The
 * target's digest must already be set. */
void heal_evidence_add(struct heal_evidence *e, uint32_t holder, uint32_t named, unsigned kinds);

/* Returns the rack from which to copy the key. The evidence must prove that this rack has all
 * writes of the key, and that the target has missed one. Without such proof, returns
 * HEAL_NO_SOURCE. */
uint32_t heal_proven_source(const struct heal_evidence *e);

/* Choose a source by vote, when there is no proof. Healing does this to fill an empty server, and
 * so does `copies repair`. The racks in `voters` take part. First the racks in `filling` are
 * excluded, unless that would leave no voter. Then the racks in `lacking` or `barred` are excluded,
 * on the same condition. The result is a rack with the most common value, or HEAL_NO_SOURCE if no
 * rack can vote. *is_majority_out says whether more than half of the voting racks have that
 * value. */
uint32_t heal_likely_source(const struct heal_evidence *e, uint32_t voters, bool *is_majority_out);

#endif

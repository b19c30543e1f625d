/* redis_import.h - how one key moves from one Redis server to another: four scripts.
 *
 *   dump     at the source: the value, and how long it has to live
 *   restore  at the target: put the value there, unless the key was moved there before in this
 *            transition
 *   unlink   at the source, only after restore was answered: take the key away
 *   release  at the target, only after the source was seen without the key: write the mark into
 *            the key's record. It may be left out: redis_batch.h
 *
 * Each script runs whole or not at all, refuses when the epoch key of its server is not the mark it
 * was sent with, and may be repeated. A command that was left in the socket of a dead proxy, and is
 * executed at any later time, thus does nothing.
 *
 * The target remembers which keys were moved to it, for the whole transition and for each of its
 * two directions: not for each mark, as a source may come back with an old snapshot, and the
 * transition then goes on under a new mark. What was deleted at the target since does not return.
 * At the end of a transition the epoch key has to go before these hashes do.
 *
 * Under one mark no key comes to a source. So a command on a key that is released under the
 * proxy's own mark needs no import. A record alone is not enough: if the source still had the key,
 * reads in HOLD would find its old value there.
 *
 * A cache may evict these records, and a late restore would then bring a deleted key back. So its
 * records have an id. Whoever moves a key names the id that it knew before the dump. The target
 * refuses another id, and tells the right one; the key is then dumped again. So restore itself may
 * evict the records of a cache that is nearly full: lua/parts/bound_records.lua. A store that is
 * nearly full frees records by checkpoints, and then has an id, too: redis_checkpoint.h.
 *
 * On the way back, after an abort, the servers that were the targets are the sources. Of a key that
 * they were given their word counts until it has moved back, also that they have deleted it:
 * whatever an old snapshot has brought back at the other side.
 *
 * A store's source keeps a copy of what it gave away, under another name, until the targets have
 * saved their data. A target that crashes and has lost a key gets it from there: when a command
 * needs the key, or when the transition goes on under a new mark. So dump answers with a kept copy,
 * too, and such a key is never recorded as absent.
 *
 * One server that both rings name differently keeps its keys: unlink finds the key among those that
 * were moved to this very server.
 *
 * A key may be at the target without a record of its move, for instance if somebody wrote it past
 * the proxies. It stays. If the source has another value, a store keeps that under a name of ours.
 *
 * A proxy reads short strings without the dump script: redis_text_read.h.
 *
 * Small values go as DUMP gives them. Large ones, and those whose dump the target cannot read, go
 * by their contents in place of dump and restore: redis_pieces.h. Expiry goes as the time that is
 * left, so the clocks of two servers may differ; it counts from when the value was read
 * (redis_clock.h). Servers: 5.0 or newer.
 *
 * The agent's mover and the proxy both use it.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    enum redis_import_result.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_IMPORT_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_IMPORT_H

#include "common/proto/redis/codec_resp.h"

/* The most bytes of a dump or a piece. A server needs about a millisecond for them. */
enum { REDIS_PIECE_BYTES = 512 << 10 };

static inline bool redis_import_is_ours(struct slice key)
{
	return resp_key_is_ours(key);
}

/* Is `name` the copy of a key that a source keeps? Both parts point into `name`. */
bool redis_import_is_kept(struct slice name, struct slice *mark_out, struct slice *key_out);

/* What a server that evicts knows about the use of each key. */
enum redis_usage { USAGE_NONE, USAGE_IDLE_TIME, USAGE_FREQUENCY };

/* DUMP omits the flag of BLESS. So our dump of a blessed key begins with this byte, which no dump
 * of Redis does. One program reads a dump and writes it, so this form may change. */
#define REDIS_BLESSED_BYTE 255

/* What all imports have in common that go the same way at the same time. */
struct redis_import {
	const char *mark;	/* "EPOCH.STEP"                                              */
	bool back;		/* to the old ring again: the transition was aborted         */
	bool keep;		/* a store: the source keeps a copy                          */
	uint64_t records_id;	/* redis_import_records_id(); 0: no value goes to a cache */
	uint64_t read_ms;	/* when lifetimes were read, by the target's clock; 0: on arrival */
	enum redis_usage usage; /* only for BATCH_DUMP: what the source is to tell of each key */
};

/* The id for `struct redis_import`. `learnt`: what the target has told last; 0: nothing yet. */
static inline uint64_t redis_import_records_id(bool storage, uint64_t learnt)
{
	enum { NO_SUCH_ID = 2 };
	return storage || learnt != 0 ? learnt : NO_SUCH_ID;
}

enum redis_import_step { IMPORT_DUMP, IMPORT_RESTORE, IMPORT_UNLINK, IMPORT_PIECE, IMPORT_TAG };

/* What to take the reply for, in talk_ask() or a request. */
const struct op_info *redis_import_op(enum redis_import_step step);

struct redis_dump {
	struct slice value; /* with the CRLF behind it, as it lies in the reply */
	int64_t left_ms;    /* to live; < 0: for ever                           */
	bool given;	    /* on the way back: the source was given this key before, so what the
			     * target has is out of date. Set with IMPORT_ABSENT, too */
	bool dropped;	    /* the source has a value, but it is given up */
	bool absent;	    /* the source has said that it has no value: restore also releases */
	bool unknown;	    /* ... and it needs no record: no snapshot has it, or it is read */
	bool is_plain;	    /* only for a batch: `value` is the text of a string, and no dump */
	enum redis_usage usage; /* only in a batch, too */
	uint32_t usage_value;	/* seconds, or the logarithmic counter of Redis */
};

/* No value. */
static inline struct redis_dump redis_dump_none(void)
{
	return (struct redis_dump){ .value = SLICE("\r\n"), .left_ms = -1 };
}

/* Each appends one request to `out`. max_bytes: a larger key is not dumped; never more than
 * REDIS_PIECE_BYTES, which 0 stands for. */
void redis_import_put_dump(struct scratch *out, struct slice key, const struct redis_import *im,
			   uint64_t max_bytes);
/* The same for a key that the target has a record of: a copy of this mark is not dumped. If the
 * answer is IMPORT_ABSENT, the key may be released, but must not be recorded. */
void redis_import_put_dump_recorded(struct scratch *out, struct slice key,
				    const struct redis_import *im, uint64_t max_bytes);
/* All but the end, which is dump->value. With an empty one ("\r\n"): the source does not have the
 * key. The target remembers that, so that no later restore brings it; on the way back it takes the
 * copy that it kept, unless dump->given. */
void redis_import_put_restore(struct scratch *out, struct slice key, const struct redis_import *im,
			      const struct redis_dump *dump);
void redis_import_put_unlink(struct scratch *out, struct slice key, const struct redis_import *im);
/* At the target, no script: ask for the records of keys, which the caller appends as bulk strings.
 */
void redis_import_put_records(struct scratch *out, const struct redis_import *im,
			      uint32_t key_count);
/* The names of our own keys: "twinring:moved:7-r", "twinring:kept:7-r". */
void redis_import_put_name(struct scratch *out, const char *prefix, const struct redis_import *im);
/* The key that says which process of a store's target has taken the mark: "twinring:moved:7:7.2".
 */
void redis_import_put_run_name(struct scratch *out, const struct redis_import *im);

/* For redis_batch.c, redis_pieces.c and redis_tags.c. */
/* EVAL with the arguments that all scripts have; the caller appends `more`. */
void redis_import_put_eval(struct scratch *out, const char *script, struct slice key,
			   const struct redis_import *im, uint64_t more);
void redis_import_put_number(struct scratch *out, int64_t v);
/* max_bytes, as redis_import_put_dump() takes it. */
void redis_import_put_limit(struct scratch *out, uint64_t max_bytes);

enum redis_import_result {
	IMPORT_OK,	   /* dump: *dump_out is set; restore, unlink: done or not needed       */
	IMPORT_ABSENT,	   /* dump: the source has no such key (any more); dump_out->given is set */
	IMPORT_BIG,	   /* dump: the key has to go in pieces                                 */
	IMPORT_UNREADABLE, /* restore: the target cannot read the dump; pieces may do        */
	IMPORT_REFUSED,	   /* the server's epoch key is not this mark                           */
	IMPORT_FAILED,	   /* the server's own error: out of memory, no permission...   */
};

/* `reply`: whole and legal. *dump_out points into it. */
enum redis_import_result redis_import_read(enum redis_import_step step, struct slice reply,
					   struct redis_dump *dump_out);

/* True: the target has refused a value, because its records have the id *id_out. */
bool redis_import_read_records_id(struct slice reply, uint64_t *id_out);
/* Has the server refused because it has no mark at all? */
bool redis_import_lacks_mark(struct slice reply);

enum redis_record { RECORD_NONE, RECORD_MOVED, RECORD_RELEASED };

/* One element of the answer to redis_import_put_records(). */
enum redis_record redis_import_read_record(struct slice reply, const struct redis_import *im);

/* Bulk strings, one after the other: what one script answers, and the next one gets as arguments.
 */
struct redis_texts {
	struct slice bytes;
	uint64_t count;
};

/* False: `reply` is not an array of bulk strings. *out points into it. */
bool redis_import_read_texts(struct slice reply, struct redis_texts *out);
/* restore, unlink: did it change anything? With `dropped`: was it this request that gave the value
 * up? */
bool redis_import_did(struct slice reply);

#endif

/* redis_tags.h - the list of the keys that come to a Redis server, by hash tag; and how a proxy
 * brings all keys of one tag.
 *
 * A script may make up the names of keys, under the tag of those that it declares. So it may run at
 * the new server only when all keys of its tags are there. The coordinator lists them
 * (agent/move/marks/tag_list.h), in one sorted set at each target. It seals a slice of the list
 * when no more keys of that slice can appear at the sources. A seal holds for one mark.
 *
 * A proxy takes a batch of a tag's keys from the list, and then runs dump, restore and unlink
 * (redis_import.h) for the whole batch. The answer of each step is the argument of the next, and
 * has only the keys for which it has worked. The next call of `take` deletes these from the list.
 * The mover deletes those that it has moved, so the list shrinks while the target fills.
 *
 * On the way back a tag also has the keys that the source has recorded and deleted: a later import
 * of such a key would delete what a script has written.
 *
 * A target that is half full packs the entries, unless a proxy is too old to read them.
 *
 * The list may name keys that do not exist. It is safe to lose the whole list: the seals go with
 * it.
 *
 * Threads:   any.
 * Ownership: nothing is kept; requests are appended to the caller's buffer.
 * Errors:    the servers' own, and "-EPOCH" as in redis_import.h.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_TAGS_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_TAGS_H

#include "common/proto/redis/redis_import.h"

/* Keys that move together. If the hash tag differs in the next ring, the keys of one tag may have
 * several sources and slices. */
struct redis_tag {
	struct slice name;
	const struct server_spec *source;
	uint32_t slice; /* transition_slice(); for proxies also REDIS_ALL_SLICES */
};

enum { REDIS_ALL_SLICES = TRANSITION_SLICES };

/* The delimiters of a key's tag in this transition. NULL: no script depends on tags. */
const struct hash_cut *redis_tags_cut(const struct pool_spec *ring, const struct pool_spec *next);

/* True if scripts depend on tags, and the two rings have other tags. Then the keys of one tag may
 * come from any server, so all slices must switch together. */
bool redis_tags_change(const struct pool_spec *ring, const struct pool_spec *next);

/* --- for the coordinator; `run` names one attempt to make the list ------------------------- */

/* The tag of a key that leaves `source`. `cut` is that of redis_tags_cut(), and `old` the ring
 * before the change. False: the key needs no entry. */
bool redis_tag_of(struct slice key, const struct hash_cut *cut, const struct pool_spec *old,
		  const struct server_spec *source, struct redis_tag *tag_out);

enum redis_tags_start { TAGS_ADD_TO_OLD, TAGS_FROM_EMPTY };

enum { TAGS_PACKED = 2 };

/* Each appends one request, whose answer is 1, or TAGS_PACKED for entries; or 0 if the list of this
 * run is gone. `may_pack` must be the same for a whole run. */
void redis_tags_put_begin(struct scratch *out, const struct redis_import *im, const char *run,
			  enum redis_tags_start start);
void redis_tags_put_add(struct scratch *out, const struct redis_import *im, const char *run,
			bool may_pack, const struct redis_texts *entries);
/* `slices`: one bit for each. */
void redis_tags_put_seal(struct scratch *out, const struct redis_import *im, const char *run,
			 bool may_pack, uint32_t slices);
/* For keys that have left their source. The answer does not matter. */
void redis_tags_put_remove(struct scratch *out, const struct redis_import *im,
			   const struct redis_texts *entries);
/* Append one of the `entries` above. */
void redis_tags_put_entry(struct scratch *out, const struct redis_tag *tag, struct slice key);

/* --- for proxies --------------------------------------------------------------------------- */

enum redis_tags_step { TAGS_TAKE, TAGS_DUMP, TAGS_RESTORE, TAGS_UNLINK };

/* What TAGS_TAKE answers in place of keys. */
enum { TAGS_NO_LIST = 0, TAGS_NOT_SEALED = 1 };

/* All but the end, which is last->bytes: the answer of the step before. max_bytes: see
 * redis_import_put_dump(). */
void redis_tags_put_step(struct scratch *out, enum redis_tags_step step,
			 const struct redis_import *im, const struct redis_tag *tag,
			 uint64_t max_bytes, const struct redis_texts *last);
/* Does a key in this answer to TAGS_DUMP have a TTL? */
bool redis_tags_have_ttl(const struct redis_texts *dumps);
/* Without a list: SCAN for names in which the tag appears. With `records_mark`: HSCAN for such
 * names among the records of the way forward. */
void redis_tags_put_scan(struct scratch *out, struct slice tag, const char *cursor,
			 const char *records_mark);

enum { REDIS_CURSOR_MAX = 24 };

struct redis_scan {
	char cursor[REDIS_CURSOR_MAX]; /* "0": this was the last answer */
	struct redis_texts names;      /* points into the reply */
};

/* False: `reply` is no answer to SCAN or HSCAN. */
bool redis_tags_read_scan(struct slice reply, struct redis_scan *out);

#endif

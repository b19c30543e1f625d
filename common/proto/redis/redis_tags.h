/* redis_tags.h - the list, by hash tag, of the keys that will move to a Redis server; and how a
 * proxy moves all keys of one tag.
 *
 * A script may use keys that it does not declare, if they have the hash tag of a declared key. So
 * it may run at the new server only when all keys of its tags are there. The coordinator lists them
 * (agent/move/marks/tag_list.h), in one sorted set at each target. The moving keys are divided into
 * 16 slices. The coordinator seals a slice, which marks its list as complete, when no more keys of
 * that slice can appear at the sources. A seal is valid for one epoch mark.
 *
 * A proxy takes a batch of a tag's keys from the list, and then runs dump, restore and unlink
 * (redis_import.h) for the whole batch. The answer of each step is the argument of the next, and
 * has only the keys for which it has worked. The next call of `take` deletes these from the list.
 * The mover, which moves keys in the background, also deletes the entries of its keys, so the list
 * shrinks while the target fills.
 *
 * After an abort, when keys move back, a tag also includes the keys that the source has recorded
 * and then deleted. Otherwise a later import of such a key would delete what a script has written.
 *
 * A target that is half full stores the entries in a compact form, unless a proxy is too old to
 * read them.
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

/* True if scripts depend on tags, and the two rings have different tag delimiters. Then the keys of
 * one tag may come from any server, so all slices must switch together. */
bool redis_tags_change(const struct pool_spec *ring, const struct pool_spec *next);

/* --- for the coordinator; `run` names one attempt to make the list ------------------------- */

/* The tag of a key that leaves `source`. `cut` is that of redis_tags_cut(), and `old` the ring
 * before the change. False: the key needs no entry. */
bool redis_tag_of(struct slice key, const struct hash_cut *cut, const struct pool_spec *old,
		  const struct server_spec *source, struct redis_tag *tag_out);

enum redis_tags_start { TAGS_ADD_TO_OLD, TAGS_FROM_EMPTY };

enum { TAGS_PACKED = 2 };

/* Each function appends one request. The reply is 1, or TAGS_PACKED if entries were packed, or 0 if
 * the list of this run is gone. `may_pack` must be the same for a whole run. */
void redis_tags_put_begin(struct scratch *out, const struct redis_import *im, const char *run,
			  enum redis_tags_start start);
void redis_tags_put_add(struct scratch *out, const struct redis_import *im, const char *run,
			bool may_pack, const struct redis_texts *entries);
/* `slices`: one bit for each. */
void redis_tags_put_seal(struct scratch *out, const struct redis_import *im, const char *run,
			 bool may_pack, uint32_t slices);
/* Remove the entries of keys that have left their source. The reply does not matter. */
void redis_tags_put_remove(struct scratch *out, const struct redis_import *im,
			   const struct redis_texts *entries);
/* Append one of the `entries` above. */
void redis_tags_put_entry(struct scratch *out, const struct redis_tag *tag, struct slice key);

/* --- for proxies --------------------------------------------------------------------------- */

enum redis_tags_step { TAGS_TAKE, TAGS_DUMP, TAGS_RESTORE, TAGS_UNLINK };

/* What TAGS_TAKE answers in place of keys. */
enum { TAGS_NO_LIST = 0, TAGS_NOT_SEALED = 1 };

/* Append the request except for its end: the caller sends last->bytes, the reply of the previous
 * step, after it. max_bytes: see redis_import_put_dump(). */
void redis_tags_put_step(struct scratch *out, enum redis_tags_step step,
			 const struct redis_import *im, const struct redis_tag *tag,
			 uint64_t max_bytes, const struct redis_texts *last);
/* Does a key in this answer to TAGS_DUMP have a TTL? */
bool redis_tags_have_ttl(const struct redis_texts *dumps);
/* The fallback if there is no list: SCAN for keys that contain the tag. With `records_mark`, use
 * HSCAN to find such keys among the records of the keys that moved before the abort. */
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

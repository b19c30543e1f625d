/* codec_mc_edit.h - what routes read and change in memcached's requests and replies.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_EDIT_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_EDIT_H

#include "common/proto/memcached/codec_mc_types.h"

/* mcrouter's words in place of *text, and what it does then (codec_mc_edit.c). */
enum parse_result mc_refusal_of_mcrouter(const struct mc_request *r, enum parse_result how,
					 struct slice *text);

/* What routes read and change in a request. A value may follow the line of a head; it is never
 * changed. */

enum op_group mc_group(const struct op_info *info);
/* The text command that a meta command stands for; all others stand for themselves. */
const struct op_info *mc_plain_op(const struct op_info *info, struct slice head);

/* codec.put_empty; there always is one. */
bool mc_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		  struct scratch *out);
bool mc_is_servers_fault(struct slice error);

/* May a request of this kind set a TTL? */
bool mc_has_exptime(const struct op_info *info);
/* The exptime for a value that is to live for `left_s` more seconds, at least 1. */
int32_t mc_exptime_of(uint64_t left_s, uint64_t now_s);
/* The inverse. Not above 0: it has expired; `exptime` is not 0. */
int64_t mc_seconds_left(int32_t exptime, uint64_t now_s);
/* Append `head` with this TTL in seconds (0: for ever; negative: expired), or, with `lowers`, with
 * the shorter of both. */
void mc_put_exptime(const struct op_info *info, struct slice head, int32_t exptime, bool lowers,
		    uint64_t now_s, struct scratch *out);

/* Append `head`, whose one key is `from`, with the key `to`. False, and nothing is appended: the
 * key is in base64. */
bool mc_put_key(const struct op_info *info, struct slice head, struct slice from, struct slice to,
		struct scratch *out);
/* Split the line of `head` into its words, `most` of them at most; returns how many there are. */
uint32_t mc_split_line(struct slice head, uint32_t most, struct slice *words_out);
/* The same for a read of this many keys, which are the last words. */
uint32_t mc_split_keys(const struct op_info *info, struct slice head, uint32_t keys,
		       struct slice *words_out);
/* Append `head`, a read, with each key without its first `n` bytes. */
void mc_cut_keys(const struct op_info *info, struct slice head, size_t n, struct scratch *out);
/* If the reply names keys, append it with `prefix` in place of the first `cut` bytes of each; with
 * MC_WHOLE_KEY in place of each key. False: it names none. */
#define MC_WHOLE_KEY SIZE_MAX
bool mc_rename_keys(const struct op_info *info, struct slice reply, size_t cut, struct slice prefix,
		    struct scratch *out);

/* The first value in a reply to `get`, `gets`, `gat` or `gats`. */
struct mc_value {
	struct slice key, token; /* token: empty, or what `cas` wants */
	uint32_t flags;
	struct slice body; /* with its line end */
};
/* False: there is none. */
bool mc_read_value(struct slice reply, struct mc_value *out);

#endif

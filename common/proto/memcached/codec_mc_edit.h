/* codec_mc_edit.h - functions with which routes inspect and rewrite memcached's requests and
 * replies.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_EDIT_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_EDIT_H

#include "common/proto/memcached/codec_mc_types.h"

/* Replace the parse error in *text with mcrouter's wording. `how` is our parser's result for that
 * error. Returns PARSE_FATAL if mcrouter would close the connection after this error, and otherwise
 * `how`. */
enum parse_result mc_refusal_of_mcrouter(const struct mc_request *r, enum parse_result how,
					 struct slice *text);

/* In the functions below, `head` is the request's command line. The functions never change the
 * value that may follow that line. */

enum op_group mc_group(const struct op_info *info);
/* Returns the classic text command that corresponds to a meta command. Any other command is
 * returned unchanged. */
const struct op_info *mc_plain_op(const struct op_info *info, struct slice head);

/* Append the reply which says that nothing was found or done (codec.put_empty). Always returns
 * true, because every memcached request has such a reply. */
bool mc_put_empty(const struct op_info *info, struct slice head, uint32_t key_count,
		  struct scratch *out);
bool mc_is_servers_fault(struct slice error);

/* May a request of this kind set a TTL? */
bool mc_has_exptime(const struct op_info *info);
/* The exptime for a value that is to live for `left_s` more seconds. `left_s` must be at least
 * 1. */
int32_t mc_exptime_of(uint64_t left_s, uint64_t now_s);
/* The inverse of mc_exptime_of(). `exptime` must not be 0. A result of 0 or less means that the
 * value has expired. */
int64_t mc_seconds_left(int32_t exptime, uint64_t now_s);
/* Append `head` with its TTL replaced by `exptime` seconds (0: never expires; negative: already
 * expired). If `lowers` is true and the request's own TTL is shorter, that TTL is kept. */
void mc_put_exptime(const struct op_info *info, struct slice head, int32_t exptime, bool lowers,
		    uint64_t now_s, struct scratch *out);

/* Append `head` with its only key, `from`, replaced by `to`. If the key is in base64, append
 * nothing and return false. */
bool mc_put_key(const struct op_info *info, struct slice head, struct slice from, struct slice to,
		struct scratch *out);
/* Split the line of `head` into at most `most` words. Returns their number. */
uint32_t mc_split_line(struct slice head, uint32_t most, struct slice *words_out);
/* Split a read request into its words: the command, the TTL of `gat` or `gats`, and then the keys.
 * `keys` is the number of keys, so `words_out` needs room for up to `keys` + 2 words. Returns the
 * number of words. */
uint32_t mc_split_keys(const struct op_info *info, struct slice head, uint32_t keys,
		       struct slice *words_out);
/* Append the read request `head`, with the first `n` bytes of each key removed. */
void mc_cut_keys(const struct op_info *info, struct slice head, size_t n, struct scratch *out);
/* Append the reply, with the first `cut` bytes of each key replaced by `prefix`. If `cut` is
 * MC_WHOLE_KEY, the whole key is replaced. False: the reply names no keys. */
#define MC_WHOLE_KEY SIZE_MAX
bool mc_rename_keys(const struct op_info *info, struct slice reply, size_t cut, struct slice prefix,
		    struct scratch *out);

/* The first value in a reply to `get`, `gets`, `gat` or `gats`. */
struct mc_value {
	struct slice key, token; /* token: the cas token, or empty */
	uint32_t flags;
	struct slice body; /* with its line end */
};
/* Returns false if the reply has no value. */
bool mc_read_value(struct slice reply, struct mc_value *out);

/* Walks the reply to a read of several keys. memcached returns values in the order of the keys. */
struct mc_values {
	struct slice rest;    /* after the last value: END, or an error */
	struct mc_value next; /* the first value of `rest` */
	bool has_next;
};
struct mc_values mc_values_of(struct slice reply);
/* Call it for each key of the request, in order. Returns the key's VALUE line with its body, or an
 * empty slice for a miss. */
struct slice mc_values_take(struct mc_values *values, struct slice key);

#endif

/* codec_mc_racks.h - memcached requests that go to several replicas of the same keys.
 *
 * A rack is a pool that holds one replica of all keys, so each key is stored on one server of each
 * rack. Each server makes cas tokens of its own. So replicas with equal data return different
 * tokens, and only the replica that issued a token can check it.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_RACKS_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_RACKS_H

#include "common/proto/memcached/codec_mc_types.h"

/* Does the request ask for a cas token? */
bool mc_asks_for_token(const struct op_info *info, struct slice head);
/* True for `mg KEY C<token>`. If the token matches the stored item, the server omits the value from
 * its reply. */
bool mc_reads_if_changed(const struct op_info *info, struct slice head);
/* Is the request a read that sets the TTL? */
bool mc_reads_and_writes(const struct op_info *info, struct slice head);
/* Does the request depend on a cas token? */
bool mc_has_token(const struct op_info *info, struct slice head);
/* Append the request without its cas token, so that it becomes unconditional. mc_reads_if_changed()
 * or mc_has_token() must be true for the request. Returns the new operation: `cas` becomes
 * `set`. */
const struct op_info *mc_put_without_token(const struct op_info *info, struct slice head,
					   struct scratch *out);

/* A server's answer to a request with a cas token. */
enum mc_token_result { MC_TOKEN_FITS, MC_TOKEN_NO_KEY, MC_TOKEN_REFUSED };
enum mc_token_result mc_token_result_of(struct slice reply);

/* Returns a hash of the reply. Replicas that have the same data give the same hash. Tokens and TTLs
 * are ignored. If a reply has several values, only the first is used. */
uint64_t mc_reply_digest(const struct op_info *info, struct slice reply);

#endif

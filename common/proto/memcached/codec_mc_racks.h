/* codec_mc_racks.h - memcached requests that go to several replicas of the same keys.
 *
 * Each server makes cas tokens of its own. So the replies of replicas with equal data have
 * different tokens, and only one replica can check a request that has a token.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_RACKS_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_RACKS_H

#include "common/proto/memcached/codec_mc_types.h"

/* Does the request ask for a cas token? */
bool mc_asks_for_token(const struct op_info *info, struct slice head);
/* `mg KEY C<token>`: a server leaves the value out if the token is that of its item. */
bool mc_reads_if_changed(const struct op_info *info, struct slice head);
/* Is the request a read that sets the TTL? */
bool mc_reads_and_writes(const struct op_info *info, struct slice head);
/* Does the request depend on a cas token? */
bool mc_has_token(const struct op_info *info, struct slice head);
/* Append a request for which mc_reads_if_changed() or mc_has_token() is true, without its token.
 * Returns the operation that it has become. */
const struct op_info *mc_put_without_token(const struct op_info *info, struct slice head,
					   struct scratch *out);

/* What a server has said to a request with a token. */
enum mc_token_result { MC_TOKEN_FITS, MC_TOKEN_NO_KEY, MC_TOKEN_REFUSED };
enum mc_token_result mc_token_result_of(struct slice reply);

/* A number that is equal for the replies of replicas with the same data. Tokens and TTLs are
 * ignored. If a reply has several values, only the first is used. */
uint64_t mc_reply_digest(const struct op_info *info, struct slice reply);

#endif

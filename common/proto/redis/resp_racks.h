/* resp_racks.h - Redis commands that go to several replicas of the same keys.
 *
 * With racks, each key is stored on one server of each rack. This module finds the commands that
 * would leave those replicas with different data. It also compares replies, which can differ
 * although the data is equal: elements may come in another order, or a TTL may be a millisecond
 * shorter.
 *
 * Threads:   any.
 * Ownership: arguments are borrowed; texts are static.
 * Errors:    none. Each reply must be complete and valid.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_RESP_RACKS_H
#define TWINRING_COMMON_PROTO_REDIS_RESP_RACKS_H

#include "common/proto/codec.h"

/* A quick test that does not look at the command's arguments. If it returns false,
 * resp_why_racks_differ() returns NULL for this command. */
bool resp_may_make_racks_differ(const struct op_info *info);
/* If the command would have a different effect on each replica, returns a sentence that says why.
 * Otherwise returns NULL. */
const char *resp_why_racks_differ(const struct command *cmd);

/* True if the reply has a cursor, which is valid only on the replica that returned it. */
bool resp_reply_has_cursor(const struct op_info *info);

/* Returns a hash of the reply. Replicas that have the same data give the same hash. A TTL's value
 * does not affect the hash. If the reply is a TTL, *ms_out gets its value in milliseconds;
 * otherwise *ms_out is 0. */
uint64_t resp_reply_digest(const struct op_info *info, struct slice reply, int64_t *ms_out);
/* As resp_reply_digest(), for the transaction `sent`. `result` is the reply to its EXEC. `p` is a
 * spare parser of the caller. */
uint64_t resp_result_digest(struct parser *p, const struct codec_limits *limits, struct slice sent,
			    struct slice result);

#endif

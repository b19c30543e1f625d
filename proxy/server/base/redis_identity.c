#include "proxy/server/base/redis_identity.h"

#include <xxhash.h>

#include "common/proto/redis/redis_replies.h"

static uint64_t field_hash(struct slice info, struct slice name)
{
	const struct slice value = redis_info_field(info, name);
	return value.n > 0 ? XXH3_64bits(value.p, value.n) : 0;
}

struct redis_identity redis_identity_of(struct slice info)
{
	return (struct redis_identity){
		.process = field_hash(info, SLICE("run_id")),
		.history = field_hash(info, SLICE("master_replid")),
		.former = field_hash(info, SLICE("master_replid2")),
		.has_no_former = redis_info_is(info, "master_replid2",
					       "0000000000000000000000000000000000000000"),
		.lacks_shard_channels =
		    slice_begins(redis_info_field(info, SLICE("redis_version")), SLICE("6.")),
		.is_master = redis_info_is(info, "role", "master"),
	};
}

/* A promotion moves master_replid to master_replid2. So if that is our history, the process has not
 * synchronized with another master in between. A master also takes a new id when its first replica
 * connects, or when it frees its backlog. It then clears master_replid2. */
bool redis_identity_has_lasted(const struct redis_identity *was, const struct redis_identity *now)
{
	return now->is_master &&
	       (now->history == was->history || now->former == was->history || now->has_no_former);
}

struct redis_offset redis_offset_of(struct slice info)
{
	return (struct redis_offset){ .history = field_hash(info, SLICE("master_replid")),
				      .bytes = redis_info_number(info, "master_repl_offset") };
}

/* second_repl_offset is the first byte that the process has not got under master_replid2. */
bool redis_was_promoted_after(struct slice info, struct redis_offset offset)
{
	return offset.bytes != 0 && field_hash(info, SLICE("master_replid2")) == offset.history &&
	       redis_info_number(info, "second_repl_offset") > offset.bytes;
}

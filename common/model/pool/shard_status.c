#include "common/model/pool/shard_status.h"

#include "common/model/pool/replica_report.h"
#include "common/model/pool/replication.h"

/* clang-format off */
#define SELF struct instance_data
static const struct schema instance_data_schema = SCHEMA(MEMBER(keys));
#undef SELF

#define SELF struct instance_status
const struct schema instance_status_schema = SCHEMA(
	MEMBER_DOCUMENT(document),
	MEMBER(address),
	MEMBER(rack, .if_empty = AS_NULL),
	MEMBER(role),
	MEMBER(lag_bytes),
	MEMBER(problem, .if_empty = AS_NULL),
	MEMBER(failing_since_ms, .key = "failing_since", .is_private = true),
	MEMBER_OF(data, instance_data, .is_private = true));
#undef SELF

#define SELF struct foreign_status
static const struct schema foreign_status_schema = SCHEMA(
	MEMBER(count, .is_figure = true),
	MEMBER(hosts),
	MEMBER(has_more_hosts, .key = "more", .if_empty = OMITTED));
#undef SELF

#define SELF struct shard_status
const struct schema shard_status_schema = SCHEMA(
	MEMBER(primary, .if_empty = AS_NULL),
	MEMBER(term),
	MEMBER(is_protected, .key = "protected"),
	MEMBER(why, .if_empty = AS_NULL),
	MEMBER(needs_operator),
	MEMBER_LIST_OF(instances, instance_status, .key = "copies"),
	MEMBER(newest, .if_empty = OMITTED),
	MEMBER_OF(foreign, foreign_status, .if_empty = OMITTED),
	MEMBER(help, .if_empty = OMITTED));
#undef SELF

struct shard_map {
	struct shard_statuses shards;
};

#define SELF struct shard_map
static const struct schema shard_map_schema = SCHEMA(
	MEMBER_MAP_OF(shards, shard_status, .key = WHOLE_VALUE));
#undef SELF
/* clang-format on */

struct shard_statuses shard_statuses_read(struct arena *a, const json_t *servers)
{
	struct shard_map map = { 0 };
	READ_AS(shard_map, a, servers, &map);
	return map.shards;
}

const char *instance_address(struct arena *a, const struct endpoint *endpoint)
{
	struct scratch text = { 0 };
	replica_spec_print(&(struct replica_spec){ .endpoint = *endpoint }, &text);
	return arena_take(a, &text);
}

static struct shard_status shard_of_spec(struct arena *a, const struct server_spec *s,
					 enum replica_role role, const char *why)
{
	struct shard_status shard = { .server = arena_text(a, s->ring_name), .why = why };
	for (uint32_t i = 0; i < server_instance_count(s); i++) {
		const struct replica_spec listed = server_instance_at(s, i);
		*array_add(a, &shard.instances) =
		    (struct instance_status){ .address = instance_address(a, &listed.endpoint),
					      .rack = arena_text(a, listed.rack),
					      .role = replica_role_name(role),
					      .problem = "" };
	}
	return shard;
}

struct shard_status shard_status_of_plain_server(struct arena *a, const struct server_spec *s)
{
	struct shard_status shard = shard_of_spec(a, s, REPLICA_ROLE_PRIMARY, "it has no replicas");
	shard.instances.count = 1;
	shard.instances.items[0].lag_bytes = KNOWN(0);
	shard.primary = shard.instances.items[0].address;
	return shard;
}

struct shard_status shard_status_not_reported(struct arena *a, const struct server_spec *s)
{
	return shard_of_spec(a, s, REPLICA_ROLE_AWAY,
			     "the coordinator has not set up its replication yet");
}

#include "common/model/status/traffic.h"

/* clang-format off */
#define SELF struct traffic_rates
static const struct schema traffic_rates_schema = SCHEMA(
	MEMBER(requests_per_s), MEMBER(errors_per_s),
	MEMBER(request_bytes_per_s, .is_figure = true),
	MEMBER(response_bytes_per_s, .is_figure = true),
	MEMBER(latency_us), MEMBER(recent_p50_us), MEMBER(recent_p99_us));
#undef SELF

#define SELF struct local_cache_traffic
static const struct schema local_cache_traffic_schema = SCHEMA(
	MEMBER_DOCUMENT(document),
	MEMBER(hit_percent), MEMBER(hits_per_s), MEMBER(saved_bytes_per_s),
	MEMBER(bytes), MEMBER(limit_bytes));
#undef SELF

#define SELF struct pool_traffic
const struct schema pool_traffic_schema = SCHEMA(
	MEMBER_OF(rates, traffic_rates, .key = WHOLE_VALUE),
	MEMBER(hit_percent),
	MEMBER(clients),
	MEMBER_OF(local_cache, local_cache_traffic, .if_empty = OMITTED),
	MEMBER(lost_deletes, .is_figure = true, .is_private = true),
	MEMBER(servers, .is_private = true));
#undef SELF

#define SELF struct server_traffic
const struct schema server_traffic_schema = SCHEMA(
	MEMBER_DOCUMENT(document),
	MEMBER_OF(rates, traffic_rates, .key = WHOLE_VALUE),
	MEMBER(connections), MEMBER(marked_down), MEMBER(ejected_at_us), MEMBER(primary),
	MEMBER(away), MEMBER(keeps_old_values), MEMBER(waiting_deletes, .is_figure = true));
#undef SELF
/* clang-format on */

struct pool_traffic traffic_of_pool(struct arena *a, const json_t *traffic, const char *pool)
{
	struct pool_traffic out = { 0 };
	READ_AS(pool_traffic, a, json_object_get(traffic, pool), &out);
	return out;
}

struct server_traffic traffic_of_server(struct arena *a, const struct pool_traffic *pool,
					const char *server)
{
	struct server_traffic out = { 0 };
	READ_AS(server_traffic, a, json_object_get(pool->servers, server), &out);
	return out;
}

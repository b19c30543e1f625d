#include "common/model/usage/slow_server.h"

#include "common/model/usage/figure.h"

enum { SERVERS_MAX = 16, POOLS_MAX = 32 }; /* these limits keep the agent's stored report small */

struct slow_server_map {
	struct slow_servers servers;
};

/* clang-format off */
#define SELF struct slow_server
const struct schema slow_server_schema = SCHEMA(
	MEMBER(since_ms, .key = "since", .is_figure = true),
	MEMBER(mean_us, .is_figure = true),
	MEMBER(peers_us, .is_figure = true),
	MEMBER(hosts, .if_empty = OMITTED));
#undef SELF

#define SELF struct slow_server_map
static const struct schema slow_server_map_schema = SCHEMA(
	MEMBER_MAP_OF(servers, slow_server, .key = WHOLE_VALUE));
#undef SELF
/* clang-format on */

static void copy_figure(json_t *to, const json_t *from, const char *key)
{
	json_object_set_new(to, key, json_integer((json_int_t)figure_of(from, key)));
}

/* Find or create the member `name`. Returns NULL if it is new and `sum` has `most` members
 * already. */
static json_t *member_of(json_t *sum, const char *name, size_t most)
{
	if (json_object_get(sum, name) == NULL && json_object_size(sum) < most)
		json_object_set_new(sum, name, json_object());
	return json_object_get(sum, name);
}

void slow_servers_add(json_t *sum, const json_t *servers, const char *host)
{
	const char *name = NULL;
	const json_t *slow = NULL;
	json_object_foreach ((json_t *)servers, name, slow) {
		json_t *known = member_of(sum, name, SERVERS_MAX);
		if (known == NULL) continue;
		const double since_ms = figure_of(known, "since");
		if (since_ms == 0 || figure_of(slow, "since") < since_ms)
			copy_figure(known, slow, "since");
		if (figure_of(slow, "mean_us") >= figure_of(known, "mean_us")) {
			copy_figure(known, slow, "mean_us");
			copy_figure(known, slow, "peers_us");
		}
		figure_add_host(known, host);
	}
}

void slow_pools_add(json_t *sum, const json_t *pools, const char *host)
{
	const char *name = NULL;
	const json_t *servers = NULL;
	json_object_foreach ((json_t *)pools, name, servers) {
		json_t *known = member_of(sum, name, POOLS_MAX);
		if (known != NULL) slow_servers_add(known, servers, host);
	}
}

struct slow_servers slow_servers_read(struct arena *a, const json_t *servers)
{
	struct slow_server_map map = { 0 };
	READ_AS(slow_server_map, a, servers, &map);
	return map.servers;
}

const char *slow_server_sentence(struct arena *a, const struct slow_server *slow)
{
	return arena_printf(a, "%s is slow: %s for a request, other servers %s%s", slow->server,
			    figure_ms((double)slow->mean_us).text,
			    figure_ms((double)slow->peers_us).text,
			    figure_on_hosts(a, slow->hosts));
}

#include "common/model/pool/restarts.h"

#include "common/base/clock.h"

enum { RESTARTS_MAX = 128 }; /* about 15 kB in the agent's node of the tree */

static json_int_t time_of(const json_t *restart)
{
	return json_integer_value(json_object_get(restart, "at"));
}

void restarts_record(json_t *list, const char *pool, const char *server, const char *process)
{
	if (json_array_size(list) == RESTARTS_MAX) json_array_remove(list, 0);
	json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:I}", "pool", pool, "server",
					      server, "process", process, "at",
					      (json_int_t)(clock_wall_us() / 1000)));
}

void restarts_drop_old(json_t *list, uint64_t wall_ms)
{
	while (json_array_size(list) > 0 &&
	       (uint64_t)time_of(json_array_get(list, 0)) + RESTARTS_KEPT_MS <= wall_ms)
		json_array_remove(list, 0);
}

void restarts_of_pool(const json_t *list, const struct pool_spec *ring, json_t *servers)
{
	const json_t *restart = NULL;
	size_t i = 0;
	if (ring == NULL) return;
	json_array_foreach (list, i, restart) {
		const char *pool = json_string_value(json_object_get(restart, "pool"));
		const char *server = json_string_value(json_object_get(restart, "server"));
		if (pool == NULL || server == NULL || strcmp(pool, ring->name) != 0) continue;
		if (pool_spec_server(ring, server) != NULL &&
		    time_of(restart) > json_integer_value(json_object_get(servers, server)))
			json_object_set_new(servers, server, json_integer(time_of(restart)));
	}
}

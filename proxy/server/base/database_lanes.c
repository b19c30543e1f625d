#include "proxy/server/base/database_lanes.h"

#include <stdlib.h>

#include "common/base/memory.h"

/* A group has a pair of lanes (RESP2 and RESP3) for each shared connection. */
static uint32_t pairs_in_group(const struct dest *d)
{
	return d->pool->spec->server_connections;
}

static uint32_t first_of_pair(const struct dest *d, uint32_t group, uint32_t pair)
{
	return dest_first_own_lane(d) + 4 * (group * pairs_in_group(d) + pair) + 2;
}

/* Returns databases.count if the database has no group. */
static uint32_t group_of(const struct dest *d, uint16_t database)
{
	uint32_t group = 0;
	while (group < d->databases.count && d->databases.numbers[group] != database) group++;
	return group;
}

static bool group_is_used(const struct dest *d, uint32_t group)
{
	for (uint32_t i = 0; i < 2 * pairs_in_group(d); i++) {
		const uint32_t lane = first_of_pair(d, group, i / 2) + i % 2;
		if (lane < d->lane_count && d->lanes[lane] != NULL) return true;
	}
	return false;
}

void database_lanes_reserve(struct dest *d, uint16_t database)
{
	uint32_t group = 0;
	if (group_of(d, database) < d->databases.count) return;
	while (group < d->databases.count && group_is_used(d, group)) group++;
	if (group == d->databases.count)
		d->databases.numbers =
		    xreallocarray(d->databases.numbers, ++d->databases.count, sizeof(uint16_t));
	d->databases.numbers[group] = database;
}

uint32_t database_lanes_find(const struct dest *d, uint32_t client, struct lane_choice via)
{
	const uint32_t group = group_of(d, via.database), n = d->pool->spec->server_connections;
	if (group == d->databases.count) return UINT32_MAX;
	return first_of_pair(d, group, client % n) + (via.dialect & 1);
}

int32_t database_of_lane(const struct dest *d, uint32_t lane)
{
	if (lane < dest_first_own_lane(d) || dest_lane_is_own(d, lane)) return 0;
	return d->databases.numbers[(lane - dest_first_own_lane(d)) / 4 / pairs_in_group(d)];
}

void database_lanes_fini(struct dest *d)
{
	free(d->databases.numbers);
}

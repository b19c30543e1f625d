#include "agent/coordinate/pool/veto.h"

#include <stdio.h>

#include "agent/server/primary_watch.h"

static bool is_listed(const struct mirror_node *list, const char *name)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (strcmp(list->names[i], name) == 0) return true;
	return false;
}

/* After a promotion, the nannies need some time to find the new primary, which `record` names.
 * Returns true if they are probably still probing a previous primary. The coordinator runs the same
 * search for the primary as the nannies do (primary_watch.h). So if its own search has not found
 * the new primary yet, assume that the nannies have not found it either. */
static bool is_unknown_to_nannies(const struct managed_pool *mp, const struct server_spec *server,
				  const struct primary_record *record)
{
	const struct primary_place *place = primary_watch_find(mp->primary_watch, server);
	return place && strcmp(place->process, record->primary.process) != 0;
}

enum nannies_view veto_read(struct managed_pool *mp, const struct server_spec *server,
			    const struct primary_record *record)
{
	struct mirror *mirror = mp->c->mirror;
	char node[NODE_NAME_MAX], path[STORE_PATH_MAX];
	node_name(node, server->ring_name);
	pool_path(path, mp->name, "votes/%.200s", node);
	const struct mirror_node *nannies = mirror_list(mirror, "lock/nanny");
	const struct mirror_node *bad = mirror_list(mirror, path);
	if (is_unknown_to_nannies(mp, server, record)) return NANNIES_UNDECIDED;
	if (nannies->state == MIRROR_PENDING || bad->state == MIRROR_PENDING)
		return NANNIES_FIND_GOOD;
	uint32_t good = 0, against = 0;
	for (uint32_t i = 0; i < nannies->count; i++) {
		against += is_listed(bad, nannies->names[i]);
		/* If the coordinator is a nanny itself, that nanny does not count for a veto. It
		 * sees the same network as the coordinator, and merely notices failures later. */
		good += !is_listed(bad, nannies->names[i]) &&
			strcmp(nannies->names[i], mp->c->agent_id) != 0;
	}
	if (2 * good > nannies->count) return NANNIES_FIND_GOOD;
	return 2 * against > nannies->count ? NANNIES_FIND_BAD : NANNIES_UNDECIDED;
}

#include "agent/coordinate/veto.h"

#include <stdio.h>

static bool is_listed(const struct mirror_node *list, const char *name)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (strcmp(list->names[i], name) == 0) return true;
	return false;
}

static bool has_vote(struct mirror *mirror, const char *nanny)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "lock/nanny/%.255s", nanny);
	const struct mirror_node *node = mirror_data(mirror, path);
	if (node->state != MIRROR_OK) return node->state == MIRROR_PENDING;
	json_t *doc = json_loadb(node->data.p, node->data.n, 0, NULL);
	const bool abstains = json_is_string(json_object_get(doc, "abstains"));
	json_decref(doc);
	return !abstains;
}

bool veto_stands(struct managed_pool *mp, const char *server)
{
	struct mirror *mirror = mp->c->mirror;
	char node[NODE_NAME_MAX], path[STORE_PATH_MAX];
	node_name(node, server);
	pool_path(path, mp->name, "votes/%.200s", node);
	const struct mirror_node *nannies = mirror_list(mirror, "lock/nanny");
	const struct mirror_node *bad = mirror_list(mirror, path);
	if (nannies->state == MIRROR_PENDING || bad->state == MIRROR_PENDING) return true;
	uint32_t voting = 0, good = 0;
	for (uint32_t i = 0; i < nannies->count; i++) {
		if (!has_vote(mirror, nannies->names[i])) continue;
		voting++;
		/* Our own nanny sees what we see, only later. */
		good += !is_listed(bad, nannies->names[i]) &&
			strcmp(nannies->names[i], mp->c->agent_id) != 0;
	}
	return 2 * good > voting;
}

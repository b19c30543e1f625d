#include "agent/coordinate/host_releases.h"

#include <stdio.h>

static void read_host(struct host_releases *h, struct mirror *m, const char *agent,
		      struct older_host *found)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "agents/%.255s", agent);
	const struct mirror_node *n = mirror_data(m, path);
	if (n->state != MIRROR_OK ||
	    json_integer_value(json_object_get(h->upgraded, agent)) == n->stat.mzxid)
		return;
	struct older_host own = { 0 };
	struct arena a = { 0 };
	struct host_status host =
	    host_status_read(&a, arena_hold(&a, json_loadb(n->data.p, n->data.n, 0, NULL)));
	host.agent = agent;
	older_host_check(&own, &host);
	arena_fini(&a);
	if (own.kind > found->kind) *found = own;
	if (own.kind == OLDER_HOST_NONE)
		json_object_set_new(h->upgraded, agent, json_integer(n->stat.mzxid));
}

void host_releases_read(struct host_releases *h, struct coordination *c)
{
	struct older_host found = { 0 };
	if (c->knows_releases && !mirror_has_news(&h->changes)) return;
	if (h->upgraded == NULL) h->upgraded = json_object();
	mirror_note(c->mirror, &h->changes);
	const struct mirror_node *agents = mirror_list(c->mirror, "agents");
	if (json_object_size(h->upgraded) > agents->count) json_object_clear(h->upgraded);
	for (uint32_t i = 0; i < agents->count && found.kind != OLDER_HOST_FOUND; i++)
		read_host(h, c->mirror, agents->names[i], &found);
	mirror_note(c->mirror, NULL);
	if (h->changes.saw_pending && found.kind != OLDER_HOST_FOUND) return;
	if (!c->knows_releases || found.kind != c->older_host.kind)
		for (struct managed_pool *mp = c->pools; mp != NULL; mp = mp->next)
			mp->is_at_rest = false;
	c->older_host = found;
	c->knows_releases = true;
}

void host_releases_forget(struct host_releases *h, struct coordination *c)
{
	mirror_notes_fini(&h->changes);
	json_decref(h->upgraded);
	*h = (struct host_releases){ 0 };
	c->knows_releases = false;
}
